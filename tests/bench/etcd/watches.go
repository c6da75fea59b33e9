package main

import (
	"context"
	"fmt"
	"os/signal"
	"syscall"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// So many requests are sent before their answers are read, which keeps the server's buffers out of
// the memory that is attributed to watches.
const watchBatch = 200

// idleKey sorts between the keys that put writes, so a server cannot dismiss all watches at once.
func idleKey(o options, number int) string {
	return fmt.Sprintf("%s/%d/", keyOf(number%o.keys), number/o.keys)
}

// createRequest makes every second watch one on a prefix.
func createRequest(o options, number int) *pb.WatchRequest {
	create := &pb.WatchCreateRequest{Key: []byte(idleKey(o, number))}
	if number%2 == 1 {
		create.RangeEnd = []byte(clientv3.GetPrefixRangeEnd(idleKey(o, number)))
	}
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}
}

func createWatches(stream pb.Watch_WatchClient, o options) error {
	for first := 0; first < o.watches; first += watchBatch {
		count := min(watchBatch, o.watches-first)
		for i := range count {
			if err := stream.Send(createRequest(o, first+i)); err != nil {
				return err
			}
		}
		for range count {
			response, err := stream.Recv()
			if err != nil {
				return err
			}
			if !response.Created || response.Canceled {
				return fmt.Errorf("a watch was not created: %v", response)
			}
		}
	}
	return nil
}

// idleWatches uses the gRPC stream directly, because clientv3 runs a goroutine for each watch.
func idleWatches(ctx context.Context, client *clientv3.Client, o options) (result, error) {
	stream, err := pb.NewWatchClient(client.ActiveConnection()).Watch(ctx)
	if err != nil {
		return nil, err
	}
	if err := createWatches(stream, o); err != nil {
		return nil, err
	}
	held, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	fmt.Println("ready")
	<-held.Done()

	// An event or a cancellation in the meantime would arrive before these events.
	for _, key := range []string{idleKey(o, 0), idleKey(o, o.watches-1)} {
		if _, err := client.Put(ctx, key, ""); err != nil {
			return nil, err
		}
		response, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		if len(response.Events) != 1 || string(response.Events[0].Kv.Key) != key {
			return nil, fmt.Errorf("the watch of %q got %v", key, response)
		}
	}
	return result{"watches": float64(o.watches)}, nil
}
