package main

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const leaseTTL = 10 // seconds

// No lease expires during a later row.
const longTTL = 3600

func (t *trial) grantFor(ttl int64, count int) []clientv3.LeaseID {
	leases := make([]clientv3.LeaseID, count)
	t.times(count, 192, func(o operation) { leases[o.number] = must(o.Grant(t.ctx, ttl)).ID })
	t.catchUp(t.ctx)
	return leases
}

func (t *trial) grant(count int) []clientv3.LeaseID {
	return t.grantFor(longTTL, count)
}

// sessions are leases with the short TTL of those that programs renew. They end with the trial.
func (t *trial) sessions() []clientv3.LeaseID {
	leases := t.grantFor(leaseTTL, 1000)
	t.finish = func() {
		t.times(len(leases), 192, func(o operation) { must(o.Revoke(t.ctx, leases[o.number])) })
	}
	return leases
}

// grantWithKeys attaches so many keys to each lease.
func (t *trial) grantWithKeys(count, keys int) []clientv3.LeaseID {
	leases, tab := t.grant(count), newTable(t.prefix, shape{count * keys, small.size})
	t.times(count, 96, func(o operation) {
		must(o.Txn(t.ctx).Then(tab.puts(o.number*keys, keys, clientv3.WithLease(leases[o.number]))...).Commit())
	})
	t.catchUp(t.ctx)
	return leases
}

func grantLease(t *trial) func(operation) {
	return func(o operation) { expect("TTL", must(o.Grant(t.ctx, longTTL)).TTL, longTTL) }
}

func revokeLeases(count, keys int) workload {
	return func(t *trial) func(operation) {
		leases := t.grantWithKeys(count, keys)
		t.operations = count
		t.finish = func() { expect("keys left", t.countKeys(t.prefix), 0) }
		return func(o operation) { must(o.Revoke(t.ctx, leases[o.number])) }
	}
}

func keepAliveOnce(t *trial) func(operation) {
	leases := t.sessions()
	return func(o operation) {
		expect("TTL", must(o.KeepAliveOnce(t.ctx, leases[o.number%len(leases)])).TTL, leaseTTL)
	}
}

// keepAliveOnStream sends so many renewals before it reads their answers.
func keepAliveOnStream(count int) workload {
	return func(t *trial) func(operation) {
		// Each stream begins with a login. Those of all callers can take longer than the leases live.
		streams := make([]pb.Lease_LeaseKeepAliveClient, max(t.callers, len(t.clients)))
		t.times(len(streams), len(t.clients), func(o operation) {
			connection := t.clients[o.number%len(t.clients)].ActiveConnection()
			streams[o.number] = must(pb.NewLeaseClient(connection).LeaseKeepAlive(t.ctx))
		})
		leases := t.sessions()
		return func(o operation) {
			at := o.caller
			if t.callers == 1 {
				at = o.node
			}
			batch := leases[o.number*count%len(leases):][:count]
			for _, lease := range batch {
				check(streams[at].Send(&pb.LeaseKeepAliveRequest{ID: int64(lease)}))
			}
			for _, lease := range batch {
				got := must(streams[at].Recv())
				expect("lease", got.ID, int64(lease))
				expect("TTL", got.TTL, leaseTTL)
			}
		}
	}
}

func timeToLive(keys int, options ...clientv3.LeaseOption) workload {
	return func(t *trial) func(operation) {
		leases := t.grantWithKeys(20, keys)
		return func(o operation) {
			got := must(o.TimeToLive(t.ctx, leases[o.number%len(leases)], options...))
			expect("the lease is alive", got.TTL > 0 && got.GrantedTTL == longTTL, true)
			expect("keys", len(got.Keys), keys)
		}
	}
}

// listLeases must be the first row of its group that grants any.
func listLeases(t *trial) func(operation) {
	leases := t.grant(1000)
	return func(o operation) { expect("leases", len(must(o.Leases(t.ctx)).Leases), len(leases)) }
}

func register(t *trial) func(operation) {
	data := newDataset(small.size)
	t.finish = func() { expect("keys left", t.countKeys(t.prefix), 0) }
	return func(o operation) {
		lease := must(o.Grant(t.ctx, leaseTTL)).ID
		must(o.Put(t.ctx, t.newKey(o), data.valueOf(o.number), clientv3.WithLease(lease)))
		must(o.Revoke(t.ctx, lease))
	}
}
