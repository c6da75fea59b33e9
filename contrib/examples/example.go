// This program uses dkv's REST API as docs/rest.md describes it, and outlasts the loss of a node.
// It needs only Go's standard library. README.md has its commands.
package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	requestTimeout = 10 * time.Second
	retryPeriod    = 2 * time.Minute  // The cluster remembers an Idempotency-Key for five minutes.
	watchSilence   = 15 * time.Second // A node sends a line every 5 s.
	lockTTL        = 10 * time.Second
	lockWait       = 5 * time.Second // It is shorter than requestTimeout.
	pause          = 100 * time.Millisecond
)

// Requests

// A client stays with one node until that fails. Goroutines may share it.
type client struct {
	endpoints []string
	token     string
	current   atomic.Uint32
}

type request struct {
	method, path, body string
	header             map[string]string
	timeout            time.Duration // of each attempt; 0 means requestTimeout
}

type answer struct {
	status int
	etag   string
	body   []byte
}

// A refusal is an answer that the caller did not expect.
type refusal answer

func (r refusal) Error() string {
	return fmt.Sprintf("status %d: %s", r.status, bytes.TrimSpace(r.body))
}

// isTransient reports whether another attempt or another node may succeed.
func isTransient(err error) bool {
	var r refusal
	return !errors.As(err, &r) || r.status == 429 || r.status >= 502 && r.status <= 504
}

func randomID() string {
	id := make([]byte, 16)
	if _, err := rand.Read(id); err != nil {
		panic(err)
	}
	return hex.EncodeToString(id)
}

func (c *client) open(ctx context.Context, node uint32, r request) (*http.Response, error) {
	target := c.endpoints[node] + r.path
	req, err := http.NewRequestWithContext(ctx, r.method, target, strings.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	for name, value := range r.header {
		req.Header.Set(name, value)
	}
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	return http.DefaultClient.Do(req)
}

// attempt asks one node, and fails unless the answer has one of the expected statuses.
func (c *client) attempt(ctx context.Context, node uint32, r request, expected ...int) (answer, error) {
	if r.timeout == 0 {
		r.timeout = requestTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	response, err := c.open(ctx, node, r)
	if err != nil {
		return answer{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return answer{}, err
	}
	a := answer{response.StatusCode, response.Header.Get("ETag"), body}
	if slices.Contains(expected, a.status) {
		return a, nil
	}
	return a, refusal(a)
}

func (c *client) leave(node uint32, why error) {
	log.Printf("%s: %v; trying again", c.endpoints[node], why)
	c.current.CompareAndSwap(node, (node+1)%uint32(len(c.endpoints)))
	time.Sleep(5 * pause)
}

// do repeats the request until a node answers it, so a write needs an Idempotency-Key or a ticket.
func (c *client) do(ctx context.Context, r request, expected ...int) (answer, error) {
	for deadline := time.Now().Add(retryPeriod); ; {
		node := c.current.Load()
		a, err := c.attempt(ctx, node, r, expected...)
		if err == nil || !isTransient(err) || ctx.Err() != nil || time.Now().After(deadline) {
			return a, err
		}
		c.leave(node, err)
	}
}

// Following a prefix

// A position is where a watch resumes. Revisions count only within one identity.
type position struct {
	identity string
	revision uint64
}

type watchLine struct {
	Revision uint64
	Reset    string
	Synced   bool
	Status   int // Only the problem that ends a watch has one.
	Events   []struct {
		Type, Key, Value string
		KeyB64           string `json:"key_b64"`
		ValueB64         string `json:"value_b64"`
	}
}

func show(text, base64 string) string {
	if base64 != "" {
		return "base64:" + base64
	}
	return strconv.Quote(text)
}

func printLine(line watchLine) {
	if line.Reset != "" {
		fmt.Println("reset")
	}
	for _, e := range line.Events {
		if e.Type == "put" {
			fmt.Println("put", show(e.Key, e.KeyB64), show(e.Value, e.ValueB64))
		} else {
			fmt.Println("delete", show(e.Key, e.KeyB64))
		}
	}
	if line.Synced {
		fmt.Println("synced")
	}
}

// checkIdentity starts over if the cluster was rebuilt from nothing.
func (c *client) checkIdentity(ctx context.Context, node uint32, at *position) error {
	var info struct{ Identity string }
	a, err := c.attempt(ctx, node, request{method: "GET", path: "/node"}, 200)
	if err == nil {
		err = json.Unmarshal(a.body, &info)
	}
	if err == nil && info.Identity == "" {
		err = errors.New("the node has no identity yet")
	}
	if err == nil && info.Identity != at.identity {
		*at = position{identity: info.Identity}
	}
	return err
}

// watch prints what one node sends, and returns why that has ended.
func (c *client) watch(ctx context.Context, node uint32, prefix string, at *position) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(watchSilence, cancel)
	defer silence.Stop()
	query := url.Values{"prefix": {prefix}, "initial": {"1"}, "since": {fmt.Sprint(at.revision)}}
	response, err := c.open(ctx, node, request{method: "GET", path: "/watch?" + query.Encode()})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != 200 {
		body, _ := io.ReadAll(response.Body)
		return refusal{status: response.StatusCode, body: body}
	}
	// A bufio.Scanner would fail on a line of more than 64 KiB.
	for reader := bufio.NewReader(response.Body); ; silence.Reset(watchSilence) {
		var line watchLine
		text, err := reader.ReadBytes('\n')
		if err == nil {
			err = json.Unmarshal(text, &line)
		}
		if err != nil {
			return err
		}
		if line.Status != 0 {
			return refusal{status: line.Status, body: text}
		}
		printLine(line)
		at.revision = line.Revision
	}
}

// follow prints the keys under the prefix, and then each change once.
func (c *client) follow(ctx context.Context, prefix string) error {
	for at := (position{}); ; {
		node := c.current.Load()
		err := c.checkIdentity(ctx, node, &at)
		if err == nil {
			err = c.watch(ctx, node, prefix, &at)
		}
		if !isTransient(err) {
			return err
		}
		c.leave(node, err)
	}
}

// Compare and swap

// readCounter returns 0 and no ETag for a key that does not exist.
func (c *client) readCounter(ctx context.Context, key string) (count int, etag string, err error) {
	a, err := c.do(ctx, request{method: "GET", path: "/kv/" + url.PathEscape(key)}, 200, 404)
	if err != nil || a.status == 404 {
		return 0, "", err
	}
	if count, err = strconv.Atoi(string(a.body)); err != nil {
		return 0, "", fmt.Errorf("the value of %q is not a whole number", key)
	}
	return count, a.etag, nil
}

// increment adds 1 to the key, and returns the new value.
func (c *client) increment(ctx context.Context, key string) (int, error) {
	for {
		count, etag, err := c.readCounter(ctx, key)
		if err != nil {
			return 0, err
		}
		// Without this key, a repetition after a lost answer would get 412 from its own write.
		header := map[string]string{"Idempotency-Key": randomID()}
		if etag != "" {
			header["If-Match"] = etag
		} else {
			header["If-None-Match"] = "*"
		}
		put := request{method: "PUT", path: "/kv/" + url.PathEscape(key), header: header,
			body: strconv.Itoa(count + 1)}
		if a, err := c.do(ctx, put, 201, 204, 412); err != nil || a.status != 412 {
			return count + 1, err
		}
	}
}

// Locks

type lock struct {
	name  string
	Fence uint64
	Lease string
}

// acquire waits for the lock. Each acquisition has its own ticket, and so its own lease.
func (c *client) acquire(ctx context.Context, name string) (lock, error) {
	path := fmt.Sprintf("/lock/%s?ttl=%s&wait=%s&ticket=%s&keep=1",
		url.PathEscape(name), lockTTL, lockWait, randomID())
	for held := (lock{name: name}); ; {
		a, err := c.do(ctx, request{method: "POST", path: path}, 200, 409)
		if err != nil {
			return held, err
		}
		if a.status == 200 {
			err = json.Unmarshal(a.body, &held)
			return held, err
		}
	}
}

// renew keeps the lock until the context ends. If it fails, the fence stops the holder's writes.
func (c *client) renew(ctx context.Context, held lock) {
	renewal := request{method: "POST", path: "/leases/" + held.Lease + "/renew", timeout: lockTTL / 4}
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(lockTTL / 4):
		}
		if _, err := c.do(ctx, renewal, 200); err != nil {
			return
		}
	}
}

// withLock runs the work while it holds the lock.
func (c *client) withLock(ctx context.Context, name string, work func(lock) error) error {
	held, err := c.acquire(ctx, name)
	if err != nil {
		return err
	}
	renewing, stop := context.WithCancel(ctx)
	go c.renew(renewing, held)
	err = work(held)
	stop()
	// 412 means that the lock is gone already. After a failure it ends with its TTL.
	path := fmt.Sprintf("/lock/%s?fence=%d", url.PathEscape(name), held.Fence)
	if _, err := c.do(ctx, request{method: "DELETE", path: path}, 204, 412); err != nil {
		log.Printf("releasing %q: %v", name, err)
	}
	return err
}

// putFenced writes only if the lock is still held, and reports whether it was.
func (c *client) putFenced(ctx context.Context, held lock, key, value string) (bool, error) {
	type object = map[string]any
	var result struct{ Succeeded bool }
	body, err := json.Marshal(object{
		"if":   []object{{"key": held.name, "created": held.Fence}},
		"then": []object{{"put": object{"key": key, "value": value}}},
	})
	if err != nil {
		return false, err
	}
	a, err := c.do(ctx, request{method: "POST", path: "/txn", body: string(body),
		header: map[string]string{"Idempotency-Key": randomID()}}, 200)
	if err == nil {
		err = json.Unmarshal(a.body, &result)
	}
	return result.Succeeded, err
}

// incrementLocked is like increment, but keeps others out with the lock KEY.lock.
func (c *client) incrementLocked(ctx context.Context, key string) (count int, err error) {
	for isWritten := false; !isWritten && err == nil; {
		err = c.withLock(ctx, key+".lock", func(held lock) (err error) {
			if count, _, err = c.readCounter(ctx, key); err != nil {
				return err
			}
			time.Sleep(pause) // This stands for the work that needs the lock.
			isWritten, err = c.putFenced(ctx, held, key, strconv.Itoa(count+1))
			return err
		})
	}
	return count + 1, err
}

// The command line

func run(ctx context.Context, c *client, args []string) error {
	usage := errors.New("usage: example follow PREFIX | swap KEY [TIMES] | lock KEY [TIMES]")
	if len(args) == 2 && args[0] == "follow" {
		return c.follow(ctx, args[1])
	}
	if len(args) == 2 {
		args = append(args, "1")
	}
	if len(args) != 3 || args[1] == "" {
		return usage
	}
	step := map[string]func(context.Context, string) (int, error){
		"swap": c.increment, "lock": c.incrementLocked}[args[0]]
	times, err := strconv.Atoi(args[2])
	if step == nil || err != nil || times < 1 {
		return usage
	}
	for ; times > 0; times-- {
		count, err := step(ctx, args[1])
		if err != nil {
			return err
		}
		fmt.Println(count)
		time.Sleep(pause)
	}
	return nil
}

func main() {
	log.SetFlags(0)
	endpoints := os.Getenv("DKVCTL_ENDPOINTS")
	if endpoints == "" {
		endpoints = "http://127.0.0.1:8500"
	}
	c := &client{token: os.Getenv("DKVCTL_TOKEN")}
	for endpoint := range strings.SplitSeq(endpoints, ",") {
		endpoint = strings.TrimRight(strings.TrimSpace(endpoint), "/")
		if !strings.HasPrefix(endpoint, "http://") && !strings.HasPrefix(endpoint, "https://") {
			log.Fatalf("DKVCTL_ENDPOINTS: %q does not begin with http:// or https://", endpoint)
		}
		c.endpoints = append(c.endpoints, endpoint)
	}
	if err := run(context.Background(), c, os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}
