package main

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// A listing checks that a list has every key of the dataset, in order.
type listing struct {
	data     dataset
	keys     int
	revision int64
	// The mod_revision of each key so far.
	revisions []int64
}

func (l *listing) add(kvs []*mvccpb.KeyValue) error {
	for _, kv := range kvs {
		if err := l.data.check(len(l.revisions), kv); err != nil {
			return err
		}
		l.revisions = append(l.revisions, kv.ModRevision)
	}
	return nil
}

func (l *listing) finish() error {
	if len(l.revisions) != l.keys {
		return fmt.Errorf("a list has %d of %d keys", len(l.revisions), l.keys)
	}
	return nil
}

// readPages continues at the revision of the first page, as kube-apiserver does.
func (l *listing) readPages(ctx context.Context, client *clientv3.Client, limit int64) error {
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
	for from := prefix; ; {
		page, err := client.Get(ctx, from, end, clientv3.WithLimit(limit), clientv3.WithRev(l.revision))
		if err != nil {
			return err
		}
		if left := l.keys - len(l.revisions); page.Count != int64(left) || len(page.Kvs) == 0 {
			return fmt.Errorf("a page has %d keys and the count %d, but %d keys are left",
				len(page.Kvs), page.Count, left)
		}
		if l.revision == 0 {
			l.revision = page.Header.GetRevision()
		}
		if err := l.add(page.Kvs); err != nil {
			return err
		}
		if !page.More {
			return l.finish()
		}
		from = keyOf(len(l.revisions)-1) + "\x00"
	}
}
