package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const podPrefix = prefix + "pods/"

// The kinds are in the order of their keys. A value has 3.9 kB on average.
var objectKinds = []struct {
	prefix                     string
	percent, smallest, largest int
}{
	{prefix + "configmaps/", 25, 1000, 5000},
	{prefix + "leases/", 33, 100, 1000},
	{prefix + "nodes/", 2, 10000, 27000},
	{podPrefix, 40, 3000, 10000},
}

type storedObject struct {
	key     string
	size    int
	writing sync.Mutex // Puts of one key must not overlap, or its last value would be unknown.
	version int64
}

// An objectStore knows what a cluster must hold, since a value follows from its key and version.
type objectStore struct {
	pool    string
	objects []storedObject // in the order of their keys
}

func newObjectStore(keys int) *objectStore {
	s := &objectStore{pool: documentPool(sizeMax, 4)}
	r := rand.New(rand.NewPCG(3, 4))
	percent := 0
	for _, kind := range objectKinds {
		percent += kind.percent
		for i := len(s.objects); i < keys*percent/100; i++ {
			s.objects = append(s.objects, storedObject{
				key: fmt.Sprintf("%steam-%07d/%02d-%s-%08x", kind.prefix, i/100, i%100,
					words[r.IntN(len(words))], r.Uint32()),
				size: kind.smallest + r.IntN(kind.largest-kind.smallest),
			})
		}
	}
	return s
}

// value returns two parts, which spares a check the copy. The first makes each value unique.
func (s *objectStore) value(number int, version int64) (head, rest string) {
	head = fmt.Sprintf("%d.%d ", number, version)
	offset := rand.NewPCG(uint64(number), uint64(version)).Uint64() % poolBytes
	return head, s.pool[offset:][:s.objects[number].size-len(head)]
}

func (s *objectStore) put(ctx context.Context, client *clientv3.Client, number int) {
	o := &s.objects[number]
	o.writing.Lock()
	defer o.writing.Unlock()
	o.version++
	head, rest := s.value(number, o.version)
	must(client.Put(ctx, o.key, head+rest))
}

func (s *objectStore) latestVersion(number int) int64 {
	return s.objects[number].version
}

func (s *objectStore) verify(number int, version int64, kv *mvccpb.KeyValue) {
	o := &s.objects[number]
	head, rest := s.value(number, version)
	if string(kv.Key) != o.key || kv.Version != version || len(kv.Value) != o.size ||
		string(kv.Value[:len(head)]) != head || string(kv.Value[len(head):]) != rest {
		log.Fatalf("version %d of %q is wrong: got version %d of %q with %d bytes, %.40q",
			version, o.key, kv.Version, kv.Key, len(kv.Value), kv.Value)
	}
}

// list checks all keys. It continues at the revision of the first page, as kube-apiserver does.
func (s *objectStore) list(ctx context.Context, client *clientv3.Client, revision int64, versionOf func(int) int64) {
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
	for from, done := prefix, 0; done < len(s.objects); from = s.objects[done-1].key + "\x00" {
		page := must(client.Get(ctx, from, end, clientv3.WithLimit(pageKeys), clientv3.WithRev(revision)))
		left := len(s.objects) - done
		expect("the count", int(page.Count), left)
		expect("keys in a page", len(page.Kvs), min(left, pageKeys))
		expect("more keys follow", page.More, left > pageKeys)
		for _, kv := range page.Kvs {
			s.verify(done, versionOf(done), kv)
			done++
		}
		if revision == 0 {
			revision = page.Header.Revision
		}
	}
}

// verifyAll gives each page a range of its own. For each page of a list, etcd counts all the keys
// that follow, so its time grows with the square of the store.
func (s *objectStore) verifyAll(ctx context.Context, client *clientv3.Client) {
	for from, first := prefix, 0; first < len(s.objects); first += pageKeys {
		end := clientv3.GetPrefixRangeEnd(prefix)
		if next := first + pageKeys; next < len(s.objects) {
			end = s.objects[next].key
		}
		kvs := must(client.Get(ctx, from, clientv3.WithRange(end))).Kvs
		expect("keys in a page", len(kvs), min(len(s.objects)-first, pageKeys))
		for i, kv := range kvs {
			s.verify(first+i, s.latestVersion(first+i), kv)
		}
		from = end
	}
}
