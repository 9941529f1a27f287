package coord_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

// faulty returns a client whose n-th write has a fault.
func faulty(t *testing.T, e *memstore.Engine, write int, fault memstore.Fault) *memstore.Client {
	t.Helper()
	c := e.Client()
	t.Cleanup(func() { _ = c.Close() })
	writes := 0
	c.SetHook(func(call memstore.Call) memstore.Fault {
		if slices.Contains([]string{"Multi", "Batch", "DeleteTree"}, call.Method) {
			if writes++; writes == write {
				return fault
			}
		}
		return memstore.Fault{}
	})
	return c
}

func open(t *testing.T, s coord.Store) coord.Session {
	t.Helper()
	sess, err := s.OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	return sess
}

// After these faults, the caller does not know the outcome of its write: it was applied and the answer was lost, or it
// was not applied.
var unknownOutcomes = map[string]memstore.Fault{
	"applied":     {LoseAnswer: true},
	"not applied": {Err: coord.ErrUnknownOutcome},
}

func TestRegistrationSurvivesALostAnswer(t *testing.T) {
	for name, fault := range unknownOutcomes {
		t.Run(name, func(t *testing.T) {
			e := memstore.New()
			if err := coord.EnsurePersistentPaths(t.Context(), e.Client()); err != nil {
				t.Fatal(err)
			}
			s := faulty(t, e, 1, fault)
			epoch, err := coord.RegisterBroker(t.Context(), s, open(t, s), 1, coord.BrokerNode{}, coord.RegisterOptions{})
			if err != nil {
				t.Fatal(err)
			}
			n, err := s.Get(t.Context(), coord.BrokerPath(1))
			if err != nil || cluster.BrokerEpoch(n.Stat.Czxid) != epoch || n.Stat.Version != 1 {
				t.Errorf("epoch %d, node %+v, %v", epoch, n.Stat, err)
			}
		})
	}
}

func TestClusterIDSurvivesALostAnswer(t *testing.T) {
	for name, fault := range unknownOutcomes {
		for write := 1; write <= 2; write++ { // without and with its parent
			t.Run(fmt.Sprintf("write %d %s", write, name), func(t *testing.T) {
				e := memstore.New()
				s := faulty(t, e, write, fault)
				first, err := coord.ClusterID(t.Context(), s)
				if err != nil {
					t.Fatal(err)
				}
				if second, err := coord.ClusterID(t.Context(), e.Client()); err != nil || second != first {
					t.Errorf("%q, then %q, %v", first, second, err)
				}
			})
		}
	}
}

func TestResignationWithALostAnswerIsReported(t *testing.T) {
	e := memstore.New()
	s := e.Client()
	if err := coord.CreateControllerEpoch(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	term, err := coord.Elect(t.Context(), s, open(t, s), coord.ControllerNode{BrokerID: 1}, 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	lossy := faulty(t, e, 1, memstore.Fault{LoseAnswer: true})
	if err := coord.Resign(t.Context(), lossy, term); !errors.Is(err, coord.ErrUnknownOutcome) {
		t.Errorf("got %v", err)
	}
	if err := coord.Resign(t.Context(), lossy, term); err != nil {
		t.Errorf("again: %v", err)
	}
}
