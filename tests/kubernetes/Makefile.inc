EXTRA_DIST += \
	tests/kubernetes/apiserver.sh \
	tests/kubernetes/build.sh \
	tests/kubernetes/cluster.sh \
	tests/kubernetes/coredns/main.go \
	tests/kubernetes/excused \
	tests/kubernetes/go.mod \
	tests/kubernetes/go.sum \
	tests/kubernetes/isolate.sh \
	tests/kubernetes/kube.py \
	tests/kubernetes/kube_client.py \
	tests/kubernetes/kube_deployment.py \
	tests/kubernetes/kube_images.py \
	tests/kubernetes/kube_manual.py \
	tests/kubernetes/kube_move.py \
	tests/kubernetes/kube_node.py \
	tests/kubernetes/kubeadm_node.py \
	tests/kubernetes/lib.sh \
	tests/kubernetes/migration.sh \
	tests/kubernetes/move_external_etcd.py \
	tests/kubernetes/move_stacked_etcd.py \
	tests/kubernetes/objects.yaml \
	tests/kubernetes/own_store.py \
	tests/kubernetes/run.sh \
	tests/kubernetes/server.sh \
	tests/kubernetes/storage.sh \
	tests/kubernetes/storage/fixture_test.go \
	tests/kubernetes/storage/storage_test.go \
	tests/kubernetes/workload/main.go \
	tests/kubernetes/writer/main.go
EXTRA_DIST += \
	tests/kubernetes/chart.py \
	tests/kubernetes/chart_commands.sh \
	tests/kubernetes/chart_manual.py \
	tests/kubernetes/chart_release.py \
	tests/kubernetes/chart_render.py \
	tests/kubernetes/manifest-0.4.yaml \
	tests/kubernetes/pod_api.py
dist_check_SCRIPTS += tests/kubernetes/pod_run.py tests/kubernetes/pod_secrets.py
