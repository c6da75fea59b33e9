package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// A stopwatch starts with the first confirmation of a watch after its reset.
type stopwatch struct{ began atomic.Pointer[time.Time] }

type timedStream struct {
	grpc.ClientStream
	*stopwatch
}

func (s timedStream) RecvMsg(message any) error {
	err := s.ClientStream.RecvMsg(message)
	if response, isWatch := message.(*pb.WatchResponse); err == nil && isWatch && response.Created {
		now := time.Now()
		s.began.CompareAndSwap(nil, &now)
	}
	return err
}

func (w *stopwatch) intercept(ctx context.Context, description *grpc.StreamDesc, connection *grpc.ClientConn,
	method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, description, connection, method, options...)
	if err != nil {
		return nil, err
	}
	return timedStream{stream, w}, nil
}

// resumeMain measures how long watches take to resume after a restart of the last node.
//
// It opens them, prints "watching", and waits for a line of input, before which the caller kills that
// node. It then changes each key, and prints "written". The caller starts the node again, and gets
// the seconds from the node's first confirmation to the last event. So the start is not timed.
func resumeMain(arguments []string) {
	log.SetFlags(0)
	flags := flag.NewFlagSet("client resume [OPTION...] HOST:PORT HOST:PORT...", flag.ExitOnError)
	count := flags.Int("watches", 1000, "each has a key of its own")
	ca := flags.String("ca", "", "use TLS with this CA file, enable authentication, and log in as a user")
	check(flags.Parse(arguments))
	if flags.NArg() < 2 || *count < 1 {
		flags.Usage()
		os.Exit(64)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	t := &trial{cluster: newCluster(flags.Args(), "", *ca, ""), ctx: ctx}
	var timer stopwatch
	redial := backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1, MaxDelay: 100 * time.Millisecond}
	t.config.DialOptions = []grpc.DialOption{grpc.WithChainStreamInterceptor(timer.intercept),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: redial, MinConnectTimeout: 20 * time.Second})}
	client, tab := t.dial(flags.NArg()-1), newTable(prefix, shape{*count, small.size})
	from := t.catchUp(ctx) + 1
	var all []clientv3.WatchChan
	for _, key := range tab.keys {
		all = append(all, openWatch(ctx, client, key, clientv3.WithRev(from)))
	}
	timer.began.Store(nil)
	fmt.Println("watching")

	must(bufio.NewReader(os.Stdin).ReadString('\n'))
	t.clients = t.clients[:1]
	t.write(tab)
	fmt.Println("written")

	for i, events := range all {
		got := must(nextResponse(ctx, events))
		expect("events", len(got.Events), 1)
		tab.verify(i, 1, got.Events[0].Kv)
	}
	fmt.Println(time.Since(*timer.began.Load()).Seconds())
}
