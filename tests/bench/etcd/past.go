package main

import (
	"context"
	"fmt"
	"math/rand/v2"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

// churn makes o.revisions transactions, each of which overwrites o.batch keys. It gives the revision
// before them.
func churn(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	before, err := client.Get(ctx, "absent")
	if err != nil {
		return nil, err
	}
	data := newDataset(o.size)
	group, ctx := errgroup.WithContext(ctx)
	for worker := range o.inFlight {
		group.Go(func() error {
			puts := make([]clientv3.Op, o.batch)
			for i := worker; i < o.revisions; i += o.inFlight {
				first := rand.IntN(o.keys)
				for j := range puts {
					number := (first + j) % o.keys
					puts[j] = clientv3.OpPut(keyOf(number), data.valueOf(number))
				}
				if _, err := client.Txn(ctx).Then(puts...).Commit(); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return result{"revision": float64(before.Header.Revision)}, group.Wait()
}

func checkPast(data dataset, o options, first, count int, kvs []*mvccpb.KeyValue) error {
	if len(kvs) != count {
		return fmt.Errorf("got %d records from %q on, not %d", len(kvs), keyOf(first), count)
	}
	for i, kv := range kvs {
		if kv.ModRevision > o.revision {
			return fmt.Errorf("%q has revision %d in a read at %d", kv.Key, kv.ModRevision, o.revision)
		}
		if err := data.check(first+i, kv); err != nil {
			return err
		}
	}
	return nil
}

func getPast(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	data := newDataset(o.size)
	return measure(ctx, o, func(ctx context.Context, _ int) error {
		number := rand.IntN(o.keys)
		response, err := client.Get(ctx, keyOf(number), clientv3.WithRev(o.revision))
		if err != nil {
			return err
		}
		return checkPast(data, o, number, 1, response.Kvs)
	})
}

// pagePast lets each worker list all keys again and again. One call is one page.
func pagePast(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	data := newDataset(o.size)
	next := make([]int, o.inFlight)
	return measure(ctx, o, func(ctx context.Context, worker int) error {
		first := next[worker]
		response, err := client.Get(ctx, keyOf(first), clientv3.WithRev(o.revision),
			clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix)), clientv3.WithLimit(o.page))
		if err != nil {
			return err
		}
		if int(response.Count) != o.keys-first {
			return fmt.Errorf("%d keys were counted from %q on", response.Count, keyOf(first))
		}
		next[worker] = (first + len(response.Kvs)) % o.keys
		return checkPast(data, o, first, min(int(o.page), o.keys-first), response.Kvs)
	})
}

// versionsAt returns the versions of the watched keys, their sum, and the newest revision.
func versionsAt(ctx context.Context, client *clientv3.Client, o options, revision int64) (
	versions map[string]int64, sum, newest int64, err error) {
	response, err := client.Get(ctx, keyOf(0), clientv3.WithRange(keyOf(o.watches)),
		clientv3.WithRev(revision), clientv3.WithKeysOnly())
	if err != nil {
		return nil, 0, 0, err
	}
	versions = map[string]int64{}
	for _, kv := range response.Kvs {
		versions[string(kv.Key)] = kv.Version
		sum += kv.Version
	}
	return versions, sum, response.Header.Revision, nil
}

// resume watches one key each from o.revisions back, until every later version has come in order.
func resume(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	_, sumNow, newest, err := versionsAt(ctx, client, o, 0)
	if err != nil {
		return nil, err
	}
	since := newest - int64(o.revisions)
	versions, sum, _, err := versionsAt(ctx, client, o, since)
	if err != nil {
		return nil, err
	}
	stream, err := pb.NewWatchClient(client.ActiveConnection()).Watch(ctx)
	if err != nil {
		return nil, err
	}
	go func() {
		for number := range o.watches {
			create := &pb.WatchCreateRequest{Key: []byte(keyOf(number)), StartRevision: since + 1}
			// Recv reports what has ended the stream.
			_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
		}
	}()
	events := sumNow - sum
	for created := 0; created < o.watches || sum < sumNow; {
		response, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		if response.Canceled {
			return nil, fmt.Errorf("a watch was canceled: %v", response)
		}
		if response.Created {
			created++
		}
		for _, event := range response.Events {
			sum++
			versions[string(event.Kv.Key)]++
			if event.Kv.Version != versions[string(event.Kv.Key)] {
				return nil, fmt.Errorf("the watch of %q has skipped or repeated a version", event.Kv.Key)
			}
		}
	}
	return result{"requests": 1, "events": float64(events)}, nil
}
