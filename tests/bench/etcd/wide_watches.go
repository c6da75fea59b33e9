package main

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// openWatch returns once the server has confirmed the watch.
func openWatch(ctx context.Context, client *clientv3.Client, key string, options ...clientv3.OpOption) clientv3.WatchChan {
	events := client.Watch(ctx, key, append([]clientv3.OpOption{clientv3.WithCreatedNotify()}, options...)...)
	expect("created", must(nextResponse(ctx, events)).Created, true)
	return events
}

func (t *trial) nextEvent(events clientv3.WatchChan, revision int64) *clientv3.Event {
	got := must(nextResponse(t.ctx, events)).Events
	expect("events", len(got), 1)
	expect("revision of the event", got[0].Kv.ModRevision, revision)
	return got[0]
}

func watchAndCancel(t *trial) func(operation) {
	return func(o operation) {
		ctx, cancel := context.WithCancel(t.ctx)
		events := openWatch(ctx, o.Client, t.newKey(o))
		cancel()
		for range events {
		}
	}
}

// putAndWatch gives each caller a key with so many watches, which are spread over the nodes.
func putAndWatch(size, watches int, options ...clientv3.OpOption) workload {
	return func(t *trial) func(operation) {
		tab := t.ownTable(shape{t.callers, size})
		wantsPrevious := clientv3.OpGet("", options...).IsPrevKV()
		all := make([]clientv3.WatchChan, t.callers*watches)
		t.times(len(all), 12, func(o operation) {
			all[o.number] = openWatch(t.ctx, t.clients[(o.number+1)%len(t.clients)], tab.keys[o.number/watches], options...)
		})
		previous := make([]string, t.callers)
		for caller := range previous {
			previous[caller] = tab.valueOf(caller)
		}
		return func(o operation) {
			value := tab.valueOf(o.number)
			revision := must(o.Put(t.ctx, tab.keys[o.caller], value)).Header.Revision
			for _, events := range all[o.caller*watches:][:watches] {
				event := t.nextEvent(events, revision)
				expect("the value is right", string(event.Kv.Value) == value, true)
				expect("prev_kv is there", string(event.PrevKv.GetValue()) == previous[o.caller], wantsPrevious)
			}
			previous[o.caller] = value
		}
	}
}

// watchPrefix has one watch on each node for all writers, as three kube-apiservers do.
func watchPrefix(t *trial) func(operation) {
	tab := newTable(t.prefix, shape{t.callers, 1000})
	seen := map[string]chan *mvccpb.KeyValue{}
	for _, key := range tab.keys {
		seen[key] = make(chan *mvccpb.KeyValue, len(t.clients))
	}
	for _, client := range t.clients {
		events := openWatch(t.ctx, client, t.prefix, clientv3.WithPrefix(), clientv3.WithPrevKV())
		go func() {
			for response := range events {
				for _, event := range response.Events {
					seen[string(event.Kv.Key)] <- event.Kv
				}
			}
			expect("the watch has lasted", t.ctx.Err(), context.Canceled)
		}()
	}
	return func(o operation) {
		key, value := tab.keys[o.caller], tab.valueOf(o.number)
		revision := must(o.Put(t.ctx, key, value)).Header.Revision
		for range t.clients {
			kv := <-seen[key]
			expect("the event is that of the put", kv.ModRevision == revision && string(kv.Value) == value, true)
		}
	}
}

func watchDeletes(t *trial) func(operation) {
	tab := newTable(t.prefix, shape{t.callers, small.size})
	all := make([]clientv3.WatchChan, t.callers)
	t.times(len(all), 1, func(o operation) {
		all[o.number] = openWatch(t.ctx, o.Client, tab.keys[o.number], clientv3.WithFilterPut())
	})
	return func(o operation) {
		must(o.Put(t.ctx, tab.keys[o.caller], tab.valueOf(o.number)))
		revision := must(o.Delete(t.ctx, tab.keys[o.caller])).Header.Revision
		expect("type", t.nextEvent(all[o.caller], revision).Type, mvccpb.DELETE)
	}
}

func watchFromThePast(s shape) workload {
	return func(t *trial) func(operation) {
		from := t.catchUp(t.ctx) + 1
		want := t.sortedRecords(t.ownTable(s), clientv3.SortByModRevision)
		return func(o operation) {
			ctx, cancel := context.WithCancel(t.ctx)
			defer cancel()
			events := o.Watch(ctx, t.prefix, clientv3.WithPrefix(), clientv3.WithRev(from))
			for count := 0; count < s.count; {
				for _, event := range must(nextResponse(ctx, events)).Events {
					expect("revision of an event", event.Kv.ModRevision, want[count].ModRevision)
					expect("bytes of its value", len(event.Kv.Value), s.size)
					count++
				}
			}
		}
	}
}

// requestProgress needs a single caller, because the answer goes to all watches of a client.
func requestProgress(t *trial) func(operation) {
	var all []clientv3.WatchChan
	for _, client := range t.clients {
		all = append(all, openWatch(t.ctx, client, t.prefix))
	}
	// etcd does not answer before the revision at which a watch starts.
	revision := must(t.clients[0].Put(t.ctx, t.prefix+"other", "")).Header.Revision
	t.catchUp(t.ctx)
	return func(o operation) {
		check(o.RequestProgress(t.ctx))
		got := must(nextResponse(t.ctx, all[o.node]))
		expect("progress", got.IsProgressNotify() && got.Header.Revision >= revision, true)
	}
}

// createInBulk does not wait for each watch, as clientv3 would.
func createInBulk(t *trial) func(operation) {
	return func(o operation) {
		ctx, cancel := context.WithCancel(t.ctx)
		defer cancel()
		stream := must(pb.NewWatchClient(o.ActiveConnection()).Watch(ctx))
		check(createWatches(stream, options{keys: 1000, watches: 1000}))
	}
}
