package takeover

import (
	"context"
	"errors"
	"sync"
	"testing"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
)

var nodes = []coord.Node{{Path: "/brokers"}, {Path: coord.BrokerSequencePath, Stat: coord.Stat{Version: 3}}, {Path: coord.TopicsPath}, {Path: coord.TopicPath("t")},
	{Path: "/cluster"}, {Path: coord.ClusterIDPath, Data: coord.EncodeClusterID("c")}}

func TestBrokersWriteTheStateTogether(t *testing.T) {
	store := memstore.New()
	var brokers sync.WaitGroup
	for range 3 {
		brokers.Go(func() {
			if err := Write(t.Context(), store.Client(), "a", nodes); err != nil {
				t.Error(err)
			}
		})
	}
	brokers.Wait()
	for _, want := range nodes {
		if n, err := store.Client().Get(t.Context(), want.Path); err != nil || string(n.Data) != string(want.Data) || n.Stat.Version < want.Stat.Version {
			t.Errorf("%s: %+v, %v", want.Path, n, err)
		}
	}
	if err := Check(t.Context(), store.Client(), "b"); !errors.Is(err, ErrOtherState) {
		t.Errorf("with another state: %v", err)
	}
}

// slow calls before when its first batch is about to be written.
type slow struct {
	coord.Store
	before func()
}

func (s slow) Batch(ctx context.Context, guard *coord.Guard, ops []coord.Op) ([]coord.OpResult, error) {
	s.before()
	return s.Store.Batch(ctx, guard, ops)
}

func TestALateBrokerBringsNoDeletedTopicBack(t *testing.T) {
	s := memstore.New().Client()
	late := slow{s, sync.OnceFunc(func() {
		err := Write(t.Context(), s, "a", nodes)
		if _, deleted := s.Multi(t.Context(), coord.Delete(coord.TopicPath("t"), coord.AnyVersion)); err != nil || deleted != nil {
			t.Fatal(err, deleted)
		}
	})}
	if err := Write(t.Context(), late, "a", nodes); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Get(t.Context(), coord.TopicPath("t")); !errors.Is(err, coord.ErrNoNode) {
		t.Errorf("the topic: %v", err)
	}
}

func TestAStoreWithAnEarlierStateIsLeftAlone(t *testing.T) {
	for _, path := range []string{coord.ClusterIDPath, coord.TopicPath("old")} {
		s := memstore.New().Client()
		if err := coord.EnsurePath(t.Context(), s, path, coord.EncodeClusterID("c")); err != nil {
			t.Fatal(err)
		}
		err := Write(t.Context(), s, "a", nodes)
		if _, noNote := s.Get(t.Context(), Path); !errors.Is(err, ErrOtherState) || noNote == nil {
			t.Errorf("with %s: %v, %v", path, err, noNote)
		}
	}
}
