package main

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const pageKeys = 500 // as kubectl asks for

func getKey(s shape, options ...clientv3.OpOption) workload {
	return func(t *trial) func(operation) {
		tab := t.sharedTable(s)
		return func(o operation) {
			i := tab.pick(1)
			tab.verify(i, 1, must(o.Get(t.ctx, tab.keys[i], options...)).Kvs...)
		}
	}
}

func getAbsent(t *trial) func(operation) {
	tab := t.sharedTable(small)
	return func(o operation) {
		expect("count", must(o.Get(t.ctx, tab.keys[tab.pick(1)]+"x")).Count, 0)
	}
}

func getRange(s shape, count int, options ...clientv3.OpOption) workload {
	return func(t *trial) func(operation) {
		tab := t.sharedTable(s)
		if clientv3.OpGet("", options...).IsKeysOnly() {
			tab = tab.withoutValues()
		}
		return func(o operation) {
			i := tab.pick(count)
			all := append(slices.Clip(options), tab.span(i, count))
			tab.verify(i, count, must(o.Get(t.ctx, tab.keys[i], all...)).Kvs...)
		}
	}
}

func countRange(s shape, count int) workload {
	return func(t *trial) func(operation) {
		tab := t.sharedTable(s)
		return func(o operation) {
			i := tab.pick(count)
			got := must(o.Get(t.ctx, tab.keys[i], tab.span(i, count), clientv3.WithCountOnly()))
			expect("count", int(got.Count), count)
		}
	}
}

// page reads from a key to the end of the table, up to the limit, and returns the revision.
func (t *trial) page(o operation, tab *table, first, limit int, revision int64) int64 {
	got := must(o.Get(t.ctx, tab.keys[first], clientv3.WithRange(tab.end), clientv3.WithLimit(int64(limit)),
		clientv3.WithRev(revision)))
	left := len(tab.keys) - first
	tab.verify(first, min(limit, left), got.Kvs...)
	expect("count", int(got.Count), left)
	expect("more", got.More, left > limit)
	return cmp.Or(revision, got.Header.Revision)
}

func firstPage(s shape, limit int) workload {
	return func(t *trial) func(operation) {
		tab := t.sharedTable(s)
		return func(o operation) { t.page(o, tab, 0, limit, 0) }
	}
}

func allPages(s shape) workload {
	return func(t *trial) func(operation) {
		tab := t.sharedTable(s)
		return func(o operation) {
			var revision int64
			for first := 0; first < s.count; first += pageKeys {
				revision = t.page(o, tab, first, pageKeys, revision)
			}
		}
	}
}

func streamRange(s shape) workload {
	return func(t *trial) func(operation) {
		tab := t.sharedTable(s)
		return func(o operation) {
			count := 0
			for chunk := range must(o.GetStream(t.ctx, tab.prefix, clientv3.WithPrefix())) {
				check(chunk.Err())
				tab.verify(count, len(chunk.GetKvs()), chunk.GetKvs()...)
				count += len(chunk.GetKvs())
			}
			expect("records", count, s.count)
		}
	}
}

var comparisons = map[clientv3.SortTarget]func(a, b *mvccpb.KeyValue) int{
	clientv3.SortByKey:            func(a, b *mvccpb.KeyValue) int { return bytes.Compare(a.Key, b.Key) },
	clientv3.SortByValue:          func(a, b *mvccpb.KeyValue) int { return bytes.Compare(a.Value, b.Value) },
	clientv3.SortByModRevision:    func(a, b *mvccpb.KeyValue) int { return cmp.Compare(a.ModRevision, b.ModRevision) },
	clientv3.SortByCreateRevision: func(a, b *mvccpb.KeyValue) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) },
}

func (t *trial) sortedRecords(tab *table, target clientv3.SortTarget) []*mvccpb.KeyValue {
	all := must(t.clients[0].Get(t.ctx, tab.prefix, clientv3.WithPrefix())).Kvs
	slices.SortFunc(all, comparisons[target])
	return all
}

func sortRange(s shape, target clientv3.SortTarget, order clientv3.SortOrder, limit int) workload {
	return func(t *trial) func(operation) {
		tab := t.sharedTable(s)
		want := t.sortedRecords(tab, target)
		if order == clientv3.SortDescend {
			slices.Reverse(want)
		}
		return func(o operation) {
			got := must(o.Get(t.ctx, tab.prefix, clientv3.WithPrefix(), clientv3.WithSort(target, order),
				clientv3.WithLimit(int64(limit))))
			expect("order", slices.CompareFunc(got.Kvs, want[:limit], comparisons[target]), 0)
		}
	}
}

// changedSince asks for the keys of the newest revision, as a program does that polls for changes.
func changedSince(t *trial) func(operation) {
	const changed = 100
	tab := t.sharedTable(small)
	first := tab.pick(changed)
	revision := must(t.clients[0].Txn(t.ctx).Then(tab.puts(first, changed)...).Commit()).Header.Revision
	return func(o operation) {
		got := must(o.Get(t.ctx, tab.prefix, clientv3.WithPrefix(), clientv3.WithMinModRev(revision)))
		tab.verify(first, changed, got.Kvs...)
	}
}

// createdBefore is the query with which a waiter for a lock finds the one ahead of it.
func createdBefore(t *trial) func(operation) {
	tab := t.sharedTable(few)
	all := t.sortedRecords(tab, clientv3.SortByCreateRevision)
	return func(o operation) {
		revision := all[tab.pick(1)].CreateRevision
		got := must(o.Get(t.ctx, tab.prefix, append(clientv3.WithLastCreate(), clientv3.WithMaxCreateRev(revision))...))
		expect("records", len(got.Kvs), 1)
		expect("create_revision", got.Kvs[0].CreateRevision, revision)
	}
}

// inThePast reads so many keys as they were before all were overwritten, once for each generation.
func inThePast(s shape, generations, count int) workload {
	return func(t *trial) func(operation) {
		tab := t.ownTable(s)
		at := clientv3.WithRev(t.catchUp(t.ctx))
		for generation := range generations {
			t.ownTable(shape{s.count, s.size + 1 + generation})
		}
		return func(o operation) {
			i := tab.pick(count)
			options := []clientv3.OpOption{at}
			if count > 1 {
				options = append(options, tab.span(i, count))
			}
			tab.verify(i, count, must(o.Get(t.ctx, tab.keys[i], options...)).Kvs...)
		}
	}
}

// farInThePast writes 80 MB after the revision, which is more history than dkv keeps in memory.
func farInThePast(t *trial) func(operation) {
	t.target = ""
	return inThePast(medium, 8, 1)(t)
}

// underWrites renames up to 200 keys a second meanwhile. The count, the first page and the last key
// stay the same.
func underWrites(s shape, prepare workload) workload {
	return func(t *trial) func(operation) {
		tab := t.sharedTable(s)
		t.target = "ratio >= 10"
		stop := make(chan struct{})
		ticks := time.Tick(5 * time.Millisecond)
		rename := func(i int, from, to string) {
			<-ticks
			must(t.clients[i%len(t.clients)].Txn(t.ctx).
				Then(clientv3.OpDelete(from), clientv3.OpPut(to, tab.valueOf(i))).Commit())
		}
		go func() {
			for {
				select {
				case <-stop:
					return
				default:
					i := pageKeys + tab.pick(pageKeys+2)
					rename(i, tab.keys[i], tab.keys[i]+"x")
					rename(i, tab.keys[i]+"x", tab.keys[i])
				}
			}
		}()
		t.finish = func() { stop <- struct{}{} }
		return prepare(t)
	}
}

// both makes one operation of two.
func both(first, second workload) workload {
	return func(t *trial) func(operation) {
		a, b := first(t), second(t)
		return func(o operation) {
			a(o)
			b(o)
		}
	}
}
