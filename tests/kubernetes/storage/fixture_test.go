package storage

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apiserver/pkg/apis/example"
	examplev1 "k8s.io/apiserver/pkg/apis/example/v1"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	suite "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/apiserver/pkg/storage/value"
	"k8s.io/utils/clock"
)

var serverCommand = flag.String("server", "",
	"a program that starts an empty cluster, prints its endpoints, and stops it at the end of stdin")

const (
	// The suite's own transformers expect this prefix on stored values.
	valuePrefix = "test!"
	keyPrefix   = "/pods/"
	patience    = 2 * time.Minute
)

var (
	pods        = schema.GroupResource{Resource: "pods"}
	errInjected = errors.New("injected fault")
)

// A fixture is Kubernetes' etcd3 store on a cluster of its own, with the hooks that the suite needs.
type fixture struct {
	storage.Interface
	t           *testing.T
	ctx         context.Context
	client      *kubernetes.Client
	reads       *suite.KVRecorder
	lists       *suite.KubernetesRecorder
	watches     *suite.WatchRecorder
	reverseKey  storage.ReverseKeyFunc
	codec       *faultyCodec
	prefixer    *suite.PrefixTransformer
	transformer *swappableTransformer
	compactor   etcd3.Compactor
	compactions int64 // the version of compact_rev_key
}

// Tests begin at the first revision and compact the history, so they cannot share a cluster.
func startCluster(t *testing.T) []string {
	require.NotEmpty(t, *serverCommand, "the flag -server is missing")
	server := exec.Command(*serverCommand)
	server.Stderr = os.Stderr
	stdin, err := server.StdinPipe()
	require.NoError(t, err)
	stdout, err := server.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, server.Start())
	t.Cleanup(func() {
		require.NoError(t, stdin.Close())
		require.NoError(t, server.Wait(), "the cluster did not stop cleanly")
	})
	line, err := bufio.NewReader(stdout).ReadString('\n')
	require.NoError(t, err, "the cluster did not start")
	return strings.Fields(line)
}

func newFixture(t *testing.T) *fixture {
	client, err := kubernetes.New(clientv3.Config{Endpoints: startCluster(t), DialTimeout: patience})
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })

	f := &fixture{t: t, ctx: t.Context(), client: client, codec: newCodec(t)}
	f.lists = suite.NewKubernetesRecorder(client.Kubernetes)
	f.reads = suite.NewKVRecorder(client.KV, f.lists)
	f.watches = suite.NewWatchRecorder(client.Watcher)
	client.Kubernetes, client.KV, client.Watcher = f.lists, f.reads, f.watches
	f.reverseKey = suite.PodReverseKeyFunc(keyPrefix, true)
	f.prefixer = suite.NewPrefixTransformer([]byte(valuePrefix), false)
	f.transformer = &swappableTransformer{}
	f.transformer.swap(f.prefixer)

	// A lease that is shared for the default minute would outlast the suite's time-outs.
	leases := etcd3.NewDefaultLeaseManagerConfig()
	leases.ReuseDurationSeconds = 1
	versioner := storage.APIObjectVersioner{}
	store, err := etcd3.New(client, compactorOf{f}, f.codec,
		func() runtime.Object { return &example.Pod{} },
		func() runtime.Object { return &example.PodList{} },
		func(key string) (string, string, error) { return f.reverseKey(key) },
		"", keyPrefix, pods, f.transformer, leases,
		etcd3.NewDefaultDecoder(f.codec, versioner), versioner)
	require.NoError(t, err)
	t.Cleanup(store.Close)
	f.Interface = store
	return f
}

// compactorOf lets a test start the compactor late or never, because its reads would be counted.
type compactorOf struct{ f *fixture }

func (c compactorOf) CompactRevision() int64 {
	if c.f.compactor == nil {
		return 0
	}
	return c.f.compactor.CompactRevision()
}

func (f *fixture) startCompactor() {
	compactor := etcd3.NewCompactor(f.client.Client, 0, clock.RealClock{}, nil)
	f.t.Cleanup(compactor.Stop)
	f.compactor = compactor
}

func parseRevision(t *testing.T, resourceVersion string) int64 {
	revision, err := strconv.ParseInt(resourceVersion, 10, 64)
	require.NoError(t, err)
	return revision
}

// compact does what kube-apiserver does: it writes compact_rev_key, and then compacts.
func (f *fixture) compact(ctx context.Context, t *testing.T, resourceVersion string) {
	revision := parseRevision(t, resourceVersion)
	_, _, compacted, err := etcd3.Compact(ctx, f.client.Client, f.compactions, revision)
	require.NoError(t, err)
	f.compactions++
	require.Equal(t, revision, compacted)
	if f.compactor != nil {
		require.Eventually(t, func() bool { return f.compactor.CompactRevision() == revision },
			patience, 20*time.Millisecond, "the compactor's watch misses the compaction")
	}
}

// compactAll compacts past the last change, so that no watch can begin with it.
func (f *fixture) compactAll(ctx context.Context, t *testing.T, _ string) {
	f.compact(ctx, t, strconv.FormatInt(f.increaseRevision(ctx, t), 10))
}

func (f *fixture) increaseRevision(ctx context.Context, t *testing.T) int64 {
	answer, err := f.client.KV.Put(ctx, "unrelated", "")
	require.NoError(t, err)
	return answer.Header.Revision
}

// checkStored checks that a key holds a pod without the fields that the store derives.
func (f *fixture) checkStored(ctx context.Context, t *testing.T, key string) {
	answer, err := f.client.KV.Get(ctx, key)
	require.NoError(t, err)
	require.Len(t, answer.Kvs, 1)
	encoded, found := strings.CutPrefix(string(answer.Kvs[0].Value), valuePrefix)
	require.True(t, found, "the value lacks the transformer's prefix")
	var pod example.Pod
	require.NoError(t, runtime.DecodeInto(f.codec, []byte(encoded), &pod))
	require.Empty(t, pod.ResourceVersion)
	require.Empty(t, pod.SelfLink)
}

// checkCalls checks what a list has cost. The store doubles the limit until its page is full.
func (f *fixture) checkCalls(t *testing.T, pageSize, objects uint64) {
	require.Equal(t, objects, f.prefixer.GetReadsAndReset(), "objects decoded")
	calls := uint64(1)
	for read := uint64(1); pageSize != 0 && read < objects; calls++ {
		read += pageSize << calls
	}
	require.Equal(t, calls, f.reads.GetReadsAndReset()+f.reads.GetStreamReadsAndReset(), "calls")
}

func (f *fixture) listKeys(ctx context.Context) ([]string, error) {
	answer, err := f.client.KV.Get(ctx, keyPrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return nil, err
	}
	var keys []string
	for _, record := range answer.Kvs {
		keys = append(keys, string(record.Key))
	}
	return keys, nil
}

// UpdateTransformer implements suite.InterfaceWithTransformerOverride.
func (f *fixture) UpdateTransformer(modify suite.TransformerModifier) func() {
	f.transformer.swap(modify(f.prefixer))
	return func() { f.transformer.swap(f.prefixer) }
}

// UnderlyingStorage implements suite.InterfaceWithPrefixTransformer.
func (f *fixture) UnderlyingStorage() storage.Interface {
	return f.Interface
}

// UpdatePrefixTransformer implements suite.InterfaceWithPrefixTransformer.
func (f *fixture) UpdatePrefixTransformer(modify suite.PrefixTransformerModifier) func() {
	return f.UpdateTransformer(func(value.Transformer) value.Transformer {
		return modify(suite.NewPrefixTransformer([]byte(valuePrefix), false))
	})
}

func (f *fixture) failTransformer(fail bool) {
	if fail {
		f.transformer.swap(brokenTransformer{f.prefixer})
	} else {
		f.transformer.swap(f.prefixer)
	}
}

// The store's error for a corrupt object is private, so a transformer has to produce one.
func (f *fixture) corruptObjectError() error {
	wrapped := etcd3.WithCorruptObjErrorHandlingTransformer(brokenTransformer{})
	_, _, err := wrapped.TransformFromStorage(f.ctx, nil, nil)
	return err
}

// A swappableTransformer can be changed under a store, whose own field is private.
type swappableTransformer struct {
	current atomic.Pointer[value.Transformer]
}

func (s *swappableTransformer) swap(next value.Transformer) {
	s.current.Store(&next)
}

func (s *swappableTransformer) TransformFromStorage(
	ctx context.Context, data []byte, dataCtx value.Context,
) ([]byte, bool, error) {
	return (*s.current.Load()).TransformFromStorage(ctx, data, dataCtx)
}

func (s *swappableTransformer) TransformToStorage(
	ctx context.Context, data []byte, dataCtx value.Context,
) ([]byte, error) {
	return (*s.current.Load()).TransformToStorage(ctx, data, dataCtx)
}

type brokenTransformer struct{ value.Transformer }

func (brokenTransformer) TransformFromStorage(
	context.Context, []byte, value.Context,
) ([]byte, bool, error) {
	return nil, false, errInjected
}

type faultyCodec struct {
	runtime.Codec
	broken atomic.Bool
}

func newCodec(t *testing.T) *faultyCodec {
	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, metav1.SchemeGroupVersion)
	require.NoError(t, example.AddToScheme(scheme))
	require.NoError(t, examplev1.AddToScheme(scheme))
	codec := serializer.NewCodecFactory(scheme).LegacyCodec(examplev1.SchemeGroupVersion)
	return &faultyCodec{Codec: codec}
}

func (c *faultyCodec) Decode(
	data []byte, defaults *schema.GroupVersionKind, into runtime.Object,
) (runtime.Object, *schema.GroupVersionKind, error) {
	if c.broken.Load() {
		return nil, nil, errInjected
	}
	return c.Codec.Decode(data, defaults, into)
}
