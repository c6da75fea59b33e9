package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const valuesCallers = 64

// A valuesRun takes one cluster through the rows of peers_values.sh.
type valuesRun struct {
	*cluster
	store                    *objectStore
	warmup, duration, window time.Duration
	settleSeconds            int
	filledRevision           int64 // Each key has its first version there.
	puts                     atomic.Uint64
}

// fill writes in random order, because sorted keys would leave a tidier tree than users have.
func (v *valuesRun) fill(ctx context.Context) result {
	order := rand.New(rand.NewPCG(5, 6)).Perm(len(v.store.objects))
	v.times(len(order), valuesCallers, func(o operation) { v.store.put(ctx, o.Client, order[o.number]) })
	v.filledRevision = v.catchUp(ctx)
	figures := result{"revision": float64(v.filledRevision)}
	for number := range order {
		figures["bytes"] += float64(v.store.objects[number].size)
	}
	return figures
}

// putNext picks the same random keys in every run.
func (v *valuesRun) putNext(ctx context.Context, client *clientv3.Client) {
	v.store.put(ctx, client, rand.New(rand.NewPCG(v.puts.Add(1), 7)).IntN(len(v.store.objects)))
}

// peak makes a fixed number of puts, so that a faster store does not go on with a longer history.
func (v *valuesRun) peak(ctx context.Context) result {
	latencies := make([]time.Duration, len(v.store.objects))
	start := time.Now()
	v.times(len(latencies), valuesCallers, func(o operation) {
		sent := time.Now()
		v.putNext(ctx, o.Client)
		latencies[o.number] = time.Since(sent)
	})
	v.catchUp(ctx)
	return summarize(latencies, time.Since(start))
}

func (v *valuesRun) putsAt(ctx context.Context, rate float64) result {
	return v.withCost(v.settleSeconds, func() result {
		load := options{inFlight: 256, rate: rate, duration: v.window}
		return must(measure(ctx, load, func(ctx context.Context, worker int) error {
			v.putNext(ctx, v.clients[worker%len(v.clients)])
			return nil
		}))
	})
}

func (v *valuesRun) readRate(callers, keysEach int, read func(operation)) result {
	v.repeat(callers, 0, lasting(v.warmup), read)
	start, cpuBefore := time.Now(), cpuTime(v.pids...)
	keys := float64(keysEach * v.repeat(callers, 0, lasting(v.duration), read))
	return result{
		"per_second": keys / time.Since(start).Seconds(),
		"cpu_us":     (cpuTime(v.pids...) - cpuBefore).Seconds() * 1e6 / keys,
	}
}

func (v *valuesRun) gets(ctx context.Context) result {
	return v.readRate(valuesCallers, 1, func(o operation) {
		number := rand.IntN(len(v.store.objects))
		kvs := must(o.Get(ctx, v.store.objects[number].key)).Kvs
		expect("records", len(kvs), 1)
		v.store.verify(number, v.store.latestVersion(number), kvs[0])
	})
}

func firstVersion(int) int64 { return 1 }

func (v *valuesRun) lists(ctx context.Context, revision int64, versionOf func(int) int64) result {
	return v.readRate(len(v.clients), len(v.store.objects), func(o operation) {
		v.store.list(ctx, o.Client, revision, versionOf)
	})
}

// deletePods includes the next put, which shows work that a server has only put off.
func (v *valuesRun) deletePods(ctx context.Context, client *clientv3.Client) result {
	kept := len(v.store.objects)
	for strings.HasPrefix(v.store.objects[kept-1].key, podPrefix) {
		kept--
	}
	start := time.Now()
	figures := result{"keys": float64(len(v.store.objects) - kept)}
	if response, err := client.Delete(ctx, podPrefix, clientv3.WithPrefix()); errors.Is(err, rpctypes.ErrTimeout) {
		figures["timed_out"] = 1
		awaitDelete(ctx, client)
	} else {
		expect("deleted keys", int(must(response, err).Deleted), len(v.store.objects)-kept)
	}
	v.store.put(ctx, client, 0)
	figures["seconds"] = time.Since(start).Seconds()
	v.store.objects = v.store.objects[:kept]
	return figures
}

// awaitDelete follows a delete that has timed out, because etcd goes on applying it.
func awaitDelete(ctx context.Context, client *clientv3.Client) {
	for {
		response, err := client.Get(ctx, podPrefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
		if !errors.Is(err, rpctypes.ErrTimeout) {
			expect("keys after the delete", must(response, err).Count, 0)
			return
		}
	}
}

func (v *valuesRun) follow(instruction string) result {
	// Filling a large store may take longer than the patience alone.
	allKeys := time.Duration(len(v.store.objects)) * 2 * time.Millisecond
	ctx, cancel := context.WithTimeout(context.Background(), v.warmup+v.duration+v.window+allKeys+patience)
	defer cancel()
	switch name, argument, _ := strings.Cut(instruction, " "); name {
	case "fill":
		return v.fill(ctx)
	case "peak":
		return v.peak(ctx)
	case "puts":
		return v.putsAt(ctx, must(strconv.ParseFloat(argument, 64)))
	case "get":
		return v.gets(ctx)
	case "list":
		return v.lists(ctx, 0, v.store.latestVersion)
	case "past":
		return v.lists(ctx, v.filledRevision, firstVersion)
	case "delete":
		return v.deletePods(ctx, v.clients[slices.Index(v.endpoints, argument)])
	case "verify":
		for _, client := range v.clients {
			v.store.verifyAll(ctx, client)
		}
	case "verify-past":
		for _, client := range v.clients {
			v.store.list(ctx, client, v.filledRevision, firstVersion)
		}
	default:
		log.Fatal("there is no such instruction")
	}
	return result{}
}

// valuesMain answers each instruction on its input with a line of JSON.
func valuesMain(arguments []string) {
	log.SetFlags(0)
	var v valuesRun
	flags := flag.NewFlagSet("client values [OPTION...] HOST:PORT...", flag.ExitOnError)
	keys := flags.Int("keys", 100000, "number of keys, at least 100")
	pids := flags.String("pids", "", "the servers' processes, with commas, for their CPU time")
	flags.DurationVar(&v.warmup, "warmup", time.Second/2, "before reads")
	flags.DurationVar(&v.duration, "duration", 10*time.Second, "of reads")
	flags.DurationVar(&v.window, "window", 2*time.Minute, "of puts at a fixed rate")
	flags.IntVar(&v.settleSeconds, "settle", 65, "seconds after those puts in which deferred work counts")
	check(flags.Parse(arguments))
	if flags.NArg() == 0 || *keys < 100 || v.settleSeconds < 1 {
		flags.Usage()
		os.Exit(64)
	}
	v.cluster, v.store = newCluster(flags.Args(), *pids, "", ""), newObjectStore(*keys)
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		log.SetPrefix(input.Text() + ": ")
		check(json.NewEncoder(os.Stdout).Encode(v.follow(input.Text())))
	}
}
