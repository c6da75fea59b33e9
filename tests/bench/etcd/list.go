package main

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var errTooLarge = errors.New("the answer is too large")

// clientv3 replaces the statuses that have one of etcd's texts with errors of its own.
func isExhausted(err error) bool {
	return errors.Is(err, rpctypes.ErrTooManyRequests) || status.Code(err) == codes.ResourceExhausted
}

// A listing checks that a list has every key of the dataset, in order.
type listing struct {
	data     dataset
	keys     int
	revision int64
	// The mod_revision of each key so far.
	revisions []int64
}

func (l *listing) add(kvs []*mvccpb.KeyValue) error {
	for _, kv := range kvs {
		if err := l.data.check(len(l.revisions), kv); err != nil {
			return err
		}
		l.revisions = append(l.revisions, kv.ModRevision)
	}
	return nil
}

func (l *listing) finish() error {
	if len(l.revisions) != l.keys {
		return fmt.Errorf("a list has %d of %d keys", len(l.revisions), l.keys)
	}
	return nil
}

// readPages continues at the revision of the first page, as kube-apiserver does.
func (l *listing) readPages(ctx context.Context, client *clientv3.Client, limit int64) error {
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
	for from := prefix; ; {
		page, err := client.Get(ctx, from, end, clientv3.WithLimit(limit), clientv3.WithRev(l.revision))
		if limit == 0 && isExhausted(err) {
			return fmt.Errorf("%w: %w", errTooLarge, err)
		} else if err != nil {
			return err
		}
		if left := l.keys - len(l.revisions); page.Count != int64(left) || len(page.Kvs) == 0 {
			return fmt.Errorf("a page has %d keys and the count %d, but %d keys are left",
				len(page.Kvs), page.Count, left)
		}
		if l.revision == 0 {
			l.revision = page.Header.GetRevision()
		}
		if err := l.add(page.Kvs); err != nil {
			return err
		}
		if !page.More {
			return l.finish()
		}
		from = keyOf(len(l.revisions)-1) + "\x00"
	}
}

func (l *listing) readStream(ctx context.Context, client *clientv3.Client) error {
	chunks, err := client.GetStream(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	for chunk := range chunks {
		if err := chunk.Err(); err != nil {
			return err
		}
		if err := l.add(chunk.GetKvs()); err != nil {
			return err
		}
	}
	return l.finish()
}

// list reports its duration, the server's peak memory, and as latencies the delays of watch events.
func list(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	// A list's live heap is large, and letting it grow would measure the client's page faults.
	debug.SetGCPercent(100)
	probe, err := newEventProbe(ctx, client, o.endpoint)
	if err != nil {
		return nil, err
	}
	defer probe.writer.Close()
	all := listing{data: newDataset(o.size), keys: o.keys}
	var delays []time.Duration
	var peak memory
	var elapsed time.Duration
	done := make(chan struct{})
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		delays, err = probe.run(ctx, done)
		return err
	})
	group.Go(func() (err error) {
		peak, err = peakMemory(o.pid, done)
		return err
	})
	group.Go(func() error {
		defer close(done)
		defer func(start time.Time) { elapsed = time.Since(start) }(time.Now())
		if o.stream {
			return all.readStream(ctx, client)
		}
		return all.readPages(ctx, client, o.page)
	})
	if err := group.Wait(); err != nil {
		return nil, err
	}
	figures := summarize(delays, elapsed)
	figures["anonymous_mib"] = float64(peak.anonymousKiB) / 1024
	figures["resident_mib"] = float64(peak.residentKiB) / 1024
	return figures, nil
}
