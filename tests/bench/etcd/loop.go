package main

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// A call makes one request and checks its answer. Calls with the same worker never overlap.
type call func(ctx context.Context, worker int) error

// drive repeats the call for o.duration and returns the latencies. In an open loop a latency counts
// from the scheduled time, which avoids coordinated omission.
func drive(ctx context.Context, o options, do call) ([]time.Duration, error) {
	group, ctx := errgroup.WithContext(ctx)
	latencies := make([][]time.Duration, o.inFlight)
	var scheduled atomic.Int64
	start := time.Now()
	for worker := range o.inFlight {
		group.Go(func() error {
			for {
				due := time.Since(start)
				if o.rate > 0 {
					due = time.Duration(float64(scheduled.Add(1)) / o.rate * float64(time.Second))
				}
				if due >= o.duration {
					return nil
				}
				time.Sleep(due - time.Since(start))
				if err := do(ctx, worker); err != nil {
					return err
				}
				latencies[worker] = append(latencies[worker], time.Since(start)-due)
			}
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	all := slices.Concat(latencies...)
	if len(all) == 0 {
		return nil, errors.New("no request was due within the duration")
	}
	return all, nil
}

// summarize needs at least one latency.
func summarize(latencies []time.Duration, elapsed time.Duration) result {
	slices.Sort(latencies)
	count := float64(len(latencies))
	percentile := func(p float64) float64 {
		return latencies[int(math.Ceil(count*p/100))-1].Seconds() * 1000
	}
	return result{
		"requests": count, "seconds": elapsed.Seconds(), "per_second": count / elapsed.Seconds(),
		"p50_ms": percentile(50), "p99_ms": percentile(99), "max_ms": percentile(100),
	}
}

func measure(ctx context.Context, o options, do call) (result, error) {
	start := time.Now()
	latencies, err := drive(ctx, o, do)
	if err != nil {
		return nil, err
	}
	return summarize(latencies, time.Since(start)), nil
}
