"""etcd's API on one node, where a comparison with etcd cannot show what it must do."""
# needs: module:grpc module:etcd3 module:hpack
# stages: full:gcc asan tsan
import check_gateway
import check_keys
import check_watches
from grpc_cluster import GrpcCluster
from nodes import Tap, tests_of

PLAIN = ("[http]\nallowed_origins = https://console.example\nallowed_hosts = kv.example, n1\n"
         "[etcd]\nprogress_interval = 250ms")
# The node takes snapshots often, so that it starts with little history.
SHORT_HISTORY = ("[history]\nmax_size = 512KiB\ndisk_size = 0\n[snapshot]\nlog_size = 4KiB\nkeep_size = 0\n"
                 "[threads]\nworkers = 2")

tap = Tap()
with GrpcCluster(tap, 1, "memory", PLAIN) as cluster:
    cluster.run(tests_of(vars(check_keys)))
    cluster.run(tests_of(vars(check_watches), "plain"))
    cluster.run(tests_of(vars(check_gateway)))
with GrpcCluster(tap, 1, "memory", SHORT_HISTORY) as cluster:
    cluster.run(tests_of(vars(check_watches), "window"))
    cluster.run(tests_of(vars(check_watches), "stop"))
    cluster.nodes[0].kill()
    cluster.start()
    cluster.run(tests_of(vars(check_watches), "restarted"))
tap.finish()
