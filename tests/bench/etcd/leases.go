package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const leaseTTL = 10 // seconds

// keeper counts what the keep-alives of one client report.
type keeper struct {
	mutex    sync.Mutex
	renewals int
	longest  time.Duration // between two renewals of a lease
	lost     int
}

func (k *keeper) follow(responses <-chan *clientv3.LeaseKeepAliveResponse) {
	last := time.Now()
	for range responses {
		k.mutex.Lock()
		k.renewals++
		k.longest = max(k.longest, time.Since(last))
		k.mutex.Unlock()
		last = time.Now()
	}
	k.mutex.Lock()
	k.lost++
	k.mutex.Unlock()
}

// grant makes leases and keeps them alive, until none is left to make.
func (k *keeper) grant(ctx context.Context, client *clientv3.Client, left *atomic.Int64) error {
	for left.Add(-1) >= 0 {
		lease, err := client.Grant(ctx, leaseTTL)
		if err != nil {
			return err
		}
		// A context that can end would cost a further goroutine for each lease.
		responses, err := client.KeepAlive(context.Background(), lease.ID)
		if err != nil {
			return err
		}
		go k.follow(responses)
	}
	return nil
}

// keepLeases kills the process o.pid after a third of the duration, and counts the leases at its end.
func keepLeases(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	var k keeper
	var left atomic.Int64
	left.Store(int64(o.leases))
	ends := make(chan error, o.inFlight)
	for range o.inFlight {
		go func() { ends <- k.grant(ctx, client, &left) }()
	}
	for range o.inFlight {
		if err := <-ends; err != nil {
			return nil, err
		}
	}
	time.Sleep(o.duration / 3)
	if o.pid > 0 {
		if err := syscall.Kill(o.pid, syscall.SIGKILL); err != nil {
			return nil, fmt.Errorf("killing the leader: %w", err)
		}
	}
	time.Sleep(o.duration * 2 / 3)
	listed, err := client.Leases(ctx)
	if err != nil {
		return nil, err
	}
	k.mutex.Lock()
	defer k.mutex.Unlock()
	return result{
		"alive":         float64(min(len(listed.Leases), o.leases-k.lost)),
		"renewals":      float64(k.renewals),
		"longest_gap_s": k.longest.Seconds(),
	}, nil
}
