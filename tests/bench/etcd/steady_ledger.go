package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

const (
	serialBytes  = 8
	verifiedKeys = 200 // in one request
)

// A ledger has the acknowledged writes of each key. Each value begins with a serial number of its own.
type ledger struct {
	data    dataset
	lock    sync.Mutex
	entries []ledgerEntry
}

type ledgerEntry struct {
	overwrites int64
	revision   int64
	serial     int
}

func newLedger(o options) *ledger {
	return &ledger{data: newDataset(o.size - serialBytes), entries: make([]ledgerEntry, o.keys)}
}

func (l *ledger) request(number, serial int) *pb.PutRequest {
	value := append(binary.BigEndian.AppendUint64(nil, uint64(serial)), l.data.valueOf(number+serial)...)
	return &pb.PutRequest{Key: []byte(keyOf(number)), Value: value}
}

func (l *ledger) acknowledge(number, serial int, revision int64) {
	l.lock.Lock()
	defer l.lock.Unlock()
	entry := &l.entries[number]
	entry.overwrites++
	if revision > entry.revision {
		entry.revision, entry.serial = revision, serial
	}
}

func (l *ledger) entry(number int) ledgerEntry {
	l.lock.Lock()
	defer l.lock.Unlock()
	return l.entries[number]
}

// check allows a newer value, because a write without an answer may take effect. The version shows
// the loss of a write that was overwritten since.
func (l *ledger) check(number int, entry ledgerEntry, kv *mvccpb.KeyValue) error {
	if kv.ModRevision < entry.revision || kv.Version <= entry.overwrites {
		return fmt.Errorf("a write is lost: %s has revision %d and version %d, after %d and %d were acknowledged",
			kv.Key, kv.ModRevision, kv.Version, entry.revision, entry.overwrites+1)
	}
	if kv.ModRevision > entry.revision && len(kv.Value) >= serialBytes {
		entry.serial = int(binary.BigEndian.Uint32(kv.Value[serialBytes-4:]))
	}
	wanted := l.request(number, entry.serial)
	if !bytes.Equal(kv.Key, wanted.Key) || !bytes.Equal(kv.Value, wanted.Value) {
		return fmt.Errorf("%s has a wrong value at revision %d", wanted.Key, kv.ModRevision)
	}
	return nil
}

func (l *ledger) verify(ctx context.Context, client pb.KVClient) error {
	for first := 0; first < len(l.entries); first += verifiedKeys {
		end := min(first+verifiedKeys, len(l.entries))
		response, err := client.Range(ctx, &pb.RangeRequest{Key: []byte(keyOf(first)), RangeEnd: []byte(keyOf(end))})
		if err != nil {
			return err
		}
		if len(response.Kvs) != end-first {
			return fmt.Errorf("there are %d keys from %s to %s", len(response.Kvs), keyOf(first), keyOf(end))
		}
		for i, kv := range response.Kvs {
			if err := l.check(first+i, l.entry(first+i), kv); err != nil {
				return err
			}
		}
	}
	return nil
}
