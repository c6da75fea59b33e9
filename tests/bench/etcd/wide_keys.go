package main

import (
	"fmt"
	"log"
	"math/rand/v2"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// A shape is a number of keys, and the bytes of each value.
type shape struct{ count, size int }

// A table is all keys of a prefix. Its keys sort as their numbers do.
type table struct {
	dataset
	prefix, end string
	keys        []string
}

func newTable(prefix string, s shape) *table {
	tab := &table{newDataset(s.size), prefix, clientv3.GetPrefixRangeEnd(prefix), make([]string, s.count)}
	for i := range tab.keys {
		tab.keys[i] = fmt.Sprintf("%s%07d", prefix, i)
	}
	return tab
}

// write puts all keys, in transactions that are within etcd's default limits.
func (t *trial) write(tab *table, options ...clientv3.OpOption) *table {
	batch := max(1, min(125, 500_000/tab.size))
	t.times((len(tab.keys)+batch-1)/batch, 12, func(o operation) {
		first := o.number * batch
		must(o.Txn(t.ctx).Then(tab.puts(first, min(batch, len(tab.keys)-first), options...)...).Commit())
	})
	t.catchUp(t.ctx)
	return tab
}

// ownTable writes keys with which the trial may do anything.
func (t *trial) ownTable(s shape, options ...clientv3.OpOption) *table {
	return t.write(newTable(t.prefix, s), options...)
}

// sharedTable is written by the first trial that needs it. Each leaves the same keys and values.
func (t *trial) sharedTable(s shape) *table {
	if t.shared[s] == nil {
		t.shared[s] = t.write(newTable(fmt.Sprintf("%s%dx%d/", prefix, s.count, s.size), s))
	}
	return t.shared[s]
}

func (tab *table) puts(first, count int, options ...clientv3.OpOption) []clientv3.Op {
	ops := make([]clientv3.Op, count)
	for i := range ops {
		ops[i] = clientv3.OpPut(tab.keys[first+i], tab.valueOf(first+i), options...)
	}
	return ops
}

// pick returns the first of so many keys in a row, at random.
func (tab *table) pick(count int) int {
	return rand.IntN(len(tab.keys) - count + 1)
}

// span makes a range of so many keys.
func (tab *table) span(first, count int) clientv3.OpOption {
	return clientv3.WithRange(tab.keys[first+count-1] + "\x00")
}

// verify wants exactly these keys, in order and with their values.
func (tab *table) verify(first, count int, kvs ...*mvccpb.KeyValue) {
	expect("records", len(kvs), count)
	for i, kv := range kvs {
		if string(kv.GetKey()) != tab.keys[first+i] || string(kv.GetValue()) != tab.valueOf(first+i) {
			log.Fatalf("the record of %q is wrong: %q with %d bytes", tab.keys[first+i], kv.GetKey(), len(kv.GetValue()))
		}
	}
}

// withoutValues is the table as keys_only shows it.
func (tab *table) withoutValues() *table {
	bare := *tab
	bare.size = 0
	return &bare
}

func (t *trial) countKeys(prefix string) int {
	return int(must(t.clients[0].Get(t.ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())).Count)
}
