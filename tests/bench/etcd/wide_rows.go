package main

import clientv3 "go.etcd.io/etcd/client/v3"

var (
	few    = shape{1000, 100}
	small  = shape{10_000, 100}
	many   = shape{200_000, 100}
	medium = shape{2000, 5000}
	large  = shape{100, 100_000}
	huge   = shape{10, 1_000_000}
)

// Numbers of concurrent callers.
var (
	one         = []int{1}
	some        = []int{12}
	crowd       = []int{96}
	oneAndSome  = []int{1, 12}
	oneAndCrowd = []int{1, 96}
)

var (
	serializable = clientv3.WithSerializable()
	keysOnly     = clientv3.WithKeysOnly()
	prevKV       = clientv3.WithPrevKV()
)

// The rows of a group share a cluster. A faster store has written more when the next row begins, so
// rows that depend on the amount of data come first. Values have 100 bytes unless a row names a size.
var groups = []group{
	{"read", []row{
		{"get", "a linearizable get", oneAndCrowd, getKey(small)},
		{"serializable", "a serializable get", oneAndCrowd, getKey(small, serializable)},
		{"absent", "a get of an absent key", crowd, getAbsent},
		{"get-5k", "a get of 5 kB", crowd, getKey(medium)},
		{"get-100k", "a get of 100 kB", some, getKey(large)},
		{"get-1m", "a get of 1 MB", one, getKey(huge)},
		{"range10", "a range of 10 keys", oneAndCrowd, getRange(small, 10)},
		{"range1000", "a range of 1,000 keys", some, getRange(small, 1000)},
		{"range-5k", "a serializable range of 100 keys of 5 kB", some, getRange(medium, 100, serializable)},
		{"keys", "`keys_only` of 1,000 keys of 5 kB", some, getRange(medium, 1000, keysOnly)},
		{"count", "`count_only` of 100 keys", crowd, countRange(small, 100)},
		{"limit", "the first of 10,000 keys", some, firstPage(small, 1)},
		{"pages", "10,000 keys in pages of 500", one, allPages(small)},
		{"pages-5k", "2,000 keys of 5 kB in pages of 500", one, allPages(medium)},
		{"stream-5k", "`RangeStream` of 2,000 keys of 5 kB", one, streamRange(medium)},
		{"last", "the last of 10,000 keys", one, sortRange(small, clientv3.SortByKey, clientv3.SortDescend, 1)},
		{"oldest", "the first created of 1,000 keys", some, sortRange(few, clientv3.SortByCreateRevision, clientv3.SortAscend, 1)},
		{"newest", "the 100 last changed of 10,000 keys", one, sortRange(small, clientv3.SortByModRevision, clientv3.SortDescend, 100)},
		{"by-value", "1,000 keys, sorted by value", one, sortRange(few, clientv3.SortByValue, clientv3.SortAscend, 1000)},
		{"filter", "100 of 10,000 keys, by `min_mod_revision`", one, changedSince},
		{"created", "one of 1,000 keys, by `max_create_revision`", some, createdBefore},
		{"recent", "a get, 1,000 changes back", crowd, inThePast(few, 1, 1)},
		{"recent-range", "100 keys, 1,000 changes back", some, inThePast(few, 1, 100)},
		{"far", "a get of 5 kB, far in the past", crowd, farInThePast},
	}},
	{"all", []row{
		{"count", "`count_only` of 200,000 keys", one, countRange(many, many.count)},
		{"keys", "`keys_only` of them", one, getRange(many, many.count, keysOnly)},
		{"range", "one `Range` of them", one, getRange(many, many.count)},
		{"stream", "`RangeStream` of them", one, streamRange(many)},
		{"count-busy", "their count, under writes", one, underWrites(many, countRange(many, many.count))},
		{"page-busy", "their first 500, under writes", one, underWrites(many, firstPage(many, pageKeys))},
		{"put-page", "a put, then their first 500", one, both(putKey(many), firstPage(many, pageKeys))},
		{"delete", "deleting them by prefix", one, deletePrefix(many)},
		{"delete-5k", "deleting 10,000 keys of 5 kB by prefix", one, deletePrefix(shape{10_000, 5000})},
	}},
	{"write", []row{
		{"delete", "a delete", one, deleteKeys(shape{400, 100}, 1, false)},
		{"delete", "a delete", crowd, deleteKeys(shape{5000, 100}, 1, false)},
		{"delete-prev", "a delete of 5 kB with `prev_kv`", crowd, deleteKeys(medium, 1, true)},
		{"delete100", "a delete of 100 keys", one, deleteKeys(small, 100, false)},
		{"delete10-prev", "a delete of 10 keys with `prev_kv`", some, deleteKeys(small, 10, true)},
		{"delete-absent", "a delete of an absent key", crowd, deleteAbsent},
		{"put", "a put", []int{1, 12, 96}, putKey(small)},
		{"put-new", "a put of a new key", crowd, putNew},
		{"put-prev", "a put with `prev_kv`", oneAndCrowd, putWithPrevious(small)},
		{"put-lease", "a put with a lease", crowd, putLeased(false, false)},
		{"ignore-value", "a put with `ignore_value`", crowd, putLeased(true, false)},
		{"ignore-lease", "a put with `ignore_lease`", crowd, putLeased(false, true)},
		{"put-get", "a put, then a get", oneAndCrowd, both(putKey(small), getKey(small))},
		{"put-5k", "a put of 5 kB", oneAndCrowd, putKey(medium)},
		{"put-100k", "a put of 100 kB", oneAndSome, putKey(large)},
		{"put-1m", "a put of 1 MB", one, putKey(huge)},
	}},
	{"txn", []row{
		{"gets10", "10 gets", crowd, txnGets(10)},
		{"gets128", "128 gets", one, txnGets(128)},
		{"update", "a compare-and-swap", oneAndCrowd, txnUpdate(100)},
		{"conflict", "one that fails, and reads", crowd, txnConflict},
		{"nested", "a range condition, a nested put, and a range", crowd, txnNested},
		{"stm", "a transfer between 1,000 accounts with STM", oneAndSome, transfer},
		{"create", "creating 1 kB, if the key is absent", crowd, txnCreate},
		{"puts10", "10 puts", crowd, txnPuts(small, 10)},
		{"puts128", "128 puts", one, txnPuts(small, 128)},
		{"update-5k", "a compare-and-swap of 5 kB", crowd, txnUpdate(5000)},
	}},
	{"watch", []row{
		{"create", "creating and canceling a watch", oneAndCrowd, watchAndCancel},
		{"create1000", "1,000 watches on a new stream", one, createInBulk},
		{"progress", "a progress request", one, requestProgress},
		{"resume", "a watch from 100 events back", crowd, watchFromThePast(shape{100, 100})},
		{"catch-up", "a watch from 10,000 events back", some, watchFromThePast(small)},
		{"event", "a put and its event", oneAndCrowd, putAndWatch(100, 1)},
		{"fan-out30", "a put and its events for 30 watches", some, putAndWatch(100, 30)},
		{"fan-out1000", "a put and its events for 1,000 watches", one, putAndWatch(100, 1000)},
		{"filter", "a put, a delete, and only its event", crowd, watchDeletes},
		{"prefix", "a put of 1 kB, with a prefix watch on each node", crowd, watchPrefix},
		{"prev-5k", "a put of 5 kB and its event with `prev_kv`", crowd, putAndWatch(5000, 1, prevKV)},
		{"fragment-1m", "the same for 1 MB, with `fragment`", one, putAndWatch(huge.size, 1, prevKV, clientv3.WithFragment())},
	}},
	{"lease", []row{
		{"list", "listing 1,000 leases", one, listLeases},
		{"ttl", "`LeaseTimeToLive`", oneAndCrowd, timeToLive(0)},
		{"ttl-keys", "the same with 100 keys", some, timeToLive(100, clientv3.WithAttachedKeys())},
		{"once", "`KeepAliveOnce`, of 1,000 leases of 10 s", oneAndCrowd, keepAliveOnce},
		{"renew", "a renewal on an open stream", oneAndCrowd, keepAliveOnStream(1)},
		{"renew100", "100 renewals at once on a stream", one, keepAliveOnStream(100)},
		{"revoke", "revoking a lease with a key", crowd, revokeLeases(2000, 1)},
		{"revoke100", "revoking a lease with 100 keys", one, revokeLeases(100, 100)},
		{"register", "a grant, a put and a revocation", some, register},
		{"grant", "a grant", oneAndCrowd, grantLease},
	}},
	{"lock", []row{
		{"mutex", "taking and releasing one `concurrency.Mutex`", oneAndSome, takeTurns(clientMutex, 1)},
		{"mutexes", "the same, with one for each caller", crowd, takeTurns(clientMutex, crowd[0])},
		{"service", "`Lock` and `Unlock` of one name", oneAndSome, takeTurns(serverLock, 1)},
		{"campaign", "`Campaign` and `Resign`", one, takeTurns(serverElection, 1)},
		{"leader", "`Leader`", some, askForLeader},
		{"proclaim", "`Proclaim`, until `Observe` has it", one, proclaimAndObserve},
	}},
	{"other", []row{
		{"status", "`Status`", oneAndSome, askForStatus},
		{"members", "`MemberList`", one, listMembers},
		{"alarms", "listing alarms", one, listAlarms},
		{"health", "`GET /health`", one, probeHealth},
		{"hash", "`HashKV` of 10,000 keys", one, hashKeys},
		{"snapshot", "`Snapshot` of about 10 MB", one, saveSnapshot},
		{"connect", "a new client and a get", oneAndSome, onNewConnection(getKey(small))},
		{"json-get", "a get on the gateway", oneAndCrowd, gatewayRange(small, 1)},
		{"json-range", "100 keys on the gateway", some, gatewayRange(small, 100)},
		{"json-renew", "a renewal on the gateway", one, gatewayKeepAlive},
		{"json-txn", "a compare-and-swap on the gateway", one, gatewayTxn},
		{"json-put-5k", "a put of 5 kB on the gateway", crowd, gatewayPut(medium)},
		{"compact", "a put and a `Compact`", one, putAndCompact},
	}},
	{"tls", []row{
		{"login", "`Authenticate`", oneAndSome, outsideMean(authenticate)},
		{"connect", "a new client, its login and a get", one, outsideMean(onNewConnection(getKey(small)))},
		{"user", "`UserGet`", one, getUser},
		{"get", "a get, with TLS and a user", oneAndCrowd, getKey(small)},
		{"range-5k", "a range of 100 keys of 5 kB", some, getRange(medium, 100)},
		{"renew", "a renewal on an open stream", crowd, keepAliveOnStream(1)},
		{"put", "a put", oneAndCrowd, putKey(small)},
		{"prefix", "a put of 1 kB, with a prefix watch on each node", crowd, watchPrefix},
		{"update-5k", "a compare-and-swap of 5 kB", crowd, txnUpdate(5000)},
		{"put-get-1m", "a put and a get of 1 MB", one, both(putKey(huge), getKey(huge))},
	}},
}
