package main

import (
	"context"
	"errors"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

// contend takes and releases one lock of the service v3lock, with a lease for each worker.
func contend(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	locks := v3lockpb.NewLockClient(client.ActiveConnection())
	leases := make([]int64, o.inFlight)
	for worker := range leases {
		lease, err := client.Grant(ctx, int64((o.duration + patience).Seconds()))
		if err != nil {
			return nil, err
		}
		leases[worker] = int64(lease.ID)
	}
	var newest atomic.Int64
	return measure(ctx, o, func(ctx context.Context, worker int) error {
		held, err := locks.Lock(ctx, &v3lockpb.LockRequest{Name: []byte("lock"), Lease: leases[worker]})
		if err != nil {
			return err
		}
		if newest.Swap(held.Header.Revision) >= held.Header.Revision {
			return errors.New("a lock was granted out of order")
		}
		released, err := locks.Unlock(ctx, &v3lockpb.UnlockRequest{Key: held.Key})
		if err != nil {
			return err
		}
		if next := newest.Load(); next != held.Header.Revision && next < released.Header.Revision {
			return errors.New("a lock was granted before its release")
		}
		return nil
	})
}
