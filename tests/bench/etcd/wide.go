package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// An operation is what a row counts. It may consist of several calls.
type operation struct {
	*clientv3.Client
	node   int // of the client
	caller int // Operations of the same caller never overlap.
	number int // among all operations of the row
}

// A workload prepares a row, which is not timed, and returns the function that is.
type workload func(*trial) func(operation)

// A row is measured once for each number of callers.
type row struct {
	name    string
	work    string
	callers []int
	prepare workload
}

type group struct {
	name string
	rows []row
}

// A trial is one measurement of a row.
type trial struct {
	*cluster
	ctx     context.Context // ends with the trial
	prefix  string          // for keys that no other trial has
	callers int

	// A workload may set these.
	operations int    // It uses up what it has prepared, so it runs this often, without warm-up.
	finish     func() // checks or cleans up, and is not timed
	target     string // as figures.sh takes it; a row without one stays out of the mean
}

// An error or a wrong answer ends the program, with the name of the row.

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func expect[T comparable](what string, got, want T) {
	if got != want {
		log.Fatalf("%s: got %.80q, want %.80q", what, fmt.Sprint(got), fmt.Sprint(want))
	}
}

// repeat runs operations, numbered from first, while goesOn allows. It returns their count.
// Concurrent callers stay with one node each, and a single one takes the nodes in turn.
func (c *cluster) repeat(callers, first int, goesOn func(number int) bool, do func(operation)) int {
	var group sync.WaitGroup
	var begun, done atomic.Int64
	for caller := range callers {
		group.Go(func() {
			for {
				number := first + int(begun.Add(1)) - 1
				if !goesOn(number) {
					return
				}
				node := caller % len(c.clients)
				if callers == 1 {
					node = number % len(c.clients)
				}
				do(operation{c.clients[node], node, caller, number})
				done.Add(1)
			}
		})
	}
	group.Wait()
	return int(done.Load())
}

func (c *cluster) times(count, callers int, do func(operation)) int {
	return c.repeat(callers, 0, func(number int) bool { return number < count }, do)
}

func lasting(duration time.Duration) func(int) bool {
	start := time.Now()
	return func(int) bool { return time.Since(start) < duration }
}

func (c *cluster) measure(name string, r row, callers int, warmup, duration time.Duration) map[string]any {
	ctx, cancel := context.WithTimeout(context.Background(), duration+patience)
	defer cancel()
	t := &trial{cluster: c, ctx: ctx, prefix: prefix + name + "/", callers: callers, finish: func() {},
		target: "ratio >= 1.2"}
	do := r.prepare(t)
	c.settle()
	first, goesOn := 0, func(number int) bool { return number < t.operations }
	if t.operations == 0 {
		// Each caller ends with a number that it does not use.
		first = c.repeat(callers, 0, lasting(warmup), do) + callers
		goesOn = lasting(duration)
	}
	start, servers, client := time.Now(), cpuTime(c.pids...), cpuTime(os.Getpid())
	count := float64(c.repeat(callers, first, goesOn, do))
	figures := map[string]any{
		"row": name, "work": r.work, "target": t.target,
		"value":         count / time.Since(start).Seconds(),
		"cpu_us":        float64((cpuTime(c.pids...) - servers).Microseconds()) / count,
		"client_cpu_us": float64((cpuTime(os.Getpid()) - client).Microseconds()) / count,
	}
	t.finish()
	return figures
}

// eachRow visits the rows that match, of one group or of all.
func eachRow(group string, pattern *regexp.Regexp, visit func(name string, r row, callers int)) {
	for _, g := range append(groups, applications) {
		for _, r := range g.rows {
			for _, callers := range r.callers {
				name := fmt.Sprintf("%s/%s-%d", g.name, r.name, callers)
				if (group == g.name || group == "" && g.name != applications.name) && pattern.MatchString(name) {
					visit(name, r, callers)
				}
			}
		}
	}
}

// wideMain prints a line of JSON for each row.
func wideMain(arguments []string) {
	log.SetFlags(0)
	flags := flag.NewFlagSet("client wide [OPTION...] HOST:PORT...", flag.ExitOnError)
	list := flags.Bool("list", false, "print the names of the rows")
	group := flags.String("group", "", "only this group, which needs an empty cluster")
	rows := flags.String("rows", "", "only rows whose names match this regular expression")
	warmup := flags.Duration("warmup", 100*time.Millisecond, "before each row")
	duration := flags.Duration("duration", 400*time.Millisecond, "of each row")
	pids := flags.String("pids", "", "the servers' processes, with commas, for their CPU time")
	ca := flags.String("ca", "", "use TLS with this CA file, enable authentication, and log in as a user")
	rest := flags.String("rest", "", "HOST:PORT of dkv's REST API, for the group applications")
	tokenFile := flags.String("token-file", "", "dkv's root token, if it needs one")
	check(flags.Parse(arguments))
	pattern := must(regexp.Compile(*rows))
	if *list {
		eachRow(*group, pattern, func(name string, r row, _ int) { fmt.Printf("%-32s %s\n", name, r.work) })
		return
	}
	if flags.NArg() == 0 {
		flags.Usage()
		os.Exit(64)
	}
	var token string
	if *tokenFile != "" {
		token = strings.TrimSpace(string(must(os.ReadFile(*tokenFile))))
	}
	c := newCluster(flags.Args(), *pids, *ca, token)
	c.restAddress = *rest
	eachRow(*group, pattern, func(name string, r row, callers int) {
		log.SetPrefix(name + ": ")
		check(json.NewEncoder(os.Stdout).Encode(c.measure(name, r, callers, *warmup, *duration)))
	})
}
