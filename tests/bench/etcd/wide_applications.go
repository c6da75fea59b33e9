package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const endKeys = 20

// These rows belong to peers_applications.sh, which compares them with each other. They run only if
// -group names them.
var applications = group{"applications", slices.Concat(
	[]row{{"swap", "adding 1 in a compare-and-swap loop", []int{64}, addBySwapping}},
	pageRows(50_000), pageRows(500_000),
	[]row{
		{"tokens-150", "creating a token", one, beside(150, createToken)},
		{"tokens-1500", "the same", one, beside(1500, createToken)},
		{"users-150", "creating a user with a role", one, beside(150, createUser)},
		{"users-1500", "the same", one, beside(1500, createUser)},
		{"mutex-300", "queueing for a `concurrency.Mutex`", one, queueUp(clientMutex, 300)},
		{"mutex-3000", "the same", one, queueUp(clientMutex, 3000)},
		{"service-300", "queueing with `Lock`", one, queueUp(serverLock, 300)},
		{"service-3000", "the same", one, queueUp(serverLock, 3000)},
	},
)}

// rest sends a request to dkv's REST API, and returns the body of its answer.
func (t *trial) rest(method, path, body string, status int) []byte {
	request := must(http.NewRequestWithContext(t.ctx, method, "http://"+t.restAddress+path, strings.NewReader(body)))
	if t.token != "" {
		request.Header.Set("Authorization", "Bearer "+t.token)
	}
	response := must(http.DefaultClient.Do(request))
	defer response.Body.Close()
	expect("status of "+path, response.StatusCode, status)
	return must(io.ReadAll(response.Body))
}

// addBySwapping takes the new value from the transaction that fails, so each attempt is one call.
func addBySwapping(t *trial) func(operation) {
	var added atomic.Int64
	must(t.clients[0].Put(t.ctx, t.prefix, "0"))
	t.finish = func() {
		expect("the sum", string(must(t.clients[0].Get(t.ctx, t.prefix)).Kvs[0].Value), fmt.Sprint(added.Load()))
	}
	return func(o operation) {
		for seen := must(o.Get(t.ctx, t.prefix)).Kvs[0]; ; {
			answer := must(o.Txn(t.ctx).If(clientv3.Compare(clientv3.ModRevision(t.prefix), "=", seen.ModRevision)).
				Then(clientv3.OpPut(t.prefix, strconv.Itoa(must(strconv.Atoi(string(seen.Value)))+1))).
				Else(clientv3.OpGet(t.prefix)).Commit())
			if answer.Succeeded {
				added.Add(1)
				return
			}
			seen = answer.Responses[0].GetResponseRange().Kvs[0]
		}
	}
}

func pageRows(keys int) []row {
	s := shape{keys, small.size}
	return []row{
		{fmt.Sprint("first-", keys), "the first 20 keys through REST", one, restPage(s, false)},
		{fmt.Sprint("last-", keys), "the last 20 keys through REST", one, restPage(s, true)},
		{fmt.Sprint("descending-", keys), "a descending range of 20 keys", one, descendingPage(s)},
	}
}

func (tab *table) verifyPage(kvs []*mvccpb.KeyValue, isLast bool) {
	first := 0
	if isLast {
		first = len(tab.keys) - endKeys
		slices.Reverse(kvs)
	}
	tab.verify(first, endKeys, kvs...)
}

func restPage(s shape, isLast bool) workload {
	return func(t *trial) func(operation) {
		tab := t.sharedTable(s)
		path := fmt.Sprintf("/kv/?prefix=%s&limit=%d", tab.prefix, endKeys)
		if isLast {
			path += "&reverse=1"
		}
		return func(operation) {
			var page struct {
				Items []struct {
					Key, Value string
					Binary     []byte `json:"value_b64"`
				}
			}
			var kvs []*mvccpb.KeyValue
			check(json.Unmarshal(t.rest(http.MethodGet, path, "", http.StatusOK), &page))
			for _, item := range page.Items {
				kvs = append(kvs, &mvccpb.KeyValue{Key: []byte(item.Key), Value: append(item.Binary, item.Value...)})
			}
			tab.verifyPage(kvs, isLast)
		}
	}
}

func descendingPage(s shape) workload {
	return func(t *trial) func(operation) {
		tab := t.sharedTable(s)
		return func(o operation) {
			tab.verifyPage(must(o.Get(t.ctx, tab.prefix, clientv3.WithPrefix(), clientv3.WithLimit(endKeys),
				clientv3.WithSort(clientv3.SortByKey, clientv3.SortDescend))).Kvs, true)
		}
	}
}

// beside measures 100 creations, in whose middle there are so many. It goes on from the row before.
func beside(count int, create func(t *trial, name string)) workload {
	return func(t *trial) func(operation) {
		next := func(operation) {
			create(t, fmt.Sprint("service-", t.created))
			t.created++
		}
		t.operations = 100
		t.times(count-t.operations/2-t.created, 1, next)
		return next
	}
}

func createToken(t *trial, name string) {
	t.rest(http.MethodPut, "/access/tokens/"+name, `{"rules":["allow read `+name+`/"]}`, http.StatusCreated)
}

// createUser makes four changes. It sets no password, whose hash would hide their cost.
func createUser(t *trial, name string) {
	client := t.clients[0]
	must(client.RoleAdd(t.ctx, name))
	must(client.RoleGrantPermission(t.ctx, name, name+"/", name+"0", clientv3.PermissionType(clientv3.PermRead)))
	must(client.UserAddWithOptions(t.ctx, name, "", &clientv3.UserAddOptions{NoPassword: true}))
	must(client.UserGrantRole(t.ctx, name, name))
}

// queueUp has one operation, in which so many waiters join the queue of a lock, 64 at a time.
// Afterwards each must get the lock, in the order in which their keys were created.
func queueUp(lock locker, count int) workload {
	return func(t *trial) func(operation) {
		client, name := t.clients[0], t.prefix+"lock"
		var sessions []*concurrency.Session
		var waiters sync.WaitGroup
		var order []string
		var holders atomic.Int64
		for _, lease := range t.grant(count + 1) {
			session := must(concurrency.NewSession(client, concurrency.WithLease(lease), concurrency.WithContext(t.ctx)))
			session.Orphan()
			sessions = append(sessions, session)
		}
		revision, release := lock(t, sessions[count], name)
		events := client.Watch(t.ctx, name, clientv3.WithPrefix(), clientv3.WithRev(revision+1), clientv3.WithFilterDelete())
		t.operations = 1
		t.finish = func() {
			expect("waiters that hold the lock", holders.Load(), 0)
			release()
			waiters.Wait()
			expect("keys left", t.countKeys(t.prefix), 0)
		}
		wait := func(session *concurrency.Session) {
			_, release := lock(t, session, name)
			turn := holders.Add(1) - 1
			expect("the next holder", fmt.Sprintf("%s/%x", name, session.Lease()), order[turn])
			release()
		}
		return func(operation) {
			for begun := 0; len(order) < count; {
				for ; begun < min(count, len(order)+64); begun++ {
					session := sessions[begun]
					waiters.Go(func() { wait(session) })
				}
				answer := <-events
				check(answer.Err())
				for _, event := range answer.Events {
					order = append(order, string(event.Kv.Key))
				}
			}
			t.awaitIdle(time.Minute)
		}
	}
}
