package main

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// So many requests are sent before their answers are read.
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
