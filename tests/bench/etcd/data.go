package main

import (
	"fmt"
	"math/rand/v2"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

const (
	prefix = "/bench/"
	// So many keys in a row have different values.
	distinctValues = 1 << 16
)

// A dataset has one incompressible value for each key, which is the same in every process.
type dataset struct {
	pool string
	size int
}

func newDataset(size int) dataset {
	pool := make([]byte, distinctValues+size)
	rand.NewChaCha8([32]byte{}).Read(pool)
	return dataset{string(pool), size}
}

// keyOf returns a key of 16 bytes. Keys sort as their numbers do.
func keyOf(number int) string {
	return fmt.Sprintf("%s%09d", prefix, number)
}

func (d dataset) valueOf(number int) string {
	return d.pool[number%distinctValues:][:d.size]
}

func (d dataset) check(number int, kv *mvccpb.KeyValue) error {
	if string(kv.Key) != keyOf(number) {
		return fmt.Errorf("got the key %q in place of %q", kv.Key, keyOf(number))
	}
	if string(kv.Value) != d.valueOf(number) {
		return fmt.Errorf("%q has a wrong value of %d bytes", kv.Key, len(kv.Value))
	}
	return nil
}
