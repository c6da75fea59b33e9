package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const probeKey = "/probe"

// An eventProbe measures the time from the start of a write to its event. It writes on a
// connection of its own, so that only the event shares the connection under test.
type eventProbe struct {
	writer *clientv3.Client
	events clientv3.WatchChan
}

// nextResponse turns each way in which a watch can end into an error.
func nextResponse(ctx context.Context, events clientv3.WatchChan) (clientv3.WatchResponse, error) {
	select {
	case response, open := <-events:
		if !open {
			return response, errors.New("a watch has ended")
		}
		return response, response.Err()
	case <-ctx.Done():
		return clientv3.WatchResponse{}, ctx.Err()
	}
}

func newEventProbe(ctx context.Context, watcher *clientv3.Client, endpoint string) (*eventProbe, error) {
	events := watcher.Watch(ctx, probeKey, clientv3.WithCreatedNotify())
	if _, err := nextResponse(ctx, events); err != nil {
		return nil, err
	}
	writer, err := connect(ctx, endpoint)
	return &eventProbe{writer, events}, err
}

// run returns at least one delay. Only one write is pending at a time, so the maximum shows a stall
// and the percentiles understate it.
func (p *eventProbe) run(ctx context.Context, done <-chan struct{}) ([]time.Duration, error) {
	var delays []time.Duration
	for {
		start := time.Now()
		written, err := p.writer.Put(ctx, probeKey, "")
		if err != nil {
			return nil, err
		}
		response, err := nextResponse(ctx, p.events)
		if err != nil {
			return nil, err
		}
		revision := written.Header.GetRevision()
		if len(response.Events) != 1 || response.Events[0].Kv.ModRevision != revision {
			return nil, fmt.Errorf("the write at revision %d has the events %v", revision, response.Events)
		}
		delays = append(delays, time.Since(start))
		select {
		case <-done:
			return delays, nil
		case <-time.After(10 * time.Millisecond):
		}
	}
}
