// Changes authentication under clients that watch, write, hold locks and wait for them.
// It panics if one of them ends. The arguments are the endpoints of an empty cluster.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"go.uber.org/zap"
)

const (
	patience = 2 * time.Minute
	writers  = 4
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func receive[T any](what string, from <-chan T) T {
	select {
	case value, isOpen := <-from:
		if !isOpen {
			log.Panicf("%s has ended", what)
		}
		return value
	case <-time.After(patience):
		panic("waited in vain for " + what)
	}
}

func connect(user string) *clientv3.Client {
	return must(clientv3.New(clientv3.Config{
		Endpoints: os.Args[1:], Username: user, Password: "secret", DialTimeout: patience, Logger: zap.NewNop(),
	}))
}

func inBackground(work func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- work() }()
	return result
}

// A write that meets the change must not fail, because a lock or a campaign would fail with it.
func write(app *clientv3.Client, stop <-chan struct{}) error {
	for {
		if _, err := app.Txn(ctx).Then(clientv3.OpPut("app/busy", "")).Commit(); err != nil {
			return fmt.Errorf("a write: %w", err)
		}
		select {
		case <-stop:
			return nil
		case <-time.After(time.Millisecond):
		}
	}
}

func awaitKeys(app *clientv3.Client, prefix string, count int64) {
	for end := time.Now().Add(patience); must(app.Get(ctx, prefix, clientv3.WithPrefix())).Count != count; {
		if time.Now().After(end) {
			log.Panicf("waited in vain for %d keys in %s", count, prefix)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func awaitRenewal(renewals <-chan *clientv3.LeaseKeepAliveResponse) {
	for len(renewals) > 0 {
		<-renewals
	}
	receive("the keep-alive", renewals)
}

func survive(name string, change func()) {
	app, prefix := connect("app"), "app/"+name+"/"
	defer app.Close()
	first, second := must(concurrency.NewSession(app)), must(concurrency.NewSession(app))
	renewals := must(app.KeepAlive(ctx, must(app.Grant(ctx, 9)).ID))
	watch := app.Watch(ctx, prefix+"key", clientv3.WithCreatedNotify())
	receive("the watch", watch)

	mutex, election := concurrency.NewMutex(first, prefix+"q/mutex"), concurrency.NewElection(first, prefix+"q/vote")
	locks, lockName := v3lockpb.NewLockClient(app.ActiveConnection()), []byte(prefix+"q/lock")
	check(mutex.Lock(ctx))
	check(election.Campaign(ctx, "first"))
	held := must(locks.Lock(ctx, &v3lockpb.LockRequest{Name: lockName, Lease: int64(first.Lease())}))
	leaders := election.Observe(ctx)
	receive("the observer", leaders)
	stop := make(chan struct{})
	results := []<-chan error{
		inBackground(func() error { return concurrency.NewMutex(second, prefix+"q/mutex").Lock(ctx) }),
		inBackground(func() error { return concurrency.NewElection(second, prefix+"q/vote").Campaign(ctx, "second") }),
		inBackground(func() error {
			_, err := locks.Lock(ctx, &v3lockpb.LockRequest{Name: lockName, Lease: int64(second.Lease())})
			return err
		}),
	}
	awaitKeys(app, prefix+"q/", 6)
	// A key is written before its owner watches, and etcd too refuses a new watch on an old stream.
	awaitRenewal(renewals)
	for range writers {
		results = append(results, inBackground(func() error { return write(app, stop) }))
	}

	change()

	close(stop)
	awaitRenewal(renewals)
	must(app.Put(ctx, prefix+"key", "after"))
	if response := receive("the watch", watch); len(response.Events) != 1 {
		log.Panicf("the watch got %v", response.Err())
	}
	awaitKeys(app, prefix+"q/", 6)
	check(mutex.Unlock(ctx))
	check(election.Resign(ctx))
	must(locks.Unlock(ctx, &v3lockpb.UnlockRequest{Key: held.Key}))
	for _, result := range results {
		check(receive("a waiter or writer", result))
	}
	// A watch that is resumed may repeat the first leader.
	for string(receive("the observer", leaders).Kvs[0].Value) != "second" {
	}
	must(app.KeepAliveOnce(ctx, second.Lease()))
	fmt.Println("survived", name)
}

func main() {
	root := connect("root")
	grant := func(prefix string) {
		readWrite := clientv3.PermissionType(clientv3.PermReadWrite)
		must(root.RoleGrantPermission(ctx, "app", prefix, clientv3.GetPrefixRangeEnd(prefix), readWrite))
	}
	for _, name := range []string{"root", "app"} {
		must(root.UserAdd(ctx, name, "secret"))
		must(root.RoleAdd(ctx, name))
		must(root.UserGrantRole(ctx, name, name))
	}
	grant("app/")
	survive("enable", func() { must(root.AuthEnable(ctx)) })
	survive("role", func() {
		grant("ap")
		must(root.RoleRevokePermission(ctx, "app", "app/", "app0"))
	})
	// The password stays, and all logins end.
	survive("password", func() { must(root.UserChangePassword(ctx, "app", "secret")) })
	survive("disable", func() { must(root.AuthDisable(ctx)) })
}
