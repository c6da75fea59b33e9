EXTRA_DIST += \
	tests/kubernetes/apiserver.sh \
	tests/kubernetes/excused \
	tests/kubernetes/go.mod \
	tests/kubernetes/go.sum \
	tests/kubernetes/lib.sh \
	tests/kubernetes/migration.sh \
	tests/kubernetes/objects.yaml \
	tests/kubernetes/run.sh \
	tests/kubernetes/server.sh \
	tests/kubernetes/storage.sh \
	tests/kubernetes/storage/fixture_test.go \
	tests/kubernetes/storage/storage_test.go \
	tests/kubernetes/workload/main.go
