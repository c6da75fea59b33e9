// Package storage runs the tests that k8s.io/apiserver/pkg/storage/testing exports, through
// Kubernetes' etcd3 store. ../storage.sh starts it, and ../excused names what cannot pass.
package storage

import (
	"context"
	"fmt"
	"reflect"
	goruntime "runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apiserver/pkg/features"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	etcdfeature "k8s.io/apiserver/pkg/storage/feature"
	suite "k8s.io/apiserver/pkg/storage/testing"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-base/featuregate"
	gatetesting "k8s.io/component-base/featuregate/testing"
)

type storeTest func(context.Context, *testing.T, storage.Interface)

func nameOf(function any) string {
	name := goruntime.FuncForPC(reflect.ValueOf(function).Pointer()).Name()
	return name[strings.LastIndex(name, ".")+1:]
}

// run gives a test the name of the suite's function, and an empty cluster.
func run(t *testing.T, function any, test func(*testing.T, *fixture)) {
	t.Run(nameOf(function), func(t *testing.T) { test(t, newFixture(t)) })
}

func runEach(t *testing.T, tests ...storeTest) {
	for _, test := range tests {
		run(t, test, func(t *testing.T, f *fixture) { test(f.ctx, t, f) })
	}
}

func setGate(t *testing.T, gate featuregate.Feature, on bool) {
	gatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, gate, on)
}

func TestStore(t *testing.T) {
	runEach(t,
		suite.RunTestCreateWithTTL,
		suite.RunTestCreateWithKeyExist,
		suite.RunTestUnconditionalDelete,
		suite.RunTestConditionalDelete,
		suite.RunTestDeleteWithSuggestion,
		suite.RunTestDeleteWithSuggestionAndConflict,
		suite.RunTestDeleteWithConflict,
		suite.RunTestDeleteWithSuggestionOfDeletedObject,
		suite.RunTestValidateDeletionWithSuggestion,
		suite.RunTestValidateDeletionWithOnlySuggestionValid,
		suite.RunTestPreconditionalDeleteWithSuggestion,
		suite.RunTestPreconditionalDeleteWithOnlySuggestionPass,
		suite.RunTestGuaranteedUpdateWithTTL,
		suite.RunTestGuaranteedUpdateWithConflict,
		suite.RunTestGuaranteedUpdateWithSuggestionAndConflict,
		suite.RunTestGetListRecursivePrefix,
		suite.RunTestListPaging,
		suite.RunTestNamespaceScopedList,
		suite.RunTestKeySchema,
		suite.RunTestWatch,
		suite.RunTestDeleteTriggerWatch,
		suite.RunTestWatchFromNonZero,
		suite.RunTestDelayedWatchDelivery,
		suite.RunTestWatchContextCancel,
		suite.RunTestWatcherTimeout,
		suite.RunTestWatchInitializationSignal,
		suite.RunTestClusterScopedWatch,
		suite.RunTestNamespaceScopedWatch,
		suite.RunSendInitialEventsBackwardCompatibility,
	)
	run(t, suite.RunTestCreate, func(t *testing.T, f *fixture) {
		suite.RunTestCreate(f.ctx, t, f, f.checkStored)
	})
	run(t, suite.RunTestGet, func(t *testing.T, f *fixture) {
		suite.RunTestGet(f.ctx, t, f, f.increaseRevision)
	})
	run(t, suite.RunTestDeleteOnce, func(t *testing.T, f *fixture) {
		suite.RunTestDeleteOnce(f.ctx, t, f, "", f.codec)
	})
	run(t, suite.RunTestUpdateOnce, func(t *testing.T, f *fixture) {
		suite.RunTestUpdateOnce(f.ctx, t, f, "", f.codec)
	})
	run(t, suite.RunTestOptimisticConcurrency, func(t *testing.T, f *fixture) {
		suite.RunTestOptimisticConcurrency(f.ctx, t, f, false, f.lists)
	})
	run(t, suite.RunTestGuaranteedUpdate, func(t *testing.T, f *fixture) {
		suite.RunTestGuaranteedUpdate(f.ctx, t, f, f.checkStored)
	})
	run(t, suite.RunTestGetListNonRecursive, func(t *testing.T, f *fixture) {
		suite.RunTestGetListNonRecursive(f.ctx, t, f.increaseRevision, f)
	})
	run(t, suite.RunOptionalTestProgressNotify, func(t *testing.T, f *fixture) {
		suite.RunOptionalTestProgressNotify(f.ctx, t, f, f.increaseRevision)
	})
	run(t, suite.RunTestWatchDispatchBookmarkEvents, func(t *testing.T, f *fixture) {
		suite.RunTestWatchDispatchBookmarkEvents(f.ctx, t, f, false)
	})
	run(t, suite.RunTestWatchMultiKeyTransaction, func(t *testing.T, f *fixture) {
		suite.RunTestWatchMultiKeyTransaction(f.ctx, t, f, f.client.Client)
	})
}

func TestWatchedDeletes(t *testing.T) {
	for _, withoutPrevKV := range []bool{false, true} {
		t.Run(fmt.Sprint("withoutPrevKV=", withoutPrevKV), func(t *testing.T) {
			run(t, suite.RunTestWatchDeleteEventObjectHaveLatestRV, func(t *testing.T, f *fixture) {
				suite.RunTestWatchDeleteEventObjectHaveLatestRV(f.ctx, t, f, true, withoutPrevKV, f.watches)
			})
		})
	}
	run(t, suite.RunTestWatchWithoutPrevKVReverseError, func(t *testing.T, f *fixture) {
		f.reverseKey = func(string) (string, string, error) { return "", "", errInjected }
		suite.RunTestWatchWithoutPrevKVReverseError(f.ctx, t, f, errInjected)
	})
}

func TestTransformers(t *testing.T) {
	for _, test := range []func(context.Context, *testing.T, suite.InterfaceWithPrefixTransformer){
		suite.RunTestGuaranteedUpdateChecksStoredData,
		suite.RunTestTransformationFailure,
		suite.RunTestListResourceVersionMatch,
		suite.RunTestWatchError,
		suite.RunWatchErrorIsBlockingFurtherEvents,
	} {
		run(t, test, func(t *testing.T, f *fixture) { test(f.ctx, t, f) })
	}
	setGate(t, features.AllowUnsafeMalformedObjectDeletion, false)
	run(t, suite.RunTestGetListWithoutErrorAggregation, func(t *testing.T, f *fixture) {
		suite.RunTestGetListWithoutErrorAggregation(f.ctx, t, f, f.corruptObjectError())
	})
}

func TestPages(t *testing.T) {
	for _, test := range []func(context.Context, *testing.T, storage.Interface, suite.CallsValidation){
		suite.RunTestListContinuation,
		suite.RunTestListPaginationRareObject,
		suite.RunTestListContinuationWithFilter,
	} {
		run(t, test, func(t *testing.T, f *fixture) { test(f.ctx, t, f, f.checkCalls) })
	}
}

func TestCompaction(t *testing.T) {
	run(t, suite.RunTestWatchFromZero, func(t *testing.T, f *fixture) {
		suite.RunTestWatchFromZero(f.ctx, t, f, f.compact)
	})
	t.Run("all", func(t *testing.T) {
		run(t, suite.RunTestWatchFromZero, func(t *testing.T, f *fixture) {
			suite.RunTestWatchFromZero(f.ctx, t, f, f.compactAll)
		})
	})
	run(t, suite.RunTestListInconsistentContinuation, func(t *testing.T, f *fixture) {
		suite.RunTestListInconsistentContinuation(f.ctx, t, f, f.compact)
	})
	run(t, suite.RunTestWatchResync, func(t *testing.T, f *fixture) {
		suite.RunTestWatchResync(f.ctx, t, f, false, false, f.compact, nil, nil)
	})
	run(t, suite.RunTestCompactRevision, func(t *testing.T, f *fixture) {
		f.startCompactor()
		suite.RunTestCompactRevision(f.ctx, t, f, f.increaseRevision, f.compact)
	})
}

func TestCorruptObjects(t *testing.T) {
	setGate(t, features.AllowUnsafeMalformedObjectDeletion, true)
	run(t, suite.RunTestGetListWithErrorAggregation, func(t *testing.T, f *fixture) {
		f.Interface = etcd3.NewStoreWithUnsafeCorruptObjectDeletion(f.Interface, pods)
		suite.RunTestGetListWithErrorAggregation(f.ctx, t, f, f.corruptObjectError())
	})
	run(t, suite.RunTestWatchWithUnsafeDelete, func(t *testing.T, f *fixture) {
		suite.RunTestWatchWithUnsafeDelete(f.ctx, t, f, f.corruptObjectError())
	})
	suggestion := suite.RunTestDeleteWithSuggestionAndMissingExpectedTransformOrDecodeError
	run(t, suggestion, func(t *testing.T, f *fixture) { suggestion(f.ctx, t, f) })
	deletions := []func(context.Context, testing.TB, storage.Interface, func(bool)){
		suite.RunTestDeleteWithConflictAndMissingExpectedTransformOrDecodeError,
		suite.RunTestDeleteExpectedTransformOrDecodeError,
	}
	t.Run("codec", func(t *testing.T) {
		for _, test := range deletions {
			run(t, test, func(t *testing.T, f *fixture) { test(f.ctx, t, f, f.codec.broken.Store) })
		}
	})
	t.Run("transformer", func(t *testing.T) {
		for _, test := range deletions {
			run(t, test, func(t *testing.T, f *fixture) { test(f.ctx, t, f, f.failTransformer) })
		}
	})
}

func TestStats(t *testing.T) {
	for _, sizes := range []bool{false, true} {
		t.Run(fmt.Sprint("sizes=", sizes), func(t *testing.T) {
			run(t, suite.RunTestStats, func(t *testing.T, f *fixture) {
				if sizes {
					require.NoError(t, f.EnableResourceSizeEstimation(f.listKeys))
				}
				suite.RunTestStats(f.ctx, t, f, f.codec, f.transformer, sizes)
			})
		})
	}
}

func TestRange(t *testing.T) {
	testLists(t, false)
}

func TestRangeStream(t *testing.T) {
	testLists(t, true)
	require.True(t, etcdfeature.DefaultFeatureSupportChecker.Supports(storage.RangeStream),
		"the store has fallen back to Range")
}

func testLists(t *testing.T, stream bool) {
	setGate(t, features.EtcdRangeStream, stream)
	runEach(t,
		suite.RunWatchSemantics,
		suite.RunWatchSemanticInitialEventsExtended,
		suite.RunWatchListMatchSingle,
	)
	run(t, suite.RunTestConsistentList, func(t *testing.T, f *fixture) {
		suite.RunTestConsistentList(f.ctx, t, f, f.increaseRevision, false, true, false)
	})
	run(t, suite.RunTestList, func(t *testing.T, f *fixture) {
		suite.RunTestList(f.ctx, t, f, f.compact, false, f.lists)
		require.Equal(t, stream, f.reads.GetStreamReadsAndReset() > 0, "RangeStream was used")
	})
}
