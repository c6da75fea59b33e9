// Command client puts load on a server of etcd's v3 API through clientv3, and prints what it
// measured as JSON. It checks every answer, and fails at the first wrong one, so that errors never
// count as speed.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const usage = `usage: client [OPTION...] COMMAND HOST:PORT
       client wide|values|resume -help

  fill     writes each key once
  put      writes random keys
  get      reads random keys after fill, linearizably
  mix      works as kube-apiservers do, after fill
  steady   fills, and then writes and reads at -rate while it takes instructions (steady.go)

The exit code is 1 after an error or a wrong answer.
`

type options struct {
	endpoint string
	keys     int
	size     int
	inFlight int
	duration time.Duration
	rate     float64
	watches  int
	batch    int
}

// A result maps the names of figures to their values.
type result map[string]float64

type command func(context.Context, *clientv3.Client, options) (result, error)

var commands = map[string]command{
	"fill": fill, "put": put, "get": get, "mix": mix, "steady": steady,
}

// A server that hangs must not hang the benchmark.
const patience = 10 * time.Minute

func parseOptions() (command, options) {
	var o options
	flag.IntVar(&o.keys, "keys", 10000, "number of keys")
	flag.IntVar(&o.size, "size", 64, "bytes of a value")
	flag.IntVar(&o.inFlight, "in-flight", 64, "concurrent calls, all on one connection")
	flag.DurationVar(&o.duration, "duration", 2*time.Second, "of put, get and mix")
	flag.Float64Var(&o.rate, "rate", 0, "calls a second in an open loop; 0 is a closed loop")
	flag.IntVar(&o.batch, "batch", 1, "steady: keys in a transaction")
	flag.Usage = func() {
		fmt.Fprint(os.Stderr, usage, "\n")
		flag.PrintDefaults()
	}
	flag.Parse()
	run := commands[flag.Arg(0)]
	if run == nil || flag.NArg() != 2 || min(o.keys, o.size, o.inFlight, o.batch) < 1 ||
		o.duration <= 0 || o.rate < 0 || o.size > sizeMax {
		flag.Usage()
		os.Exit(64)
	}
	o.endpoint = flag.Arg(1)
	return run, o
}

// connect returns a client whose connection is established, so that no measurement includes that.
func connect(ctx context.Context, endpoint string) (*clientv3.Client, error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if _, err := client.Get(ctx, "absent"); err != nil {
		client.Close()
		return nil, fmt.Errorf("%s does not answer a Range: %w", endpoint, err)
	}
	return client, nil
}

func execute(run command, o options) error {
	ctx, cancel := context.WithTimeout(context.Background(), o.duration+patience)
	defer cancel()
	client, err := connect(ctx, o.endpoint)
	if err != nil {
		return err
	}
	defer client.Close()
	figures, err := run(ctx, client, o)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(figures)
}

func main() {
	// The client shares its cores with the servers, and its live heap is tiny. With the default of
	// 100 it would collect garbage hundreds of times a second.
	debug.SetGCPercent(800)
	debug.SetMemoryLimit(2 << 30)
	ownOptions := map[string]func([]string){"wide": wideMain, "values": valuesMain, "resume": resumeMain}
	if len(os.Args) > 1 && ownOptions[os.Args[1]] != nil {
		ownOptions[os.Args[1]](os.Args[2:])
		return
	}
	if err := execute(parseOptions()); err != nil {
		fmt.Fprintln(os.Stderr, "client:", err)
		os.Exit(1)
	}
}
