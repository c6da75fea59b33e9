package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

const (
	// Each of three kube-apiservers has a cache that watches all objects.
	mixWatchers = 3
	mixPage     = 500
	mixListGap  = time.Second
	// One call in so many is a get, and the others are updates.
	mixGetEvery = 5
	// This key is written last, and tells the watchers that they have seen everything.
	mixEndKey = prefix + "end"
)

type mixRun struct {
	options
	client  *clientv3.Client
	objects listing
	updates atomic.Int64
}

// step gives each worker its own keys, so that a failed condition is a fault of the server.
func (m *mixRun) step(ctx context.Context, worker int) error {
	number := worker + m.inFlight*rand.IntN(m.keys/m.inFlight)
	key, known := keyOf(number), &m.objects.revisions[number]
	if rand.IntN(mixGetEvery) == 0 {
		revision, err := getOne(ctx, m.client, m.objects.data, number)
		if err == nil && revision != *known {
			return fmt.Errorf("%q has revision %d in place of %d", key, revision, *known)
		}
		return err
	}
	response, err := m.client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", *known)).
		Then(clientv3.OpPut(key, m.objects.data.valueOf(number))).Else(clientv3.OpGet(key)).Commit()
	if err != nil {
		return err
	}
	if !response.Succeeded {
		return fmt.Errorf("an update of %q at its revision %d failed", key, *known)
	}
	*known = response.Header.GetRevision()
	m.updates.Add(1)
	return nil
}

func (m *mixRun) watch(ctx context.Context) error {
	client, err := connect(ctx, m.endpoint)
	if err != nil {
		return err
	}
	defer client.Close()
	last, seen := m.objects.revision, int64(0)
	events := client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithPrevKV(),
		clientv3.WithRev(last+1))
	for {
		response, err := nextResponse(ctx, events)
		if err != nil {
			return err
		}
		for _, event := range response.Events {
			if string(event.Kv.Key) == mixEndKey {
				if seen != m.updates.Load() {
					return fmt.Errorf("a watcher saw %d of %d updates", seen, m.updates.Load())
				}
				return nil
			}
			if event.Kv.ModRevision <= last || len(event.Kv.Value) != m.size ||
				len(event.PrevKv.GetValue()) != m.size {
				return fmt.Errorf("the event after revision %d is out of order or incomplete", last)
			}
			last = event.Kv.ModRevision
			seen++
		}
	}
}

func (m *mixRun) listRepeatedly(ctx context.Context) error {
	for start := time.Now(); time.Since(start) < m.duration; {
		next := time.Now().Add(mixListGap)
		objects := listing{data: m.objects.data, keys: m.keys}
		if err := objects.readPages(ctx, m.client, mixPage); err != nil {
			return err
		}
		time.Sleep(min(time.Until(next), m.duration-time.Since(start)))
	}
	return nil
}

// load runs the calls and the lists, and then marks the end for the watchers.
func (m *mixRun) load(ctx context.Context) ([]time.Duration, error) {
	lists, listCtx := errgroup.WithContext(ctx)
	lists.Go(func() error { return m.listRepeatedly(listCtx) })
	latencies, err := drive(ctx, m.options, m.step)
	if err := errors.Join(err, lists.Wait()); err != nil {
		return nil, err
	}
	_, err = m.client.Put(ctx, mixEndKey, "")
	return latencies, err
}

// mix counts the time until all watchers have all events, so a server gains nothing by delaying them.
func mix(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	if o.keys < o.inFlight {
		return nil, errors.New("mix needs a key for each call in flight")
	}
	m := mixRun{options: o, client: client, objects: listing{data: newDataset(o.size), keys: o.keys}}
	if err := m.objects.readPages(ctx, client, mixPage); err != nil {
		return nil, err
	}
	var latencies []time.Duration
	start := time.Now()
	group, groupCtx := errgroup.WithContext(ctx)
	for range mixWatchers {
		group.Go(func() error { return m.watch(groupCtx) })
	}
	group.Go(func() (err error) {
		latencies, err = m.load(groupCtx)
		return err
	})
	if err := group.Wait(); err != nil {
		return nil, err
	}
	figures := summarize(latencies, time.Since(start))
	_, err := client.Delete(ctx, mixEndKey)
	return figures, err
}
