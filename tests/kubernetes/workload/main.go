// Command workload keeps a kube-apiserver busy until SIGTERM, and checks its answers.
//
// Each worker takes one ConfigMap after another through its life, and a watch follows them all.
// Nothing is repeated here, so a failed request is one that client-go's own retry has not saved.
// The command prints "round" after each complete life, and at the end one line of JSON with counts.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
)

const (
	workers  = 8
	lastName = "last"
	patience = 2 * time.Minute
)

type counts struct {
	Requests     int `json:"requests"`
	Failed       int `json:"failed"`
	Wrong        int `json:"wrong"`
	Events       int `json:"events"`
	MissedEvents int `json:"missed_events"`
	EndedWatches int `json:"ended_watches"`
}

// A change is an acknowledged write or an event. The answer to a deletion has no version.
type change struct {
	kind    watch.EventType
	name    string
	version string
}

type workload struct {
	maps typedcorev1.ConfigMapInterface

	mutex        sync.Mutex
	counts       counts
	acknowledged []change
	seen         map[change]bool
}

// succeeded counts a request.
func (w *workload) succeeded(verb, name string, err error) bool {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	w.counts.Requests++
	if err != nil {
		w.counts.Failed++
		log.Printf("failed: %s %s: %v", verb, name, err)
	}
	return err == nil
}

func (w *workload) expect(condition bool, format string, arguments ...any) {
	if condition {
		return
	}
	w.mutex.Lock()
	defer w.mutex.Unlock()
	w.counts.Wrong++
	log.Printf("wrong: "+format, arguments...)
}

func (w *workload) acknowledge(kind watch.EventType, name, version string) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	w.acknowledged = append(w.acknowledged, change{kind, name, version})
}

func (w *workload) create(ctx context.Context, name string) (*corev1.ConfigMap, bool) {
	object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}
	created, err := w.maps.Create(ctx, object, metav1.CreateOptions{})
	if !w.succeeded("create", name, err) {
		return nil, false
	}
	w.acknowledge(watch.Added, name, created.ResourceVersion)
	return created, true
}

// update changes an object, and then tries the same with the version that has become stale.
func (w *workload) update(ctx context.Context, object *corev1.ConfigMap) (string, bool) {
	object.Data = map[string]string{"state": "updated"}
	updated, err := w.maps.Update(ctx, object, metav1.UpdateOptions{})
	if !w.succeeded("update", object.Name, err) {
		return "", false
	}
	w.acknowledge(watch.Modified, object.Name, updated.ResourceVersion)

	object.Data["state"] = "stale"
	_, err = w.maps.Update(ctx, object, metav1.UpdateOptions{})
	w.expect(err != nil, "a stale update of %s has succeeded", object.Name)
	if apierrors.IsConflict(err) {
		err = nil
	}
	return updated.ResourceVersion, w.succeeded("stale update", object.Name, err)
}

// read gets the object from the store, and lists it from the cache, which needs a progress notice.
func (w *workload) read(ctx context.Context, name, version string) bool {
	got, err := w.maps.Get(ctx, name, metav1.GetOptions{})
	w.expect(!apierrors.IsNotFound(err), "%s is lost", name)
	if !w.succeeded("get", name, err) {
		return false
	}
	w.expect(got.ResourceVersion == version, "get %s: version %s, not %s",
		name, got.ResourceVersion, version)

	list, err := w.maps.List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + name})
	if !w.succeeded("list", name, err) {
		return false
	}
	w.expect(len(list.Items) == 1 && list.Items[0].ResourceVersion == version,
		"list %s: not version %s, but %v", name, version, list.Items)
	return true
}

// round gives up at the first failed request, because the object's state is then unknown.
func (w *workload) round(name string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	object, ok := w.create(ctx, name)
	if !ok {
		return false
	}
	version, ok := w.update(ctx, object)
	if !ok || !w.read(ctx, name, version) {
		return false
	}
	if !w.succeeded("delete", name, w.maps.Delete(ctx, name, metav1.DeleteOptions{})) {
		return false
	}
	w.acknowledge(watch.Deleted, name, "")
	return true
}

// follow records events up to that of the last object. It resumes a watch that ends.
func (w *workload) follow(version string) {
	for {
		watcher, err := w.maps.Watch(context.Background(), metav1.ListOptions{ResourceVersion: version})
		if err != nil {
			log.Fatalf("watch from %s: %v", version, err)
		}
		for event := range watcher.ResultChan() {
			object, ok := event.Object.(*corev1.ConfigMap)
			if !ok {
				log.Fatalf("watch from %s: %v", version, event.Object)
			}
			w.expect(revision(object.ResourceVersion) > revision(version),
				"event %s follows %s", object.ResourceVersion, version)
			version = object.ResourceVersion
			w.see(change{event.Type, object.Name, version})
			if object.Name == lastName {
				return
			}
		}
		w.mutex.Lock()
		w.counts.EndedWatches++
		w.mutex.Unlock()
	}
}

func (w *workload) see(event change) {
	if event.kind == watch.Deleted {
		event.version = ""
	}
	w.mutex.Lock()
	defer w.mutex.Unlock()
	w.counts.Events++
	w.seen[event] = true
}

func revision(version string) uint64 {
	number, err := strconv.ParseUint(version, 10, 64)
	if err != nil {
		log.Fatalf("resourceVersion: %v", err)
	}
	return number
}

func (w *workload) work(stop context.Context) {
	var group sync.WaitGroup
	for worker := range workers {
		group.Go(func() {
			for n := 0; stop.Err() == nil; n++ {
				if w.round(fmt.Sprintf("w%d-%d", worker, n)) {
					fmt.Println("round")
				}
			}
		})
	}
	group.Wait()
}

func (w *workload) run(stop context.Context) {
	list, err := w.maps.List(context.Background(), metav1.ListOptions{})
	if err != nil {
		log.Fatalf("first list: %v", err)
	}
	followed := make(chan struct{})
	go func() {
		w.follow(list.ResourceVersion)
		close(followed)
	}()
	w.work(stop)
	w.create(context.Background(), lastName)
	select {
	case <-followed:
	case <-time.After(patience):
		log.Fatal("the watch has not delivered the last object")
	}
	for _, write := range w.acknowledged {
		if !w.seen[write] {
			w.counts.MissedEvents++
			log.Printf("missed: %v", write)
		}
	}
}

func main() {
	kubeconfig := flag.String("kubeconfig", "", "the file that names the kube-apiserver")
	namespace := flag.String("namespace", "", "an empty namespace")
	flag.Parse()
	if *kubeconfig == "" || *namespace == "" {
		log.Fatal("usage: workload -kubeconfig FILE -namespace NAME")
	}
	config, err := clientcmd.BuildConfigFromFlags("", *kubeconfig)
	if err != nil {
		log.Fatal(err)
	}
	// Without the client's rate limit, requests are in flight whenever a node stops.
	config.QPS = -1
	client, err := typedcorev1.NewForConfig(config)
	if err != nil {
		log.Fatal(err)
	}
	stop, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	w := &workload{maps: client.ConfigMaps(*namespace), seen: map[change]bool{}}
	w.run(stop)
	if err := json.NewEncoder(os.Stdout).Encode(w.counts); err != nil {
		log.Fatal(err)
	}
}
