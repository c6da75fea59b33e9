package main

import (
	"sync/atomic"

	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

// A locker takes a lock. It returns a revision at which it held it, and the function that releases it.
type locker func(t *trial, session *concurrency.Session, name string) (int64, func())

func clientMutex(t *trial, session *concurrency.Session, name string) (int64, func()) {
	mutex := concurrency.NewMutex(session, name)
	check(mutex.Lock(t.ctx))
	return mutex.Header().Revision, func() { check(mutex.Unlock(t.ctx)) }
}

func serverLock(t *trial, session *concurrency.Session, name string) (int64, func()) {
	locks := v3lockpb.NewLockClient(session.Client().ActiveConnection())
	held := must(locks.Lock(t.ctx, &v3lockpb.LockRequest{Name: []byte(name), Lease: int64(session.Lease())}))
	return held.Header.Revision, func() { must(locks.Unlock(t.ctx, &v3lockpb.UnlockRequest{Key: held.Key})) }
}

func serverElection(t *trial, session *concurrency.Session, name string) (int64, func()) {
	elections := v3electionpb.NewElectionClient(session.Client().ActiveConnection())
	won := must(elections.Campaign(t.ctx, &v3electionpb.CampaignRequest{Name: []byte(name), Lease: int64(session.Lease())}))
	return won.Leader.Rev, func() { must(elections.Resign(t.ctx, &v3electionpb.ResignRequest{Leader: won.Leader})) }
}

// takeTurns spreads the callers over so many locks.
func takeTurns(lock locker, locks int) workload {
	return func(t *trial) func(operation) {
		names, newest := newTable(t.prefix, shape{count: locks}).keys, make([]atomic.Int64, locks)
		sessions := make([]*concurrency.Session, t.callers*len(t.clients))
		for i, lease := range t.grant(len(sessions)) {
			sessions[i] = must(concurrency.NewSession(t.clients[i%len(t.clients)], concurrency.WithLease(lease),
				concurrency.WithContext(t.ctx)))
		}
		t.finish = func() { expect("keys left", t.countKeys(t.prefix), 0) }
		return func(o operation) {
			i := o.caller % locks
			revision, release := lock(t, sessions[o.caller*len(t.clients)+o.node], names[i])
			expect("holders follow each other", newest[i].Swap(revision) < revision, true)
			release()
		}
	}
}

// elect returns a client of the election service for each node, and a leader.
func (t *trial) elect() (elections []v3electionpb.ElectionClient, leader *v3electionpb.LeaderKey) {
	for _, client := range t.clients {
		elections = append(elections, v3electionpb.NewElectionClient(client.ActiveConnection()))
	}
	request := &v3electionpb.CampaignRequest{Name: []byte(t.prefix), Lease: int64(t.grant(1)[0])}
	return elections, must(elections[0].Campaign(t.ctx, request)).Leader
}

func askForLeader(t *trial) func(operation) {
	elections, leader := t.elect()
	return func(o operation) {
		got := must(elections[o.node].Leader(t.ctx, &v3electionpb.LeaderRequest{Name: leader.Name}))
		expect("leader", string(got.Kv.Key), string(leader.Key))
	}
}

func proclaimAndObserve(t *trial) func(operation) {
	elections, leader := t.elect()
	observer := must(elections[0].Observe(t.ctx, &v3electionpb.LeaderRequest{Name: leader.Name}))
	must(observer.Recv())
	data := newDataset(small.size)
	return func(o operation) {
		value := data.valueOf(o.number)
		must(elections[o.node].Proclaim(t.ctx, &v3electionpb.ProclaimRequest{Leader: leader, Value: []byte(value)}))
		expect("observed value", string(must(observer.Recv()).Kv.Value), value)
	}
}
