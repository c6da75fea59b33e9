package main

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"syscall"
	"unsafe"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

const (
	prefix = "/bench/"
	// Values repeat only after so many bytes, which is beyond the window of any compressor in use.
	poolBytes = 64 << 20
	sizeMax   = 8 << 20
)

// A pool lies outside Go's heap, where it would change the pace of garbage collection.
func outsideHeap(fill func([]byte)) string {
	pool, err := syscall.Mmap(-1, 0, poolBytes+sizeMax, syscall.PROT_READ|syscall.PROT_WRITE,
		syscall.MAP_PRIVATE|syscall.MAP_ANON|syscall.MAP_POPULATE)
	if err != nil {
		panic(err)
	}
	fill(pool)
	return unsafe.String(&pool[0], len(pool))
}

var randomPool = sync.OnceValue(func() string {
	return outsideHeap(func(pool []byte) { rand.NewChaCha8([32]byte{}).Read(pool) })
})

// A dataset has one random value for each key, which is the same in every process. Values do not
// overlap, so that many of them together do not compress either.
type dataset struct {
	pool string
	size int
}

func newDataset(size int) dataset {
	return dataset{randomPool(), size}
}

// keyOf returns a key of 16 bytes. Keys sort as their numbers do.
func keyOf(number int) string {
	return fmt.Sprintf("%s%09d", prefix, number)
}

func (d dataset) valueOf(number int) string {
	return d.pool[number*d.size%poolBytes:][:d.size]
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
