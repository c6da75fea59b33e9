package main

import (
	"context"
	"fmt"
	"math/rand/v2"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

func fill(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	data := newDataset(o.size)
	group, ctx := errgroup.WithContext(ctx)
	for worker := range o.inFlight {
		group.Go(func() error {
			for number := worker; number < o.keys; number += o.inFlight {
				if _, err := client.Put(ctx, keyOf(number), data.valueOf(number)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return result{"requests": float64(o.keys)}, group.Wait()
}

func put(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	data := newDataset(o.size)
	revisions := make([]int64, o.inFlight)
	return measure(ctx, o, func(ctx context.Context, worker int) error {
		number := rand.IntN(o.keys)
		response, err := client.Put(ctx, keyOf(number), data.valueOf(number))
		if err != nil {
			return err
		}
		revision := response.Header.GetRevision()
		if revision <= revisions[worker] {
			return fmt.Errorf("a put got revision %d after %d", revision, revisions[worker])
		}
		revisions[worker] = revision
		return nil
	})
}

// getOne returns the mod_revision of a key that has the right value.
func getOne(ctx context.Context, client *clientv3.Client, data dataset, number int) (int64, error) {
	response, err := client.Get(ctx, keyOf(number))
	if err != nil {
		return 0, err
	}
	if len(response.Kvs) != 1 {
		return 0, fmt.Errorf("a get of %q has %d records", keyOf(number), len(response.Kvs))
	}
	return response.Kvs[0].ModRevision, data.check(number, response.Kvs[0])
}

func get(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	data := newDataset(o.size)
	return measure(ctx, o, func(ctx context.Context, _ int) error {
		_, err := getOne(ctx, client, data, rand.IntN(o.keys))
		return err
	})
}
