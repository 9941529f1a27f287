package recovery_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

// markerCopier keeps the last transaction that writes a deletion marker.
type markerCopier struct {
	coord.Store
	last atomic.Pointer[[]coord.Op]
}

func (m *markerCopier) Multi(ctx context.Context, ops ...coord.Op) ([]coord.OpResult, error) {
	for _, op := range ops {
		if op.Kind == coord.OpCreate && op.Path == coord.DeleteTopicPath("orders") {
			m.last.Store(&ops)
		}
	}
	return m.Store.Multi(ctx, ops...)
}

func TestALateCopyOfADeletionSparesTheNextTopicOfTheName(t *testing.T) {
	t.Parallel()
	store := &markerCopier{Store: memstore.New().Client()}
	adm := kadm.NewClient(testbroker.StartOn(t, testbroker.Config(t, t.TempDir(), nil), store).Client(t))
	create := func() error { _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "orders"); return err }
	testcluster.AwaitNil(t, "the first topic exists", create)
	testbroker.DeleteTopic(t, adm, "orders")
	testcluster.AwaitNil(t, "the second topic exists", create)
	if _, err := store.Store.Multi(t.Context(), *store.last.Load()...); !errors.Is(err, coord.ErrBadVersion) {
		t.Errorf("the late write: %v", err)
	}
}
