package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"
)

const user, password = "bench", "a password for the benchmark"

// A cluster has one client, and so one connection, for each node.
type cluster struct {
	endpoints []string
	config    clientv3.Config
	clients   []*clientv3.Client
	pids      []int
	shared    map[shape]*table

	// These are for the group applications.
	restAddress, token string
	created            int // tokens or users
}

func newCluster(endpoints []string, pids, caFile, token string) *cluster {
	c := &cluster{endpoints: endpoints, config: clientv3.Config{Logger: zap.NewNop(), Token: token},
		shared: map[shape]*table{}, token: token}
	for pid := range strings.FieldsSeq(strings.ReplaceAll(pids, ",", " ")) {
		c.pids = append(c.pids, must(strconv.Atoi(pid)))
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if caFile != "" {
		c.config.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		expect("the CA is valid", c.config.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile(caFile))), true)
		c.enableAuthentication(ctx)
	}
	for node := range endpoints {
		c.clients = append(c.clients, c.dial(node))
	}
	c.catchUp(ctx)
	return c
}

func (c *cluster) dial(node int) *clientv3.Client {
	config := c.config
	config.Endpoints = c.endpoints[node : node+1]
	return must(clientv3.New(config))
}

func (c *cluster) enableAuthentication(ctx context.Context) {
	admin := c.dial(0)
	defer admin.Close()
	for _, name := range []string{"root", user} {
		must(admin.RoleAdd(ctx, name))
		must(admin.UserAdd(ctx, name, password))
		must(admin.UserGrantRole(ctx, name, name))
	}
	must(admin.RoleGrantPermission(ctx, user, prefix, clientv3.GetPrefixRangeEnd(prefix),
		clientv3.PermissionType(clientv3.PermReadWrite)))
	must(admin.AuthEnable(ctx))
	c.config.Username, c.config.Password = user, password
}

// catchUp returns the revision once every node has applied all writes so far.
func (c *cluster) catchUp(ctx context.Context) (revision int64) {
	for _, client := range c.clients {
		revision = must(client.Get(ctx, prefix)).Header.Revision
	}
	return revision
}

// settle waits up to half a second for idle servers, so that a row does not pay for earlier work.
func (c *cluster) settle() {
	c.awaitIdle(500 * time.Millisecond)
}

func (c *cluster) awaitIdle(limit time.Duration) {
	const pause = 20 * time.Millisecond
	for range limit / pause {
		before := cpuTime(c.pids...)
		time.Sleep(pause)
		if cpuTime(c.pids...)-before < pause/5 {
			return
		}
	}
}

// cpuTime reads the clocks of clock_getcpuclockid(3), because /proc counts in steps of 10 ms.
func cpuTime(pids ...int) (sum time.Duration) {
	for _, pid := range pids {
		var now unix.Timespec
		check(unix.ClockGettime(int32(^pid<<3|2), &now))
		sum += time.Duration(now.Nano())
	}
	return sum
}
