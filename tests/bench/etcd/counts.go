package main

import (
	"context"
	"fmt"
	"math/rand/v2"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

const (
	firstPageKeys  = 500
	movingKeys     = 8
	movesPerSecond = 500
)

// fillBatches writes each key once, in transactions of o.batch keys.
func fillBatches(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	data := newDataset(o.size)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(o.inFlight)
	for first := 0; first < o.keys; first += o.batch {
		group.Go(func() error {
			var puts []clientv3.Op
			for number := first; number < min(first+o.batch, o.keys); number++ {
				puts = append(puts, clientv3.OpPut(keyOf(number), data.valueOf(number)))
			}
			_, err := client.Txn(ctx).Then(puts...).Commit()
			return err
		})
	}
	return result{"requests": float64(o.keys)}, group.Wait()
}

// measureBesideMoves measures a call while movingKeys further keys move about behind the first page.
// One transaction deletes a key and creates another, so the count of all keys is known throughout.
func measureBesideMoves(ctx context.Context, client *clientv3.Client, o options, do call) (result, error) {
	if o.keys <= firstPageKeys {
		return nil, fmt.Errorf("-keys must be above %d", firstPageKeys)
	}
	var places [movingKeys]string
	move := func(ctx context.Context, worker int) error {
		from := places[worker]
		places[worker] = fmt.Sprint(keyOf(firstPageKeys+rand.IntN(o.keys-firstPageKeys)), "/", rand.Uint64())
		_, err := client.Txn(ctx).Then(clientv3.OpDelete(from), clientv3.OpPut(places[worker], "")).Commit()
		return err
	}
	for worker := range places {
		places[worker] = "absent"
		if err := move(ctx, worker); err != nil {
			return nil, err
		}
	}
	var figures result
	group, running := errgroup.WithContext(ctx)
	group.Go(func() error {
		_, err := drive(running, options{inFlight: movingKeys, rate: movesPerSecond, duration: o.duration}, move)
		return err
	})
	group.Go(func() (err error) {
		figures, err = measure(running, o, do)
		return err
	})
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for _, key := range places {
		if _, err := client.Delete(ctx, key); err != nil {
			return nil, err
		}
	}
	return figures, nil
}

func checkCountWithin(response *clientv3.GetResponse, least, most int) error {
	if response.Count < int64(least) || response.Count > int64(most) {
		return fmt.Errorf("a count is %d, and not from %d to %d", response.Count, least, most)
	}
	return nil
}

func countAllKeys(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	return measureBesideMoves(ctx, client, o, func(ctx context.Context, _ int) error {
		response, err := client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil {
			return err
		}
		return checkCountWithin(response, o.keys+movingKeys, o.keys+movingKeys)
	})
}

func countRandomRanges(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	return measureBesideMoves(ctx, client, o, func(ctx context.Context, _ int) error {
		a, b := rand.IntN(o.keys), rand.IntN(o.keys)
		first, end := min(a, b), max(a, b)+1
		response, err := client.Get(ctx, keyOf(first), clientv3.WithRange(keyOf(end)), clientv3.WithCountOnly())
		if err != nil {
			return err
		}
		return checkCountWithin(response, end-first, end-first+movingKeys)
	})
}

func putThenFirstPage(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	data := newDataset(o.size)
	return measureBesideMoves(ctx, client, o, func(ctx context.Context, _ int) error {
		number := rand.IntN(o.keys)
		if _, err := client.Put(ctx, keyOf(number), data.valueOf(number)); err != nil {
			return err
		}
		response, err := client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithLimit(firstPageKeys))
		if err != nil {
			return err
		}
		if len(response.Kvs) != firstPageKeys || !response.More {
			return fmt.Errorf("a first page has %d records, and more is %t", len(response.Kvs), response.More)
		}
		// The client shares the servers' cores, so it checks a sample.
		sample := rand.IntN(firstPageKeys)
		if err := data.check(sample, response.Kvs[sample]); err != nil {
			return err
		}
		return checkCountWithin(response, o.keys+movingKeys, o.keys+movingKeys)
	})
}
