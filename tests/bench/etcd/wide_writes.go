package main

import (
	"strconv"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// rising returns a check that each write of a caller gets a new revision.
func (t *trial) rising() func(o operation, revision int64) {
	last := make([]int64, t.callers)
	return func(o operation, revision int64) {
		expect("the revision rises", revision > last[o.caller], true)
		last[o.caller] = revision
	}
}

// newKey is unique within the trial. Such keys arrive in no order, as UUIDs do.
func (t *trial) newKey(o operation) string {
	return t.prefix + strconv.FormatUint(uint64(o.number)*0x9e3779b97f4a7c15, 16)
}

func putKey(s shape) workload {
	return func(t *trial) func(operation) {
		tab, rises := t.sharedTable(s), t.rising()
		return func(o operation) {
			i := tab.pick(1)
			rises(o, must(o.Put(t.ctx, tab.keys[i], tab.valueOf(i))).Header.Revision)
		}
	}
}

func putNew(t *trial) func(operation) {
	var count atomic.Int64
	data := newDataset(small.size)
	t.finish = func() { expect("keys", t.countKeys(t.prefix), int(count.Load())) }
	return func(o operation) {
		must(o.Put(t.ctx, t.newKey(o), data.valueOf(o.number)))
		count.Add(1)
	}
}

func putWithPrevious(s shape) workload {
	return func(t *trial) func(operation) {
		tab := t.sharedTable(s)
		return func(o operation) {
			i := tab.pick(1)
			tab.verify(i, 1, must(o.Put(t.ctx, tab.keys[i], tab.valueOf(i), clientv3.WithPrevKV())).PrevKv)
		}
	}
}

// putLeased overwrites keys that have a lease, and keeps their value or their lease if told so.
func putLeased(ignoresValue, ignoresLease bool) workload {
	return func(t *trial) func(operation) {
		lease, rises := t.grant(1)[0], t.rising()
		options := []clientv3.OpOption{clientv3.WithLease(lease)}
		tab := t.ownTable(few, options...)
		sent := tab
		if ignoresLease {
			options[0] = clientv3.WithIgnoreLease()
		}
		if ignoresValue {
			options, sent = append(options, clientv3.WithIgnoreValue()), tab.withoutValues()
		}
		t.finish = func() {
			tab.verify(0, few.count, t.sortedRecords(tab, clientv3.SortByKey)...)
			must(t.clients[0].Revoke(t.ctx, lease))
			expect("keys without the lease", t.countKeys(t.prefix), 0)
		}
		return func(o operation) {
			i := tab.pick(1)
			rises(o, must(o.Put(t.ctx, tab.keys[i], sent.valueOf(i), options...)).Header.Revision)
		}
	}
}

// deleteKeys deletes a whole table, so many keys in each call.
func deleteKeys(s shape, count int, wantsPrevious bool) workload {
	return func(t *trial) func(operation) {
		tab := t.ownTable(s)
		t.operations = s.count / count
		t.finish = func() { expect("keys left", t.countKeys(t.prefix), 0) }
		return func(o operation) {
			// A prime scatters the calls over the table.
			first := o.number * 7919 % t.operations * count
			var options []clientv3.OpOption
			if count > 1 {
				options = append(options, tab.span(first, count))
			}
			if wantsPrevious {
				options = append(options, clientv3.WithPrevKV())
			}
			got := must(o.Delete(t.ctx, tab.keys[first], options...))
			expect("deleted", int(got.Deleted), count)
			if wantsPrevious {
				tab.verify(first, count, got.PrevKvs...)
			}
		}
	}
}

func deleteAbsent(t *trial) func(operation) {
	return func(o operation) { expect("deleted", must(o.Delete(t.ctx, t.newKey(o))).Deleted, 0) }
}

func deletePrefix(s shape) workload {
	return func(t *trial) func(operation) {
		tab := t.sharedTable(s)
		delete(t.shared, s)
		t.operations = 1
		t.finish = func() { expect("keys left", t.countKeys(tab.prefix), 0) }
		return func(o operation) {
			expect("deleted", int(must(o.Delete(t.ctx, tab.prefix, clientv3.WithPrefix())).Deleted), s.count)
		}
	}
}

// swap is the transaction with which kube-apiserver creates and updates.
func (t *trial) swap(o operation, key, value string, revision int64) *clientv3.TxnResponse {
	return must(o.Txn(t.ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).
		Then(clientv3.OpPut(key, value)).Else(clientv3.OpGet(key)).Commit())
}

func txnCreate(t *trial) func(operation) {
	data := newDataset(1000)
	return func(o operation) {
		expect("succeeded", t.swap(o, t.newKey(o), data.valueOf(o.number), 0).Succeeded, true)
	}
}

func txnUpdate(size int) workload {
	return func(t *trial) func(operation) {
		const keysOfCaller = 16
		tab := newTable(t.prefix, shape{t.callers * keysOfCaller, size})
		revisions := make([]int64, len(tab.keys))
		return func(o operation) {
			i := o.caller*keysOfCaller + o.number%keysOfCaller
			got := t.swap(o, tab.keys[i], tab.valueOf(o.number), revisions[i])
			expect("succeeded", got.Succeeded, true)
			revisions[i] = got.Header.Revision
		}
	}
}

func txnConflict(t *trial) func(operation) {
	tab := t.sharedTable(small)
	return func(o operation) {
		i := tab.pick(1)
		tab.verify(i, 1, t.swap(o, tab.keys[i], tab.valueOf(i), 0).Responses[0].GetResponseRange().GetKvs()...)
	}
}

func txnPuts(s shape, count int) workload {
	return func(t *trial) func(operation) {
		tab, rises := t.sharedTable(s), t.rising()
		return func(o operation) {
			got := must(o.Txn(t.ctx).Then(tab.puts(tab.pick(count), count)...).Commit())
			expect("results", len(got.Responses), count)
			rises(o, got.Header.Revision)
		}
	}
}

func txnGets(count int) workload {
	return func(t *trial) func(operation) {
		tab := t.sharedTable(small)
		return func(o operation) {
			picked, ops := make([]int, count), make([]clientv3.Op, count)
			for i := range ops {
				picked[i] = tab.pick(1)
				ops[i] = clientv3.OpGet(tab.keys[picked[i]])
			}
			got := must(o.Txn(t.ctx).Then(ops...).Commit())
			for i, number := range picked {
				tab.verify(number, 1, got.Responses[i].GetResponseRange().GetKvs()...)
			}
		}
	}
}

// txnNested compares a range and then a value, writes, and reads the range.
func txnNested(t *trial) func(operation) {
	const count = 10
	tab := t.sharedTable(small)
	return func(o operation) {
		i := tab.pick(count + 1)
		exist := clientv3.Compare(clientv3.Version(tab.keys[i]), ">", 0).WithRange(tab.keys[i+count])
		same := clientv3.Compare(clientv3.Value(tab.keys[i]), "=", tab.valueOf(i))
		got := must(o.Txn(t.ctx).If(exist).Then(clientv3.OpTxn([]clientv3.Cmp{same}, tab.puts(i, 1), nil),
			clientv3.OpGet(tab.keys[i], tab.span(i, count))).Commit())
		expect("succeeded", got.Succeeded, true)
		kvs := got.Responses[1].GetResponseRange().GetKvs()
		tab.verify(i, count, kvs...)
		expect("revision of the put", kvs[0].ModRevision, got.Header.Revision)
	}
}

// transfer moves a unit between two accounts. An absent account has none.
func transfer(t *trial) func(operation) {
	tab := newTable(t.prefix, few)
	add := func(stm concurrency.STM, key string, amount int) {
		if balance := stm.Get(key); balance != "" {
			amount += must(strconv.Atoi(balance))
		}
		stm.Put(key, strconv.Itoa(amount))
	}
	t.finish = func() {
		sum := 0
		for _, kv := range t.sortedRecords(tab, clientv3.SortByKey) {
			sum += must(strconv.Atoi(string(kv.Value)))
		}
		expect("sum of all accounts", sum, 0)
	}
	return func(o operation) {
		from, to := tab.keys[tab.pick(1)], tab.keys[tab.pick(1)]
		must(concurrency.NewSTM(o.Client, func(stm concurrency.STM) error {
			add(stm, from, -1)
			add(stm, to, 1)
			return nil
		}, concurrency.WithAbortContext(t.ctx)))
	}
}
