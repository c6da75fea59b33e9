package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func (o options) dataset() dataset {
	if o.text {
		return newDocuments(o.size)
	}
	return newDataset(o.size)
}

// overwrite gives each put a value of its own. Each pass through the pool cuts it at other places.
func overwrite(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	var count atomic.Int64
	data := o.dataset()
	return measure(ctx, o, func(ctx context.Context, _ int) error {
		value := data.pool[int(count.Add(1))*(o.size|1)%poolBytes:][:o.size]
		_, err := client.Put(ctx, keyOf(rand.IntN(o.keys)), value)
		return err
	})
}

// deleteAll also times a put after the delete, which shows work that a server has only put off.
func deleteAll(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	start := time.Now()
	response, err := client.Delete(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}
	figures := result{"requests": float64(o.keys), "seconds": time.Since(start).Seconds()}
	if _, err := client.Put(ctx, "after", ""); err != nil {
		return nil, err
	}
	figures["seconds_with_put"] = time.Since(start).Seconds()
	left, err := client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err == nil && (response.Deleted != int64(o.keys) || left.Count != 0) {
		err = fmt.Errorf("%d of %d keys were deleted, and %d are left", response.Deleted, o.keys, left.Count)
	}
	return figures, err
}
