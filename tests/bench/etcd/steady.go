package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

const (
	attemptTimeout = 5 * time.Second
	retryPause     = 20 * time.Millisecond
	// Beyond this, requests wait in the schedule, and their latency still counts from there.
	steadyInFlight = 1000
)

// A steadyLoad writes and reads in an open loop, while a script operates on the cluster.
type steadyLoad struct {
	options
	ledger *ledger
	usage  *usageMeter

	lock    sync.Mutex
	clients []*grpc.ClientConn
	writes  []time.Duration // The latencies are in the order of the answers.
	reads   []time.Duration
	retries int
	marks   map[string]steadyMark
}

type steadyMark struct {
	time                   time.Time
	writes, reads, retries int
}

// onAnyNode acts as a load balancer. It avoids clientv3, which tries a dead node for seconds.
func (s *steadyLoad) onAnyNode(ctx context.Context, do func(context.Context, pb.KVClient) error) error {
	for start := time.Now(); ; time.Sleep(retryPause) {
		s.lock.Lock()
		client := s.clients[rand.IntN(len(s.clients))]
		s.lock.Unlock()
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		err := do(attempt, pb.NewKVClient(client))
		cancel()
		if err == nil || ctx.Err() != nil || time.Since(start) > patience {
			return err
		}
		s.lock.Lock()
		s.retries++
		s.lock.Unlock()
	}
}

func (s *steadyLoad) fill(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(s.inFlight)
	for first := 0; first < s.keys && ctx.Err() == nil; first += s.batch {
		group.Go(func() error {
			var txn pb.TxnRequest
			for number := first; number < min(first+s.batch, s.keys); number++ {
				put := &pb.RequestOp_RequestPut{RequestPut: s.ledger.request(number, number)}
				txn.Success = append(txn.Success, &pb.RequestOp{Request: put})
			}
			return s.onAnyNode(ctx, func(ctx context.Context, kv pb.KVClient) error {
				_, err := kv.Txn(ctx, &txn)
				return err
			})
		})
	}
	return group.Wait()
}

func (s *steadyLoad) write(ctx context.Context, count int) error {
	number, serial := rand.IntN(s.keys), s.keys+count
	return s.onAnyNode(ctx, func(ctx context.Context, kv pb.KVClient) error {
		response, err := kv.Put(ctx, s.ledger.request(number, serial))
		if err == nil {
			s.ledger.acknowledge(number, serial, response.Header.Revision)
		}
		return err
	})
}

func (s *steadyLoad) read(ctx context.Context, _ int) error {
	number := rand.IntN(s.keys)
	before := s.ledger.entry(number)
	var response *pb.RangeResponse
	err := s.onAnyNode(ctx, func(ctx context.Context, kv pb.KVClient) (err error) {
		response, err = kv.Range(ctx, &pb.RangeRequest{Key: []byte(keyOf(number))})
		return err
	})
	if err != nil {
		return err
	}
	if len(response.Kvs) != 1 {
		return fmt.Errorf("%s is lost", keyOf(number))
	}
	return s.ledger.check(number, before, response.Kvs[0])
}

// repeat runs until stop is closed and all requests are answered.
func (s *steadyLoad) repeat(ctx context.Context, stop <-chan struct{}, do call, latencies *[]time.Duration) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(steadyInFlight)
	start := time.Now()
	for count := 0; ctx.Err() == nil; count++ {
		due := start.Add(time.Duration(float64(count) / s.rate * float64(time.Second)))
		select {
		case <-stop:
			return group.Wait()
		case <-time.After(time.Until(due)):
		}
		group.Go(func() error {
			err := do(ctx, count)
			s.lock.Lock()
			defer s.lock.Unlock()
			*latencies = append(*latencies, time.Since(due))
			return err
		})
	}
	return group.Wait()
}

// use keeps the connections to the nodes that stay.
func (s *steadyLoad) use(endpoints []string) error {
	var clients []*grpc.ClientConn
	old := s.clients
	for _, endpoint := range endpoints {
		if at := slices.IndexFunc(old, func(c *grpc.ClientConn) bool { return c.Target() == endpoint }); at >= 0 {
			clients = append(clients, old[at])
			continue
		}
		client, err := grpc.NewClient(endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return err
		}
		clients = append(clients, client)
	}
	s.lock.Lock()
	s.clients = clients
	s.lock.Unlock()
	for _, client := range old {
		if !slices.Contains(clients, client) {
			client.Close()
		}
	}
	return nil
}

func (s *steadyLoad) mark(name string) {
	s.lock.Lock()
	defer s.lock.Unlock()
	s.marks[name] = steadyMark{time.Now(), len(s.writes), len(s.reads), s.retries}
}

func (s *steadyLoad) since(name string) (result, error) {
	s.lock.Lock()
	mark := s.marks[name]
	writes, reads, retries := s.writes[mark.writes:], s.reads[mark.reads:], s.retries-mark.retries
	s.lock.Unlock()
	if len(writes) == 0 || len(reads) == 0 {
		return nil, fmt.Errorf("no write or no read was answered since the mark %q", name)
	}
	figures := summarize(slices.Clone(writes), time.Since(mark.time))
	figures["read_p99_ms"] = summarize(slices.Clone(reads), time.Since(mark.time))["p99_ms"]
	figures["retries"] = float64(retries)
	s.usage.addSince(mark.time, figures)
	return figures, nil
}

// serve answers each line of the standard input with one of JSON:
//
//	use HOST:PORT...  sends the requests to these nodes
//	pids PID...       measures these processes
//	mark NAME         begins a period
//	since NAME        gives its figures
//	verify            ends the load, and reads all keys from each node
func (s *steadyLoad) serve(ctx context.Context) (err error) {
	lines := bufio.NewScanner(os.Stdin)
	for err == nil && ctx.Err() == nil && lines.Scan() && lines.Text() != "verify" {
		figures := result{}
		switch word, rest, _ := strings.Cut(lines.Text(), " "); word {
		case "use":
			err = s.use(strings.Fields(rest))
		case "pids":
			s.usage.watch(strings.Fields(rest))
		case "mark":
			s.mark(rest)
		case "since":
			figures, err = s.since(rest)
		default:
			err = fmt.Errorf("there is no instruction %q", word)
		}
		if err == nil {
			err = json.NewEncoder(os.Stdout).Encode(figures)
		}
	}
	return err
}

func (s *steadyLoad) verify(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, client := range s.clients {
		group.Go(func() error {
			if err := s.ledger.verify(ctx, pb.NewKVClient(client)); err != nil {
				return fmt.Errorf("%s: %w", client.Target(), err)
			}
			return nil
		})
	}
	return group.Wait()
}

func steady(ctx context.Context, _ *clientv3.Client, o options) (result, error) {
	if o.rate == 0 || o.size < serialBytes {
		return nil, fmt.Errorf("steady needs -rate, and a -size of at least %d", serialBytes)
	}
	s := &steadyLoad{options: o, ledger: newLedger(o), usage: newUsageMeter(ctx), marks: map[string]steadyMark{}}
	if err := s.use([]string{o.endpoint}); err != nil {
		return nil, err
	}
	if err := s.fill(ctx); err != nil {
		return nil, err
	}
	stop := make(chan struct{})
	group, running := errgroup.WithContext(ctx)
	group.Go(func() error { return s.repeat(running, stop, s.write, &s.writes) })
	group.Go(func() error { return s.repeat(running, stop, s.read, &s.reads) })
	group.Go(func() error {
		defer close(stop)
		return s.serve(running)
	})
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return result{"requests": float64(len(s.writes))}, s.verify(ctx)
}
