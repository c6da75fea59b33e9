package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// askForStatus uses the open connection. clientv3 would dial for each call.
func askForStatus(t *trial) func(operation) {
	return func(o operation) {
		got := must(pb.NewMaintenanceClient(o.ActiveConnection()).Status(t.ctx, &pb.StatusRequest{}))
		expect("there is a leader", got.Leader != 0, true)
	}
}

func listMembers(t *trial) func(operation) {
	return func(o operation) { expect("members", len(must(o.MemberList(t.ctx)).Members), len(t.clients)) }
}

func listAlarms(t *trial) func(operation) {
	return func(o operation) { expect("alarms", len(must(o.AlarmList(t.ctx)).Alarms), 0) }
}

func hashKeys(t *trial) func(operation) {
	t.sharedTable(small)
	hash := func(client *clientv3.Client) uint32 {
		return must(pb.NewMaintenanceClient(client.ActiveConnection()).HashKV(t.ctx, &pb.HashKVRequest{})).Hash
	}
	want := hash(t.clients[0])
	return func(o operation) { expect("hash", hash(o.Client), want) }
}

func saveSnapshot(t *trial) func(operation) {
	t.sharedTable(medium)
	return func(o operation) {
		snapshot := must(o.SnapshotWithVersion(t.ctx)).Snapshot
		defer snapshot.Close()
		expect("it has all values", int(must(io.Copy(io.Discard, snapshot))) > medium.count*medium.size, true)
	}
}

func putAndCompact(t *trial) func(operation) {
	tab := t.sharedTable(small)
	before := t.catchUp(t.ctx)
	t.finish = func() {
		_, err := t.clients[0].Get(t.ctx, tab.keys[0], clientv3.WithRev(before))
		expect("an old read", err, rpctypes.ErrCompacted)
	}
	return func(o operation) {
		i := tab.pick(1)
		must(o.Compact(t.ctx, must(o.Put(t.ctx, tab.keys[i], tab.valueOf(i))).Header.Revision))
	}
}

func authenticate(t *trial) func(operation) {
	return func(o operation) {
		expect("there is a token", must(o.Authenticate(t.ctx, user, password)).Token != "", true)
	}
}

func getUser(t *trial) func(operation) {
	return func(o operation) { expect("roles", len(must(o.UserGet(t.ctx, user)).Roles), 1) }
}

// outsideMean is for repeated logins, in which dkv's cache of passwords avoids bcrypt.
func outsideMean(prepare workload) workload {
	return func(t *trial) func(operation) {
		t.target = ""
		return prepare(t)
	}
}

// onNewConnection includes the handshake and the login, if the cluster has them.
func onNewConnection(prepare workload) workload {
	return func(t *trial) func(operation) {
		do := prepare(t)
		return func(o operation) {
			o.Client = t.dial(o.node)
			defer o.Close()
			do(o)
		}
	}
}

type object = map[string]any

// A gatewayAnswer has the fields that any of the rows checks.
type gatewayAnswer struct {
	Header struct {
		Revision int64 `json:",string"`
	}
	Kvs    []struct{ Key, Value []byte }
	Result struct {
		TTL int64 `json:",string"`
	}
	Succeeded bool
	Health    string
}

// gateway returns a function that posts JSON over HTTP/1.1, or sends a GET if there is none.
func (t *trial) gateway() func(o operation, path string, body object) gatewayAnswer {
	client := http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: t.callers}}
	return func(o operation, path string, body object) (answer gatewayAnswer) {
		method, text := http.MethodGet, []byte{}
		if body != nil {
			method, text = http.MethodPost, must(json.Marshal(body))
		}
		url := "http://" + t.endpoints[o.node] + path
		response := must(client.Do(must(http.NewRequestWithContext(t.ctx, method, url, bytes.NewReader(text)))))
		defer response.Body.Close()
		expect("status", response.StatusCode, http.StatusOK)
		check(json.Unmarshal(must(io.ReadAll(response.Body)), &answer))
		return answer
	}
}

func gatewayRange(s shape, count int) workload {
	return func(t *trial) func(operation) {
		tab, send := t.sharedTable(s), t.gateway()
		return func(o operation) {
			first := tab.pick(count + 1)
			request := object{"key": []byte(tab.keys[first])}
			if count > 1 {
				request["range_end"] = []byte(tab.keys[first+count])
			}
			got := send(o, "/v3/kv/range", request)
			expect("records", len(got.Kvs), count)
			for i, kv := range got.Kvs {
				tab.verify(first+i, 1, &mvccpb.KeyValue{Key: kv.Key, Value: kv.Value})
			}
		}
	}
}

func (tab *table) recordAsJSON(i int) object {
	return object{"key": []byte(tab.keys[i]), "value": []byte(tab.valueOf(i))}
}

func gatewayPut(s shape) workload {
	return func(t *trial) func(operation) {
		tab, send, rises := t.sharedTable(s), t.gateway(), t.rising()
		return func(o operation) { rises(o, send(o, "/v3/kv/put", tab.recordAsJSON(tab.pick(1))).Header.Revision) }
	}
}

func gatewayTxn(t *trial) func(operation) {
	tab, send := t.sharedTable(small), t.gateway()
	return func(o operation) {
		record := tab.recordAsJSON(tab.pick(1))
		got := send(o, "/v3/kv/txn", object{
			"compare": []object{{"target": "VALUE", "key": record["key"], "value": record["value"]}},
			"success": []object{{"request_put": record}},
		})
		expect("succeeded", got.Succeeded, true)
	}
}

func gatewayKeepAlive(t *trial) func(operation) {
	leases, send := t.sessions(), t.gateway()
	return func(o operation) {
		expect("TTL", send(o, "/v3/lease/keepalive", object{"ID": leases[o.number%len(leases)]}).Result.TTL, leaseTTL)
	}
}

func probeHealth(t *trial) func(operation) {
	send := t.gateway()
	return func(o operation) { expect("health", send(o, "/health", nil).Health, "true") }
}
