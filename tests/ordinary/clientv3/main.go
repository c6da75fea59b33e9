// Sends the requests of driver.py with one client of etcd's Go library. The argument is its endpoint.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

type line struct {
	ID                 int
	Method, Key, Value string
	TTL, Since         int64
	Lease              clientv3.LeaseID
}

var (
	ctx    = context.Background()
	output sync.Mutex
)

func reply(id int, field string, value any) {
	output.Lock()
	defer output.Unlock()
	if err := json.NewEncoder(os.Stdout).Encode(map[string]any{"id": id, field: value}); err != nil {
		panic(err)
	}
}

func get(client *clientv3.Client, request line) error {
	response, err := client.Get(ctx, request.Key)
	if err != nil {
		return err
	}
	for _, kv := range response.Kvs {
		reply(request.ID, "value", string(kv.Value))
	}
	return nil
}

func grant(client *clientv3.Client, request line) error {
	response, err := client.Grant(ctx, request.TTL)
	if err == nil {
		reply(request.ID, "lease", response.ID)
	}
	return err
}

func watch(client *clientv3.Client, request line) error {
	for response := range client.Watch(ctx, request.Key, clientv3.WithPrefix(), clientv3.WithRev(request.Since+1)) {
		if response.Err() != nil {
			return response.Err()
		}
		for _, event := range response.Events {
			reply(request.ID, "event", []any{event.Kv.ModRevision, string(event.Kv.Key)})
		}
	}
	return nil
}

func send(client *clientv3.Client, request line) (err error) {
	switch request.Method {
	case "put":
		_, err = client.Put(ctx, request.Key, request.Value, clientv3.WithLease(request.Lease))
	case "get":
		err = get(client, request)
	case "grant":
		err = grant(client, request)
	case "renew":
		_, err = client.KeepAliveOnce(ctx, request.Lease)
	case "watch":
		err = watch(client, request)
	default:
		err = errors.New("there is no method " + request.Method)
	}
	return err
}

func serve(client *clientv3.Client, request line) {
	if err := send(client, request); err != nil {
		reply(request.ID, "error", err.Error())
	} else {
		reply(request.ID, "ends", true)
	}
}

func main() {
	client, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:], Logger: zap.NewNop()})
	if err != nil {
		panic(err)
	}
	for input := json.NewDecoder(os.Stdin); ; {
		var request line
		if input.Decode(&request) != nil {
			return
		}
		go serve(client, request)
	}
}
