package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/protocol/cluster"
)

// oldStore is a store as earlier releases have left it.
type oldStore struct {
	*testing.T
	engine  *memstore.Engine
	store   *memstore.Client // of the broker that starts
	config  *config.Broker
	session time.Duration
	waits   int
}

// onStoreOf runs a test in simulated time. With version 0, the store has no version.
func onStoreOf(t *testing.T, version int32, test func(*oldStore)) {
	synctest.Test(t, func(t *testing.T) {
		s := &oldStore{T: t, engine: memstore.New(), config: config.Default()}
		s.store, s.session = s.engine.Client(), s.config.CoordinationSession()
		if version > 0 {
			s.setVersion(version)
		}
		test(s)
	})
}

func (s *oldStore) put(path string, data []byte) {
	store := s.engine.Client()
	err := coord.EnsurePath(s.Context(), store, path, nil)
	if _, setErr := store.Multi(s.Context(), coord.Set(path, data, coord.AnyVersion)); errors.Join(err, setErr) != nil {
		s.Error(err, setErr)
	}
}

func (s *oldStore) setVersion(n int32) {
	s.put(coord.ClusterVersionPath, coord.EncodeClusterVersion(coord.ClusterVersion{Version: n, Release: coord.ReleaseOf(n)}))
}

// register adds a broker that supports a version, or one of Kafka for version 0.
func (s *oldStore) register(id cluster.BrokerID, version int32) (leave func()) {
	node := coord.BrokerNode{JMXPort: -1}
	if version > 0 {
		node.Klamm = &coord.KlammRegistration{Version: version}
		s.put(coord.KlammBrokerPath(id), coord.EncodeKlammBroker(coord.KlammBroker{Supports: version}))
	}
	s.put(coord.BrokerPath(id), coord.EncodeBroker(node))
	return func() {
		if _, err := s.engine.Client().Multi(s.Context(), coord.Delete(coord.BrokerPath(id), coord.AnyVersion)); err != nil {
			s.Error(err)
		}
	}
}

func (s *oldStore) await(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	err := FullStop{Config: s.config, Store: s.store, Log: slog.New(slog.DiscardHandler), Waiting: func() { s.waits++ }}.Await(ctx)
	return time.Since(began), err
}

func (s *oldStore) wantStartAfter(want time.Duration) {
	s.Helper()
	if took, err := s.await(s.Context()); err != nil || took < want-fullStopPoll || took > want+fullStopPoll {
		s.Errorf("after %v: %v; want a start after %v", took, err, want)
	}
}

func (s *oldStore) wantRefusal(texts ...string) {
	s.Helper()
	before := s.engine.Dump()
	_, err := s.await(s.Context())
	for _, text := range texts {
		if !strings.Contains(fmt.Sprint(err), text) {
			s.Errorf("the refusal lacks %q: %v", text, err)
		}
	}
	if !reflect.DeepEqual(s.engine.Dump(), before) {
		s.Error("the refusal has changed the store")
	}
}

func TestFromTheOldestVersionOnABrokerStartsBesideAnyOther(t *testing.T) {
	onStoreOf(t, coord.MinVersion, func(s *oldStore) {
		s.register(2, coord.MinVersion)
		s.register(3, 3)
		s.config.ClusterVersionMax = 5
		s.wantStartAfter(0)
	})
}

func TestKafkaAndAbsentBrokersNeedNoFullStop(t *testing.T) {
	for _, version := range []int32{0, 6} {
		onStoreOf(t, version, func(s *oldStore) {
			s.wantStartAfter(0)
			s.register(2, 0)
			s.config.ID, s.config.ClusterVersionMax = 1, coord.MinVersion
			s.register(1, 6)()
			s.wantStartAfter(0)
			s.register(3, 6)()
			s.wantStartAfter(renewalGap)
		})
	}
}

func TestBesideARunningOldBrokerAStartIsRefused(t *testing.T) {
	for _, c := range []struct {
		stored, supports int32
		want             string
	}{
		{0, 1, "broker 2 runs klamm 0.1.0, and the cluster has no version yet"},
		{0, 3, "broker 2 runs klamm 0.2.0, and the cluster has no version yet"},
		{6, 6, "broker 2 runs klamm 0.5.0, and the cluster has version 6"},
		{6, 7, "broker 2 runs klamm 0.6.0, and the cluster has version 6"},
	} {
		onStoreOf(t, c.stored, func(s *oldStore) {
			s.register(2, c.supports)
			s.wantRefusal(c.want, "Stop all klamm brokers", "to klamm 0.6.0 first")
			if s.waits != 1 {
				s.Errorf("the wait was reported %d times", s.waits)
			}
		})
	}
}

func TestAnOldBrokerThatRenewsItsRegistrationStillRuns(t *testing.T) {
	onStoreOf(t, 6, func(s *oldStore) {
		s.register(2, 6)()
		time.AfterFunc(renewalGap/2, func() { s.register(2, 6) })
		if _, err := s.await(s.Context()); !strings.Contains(fmt.Sprint(err), "broker 2 runs") {
			s.Error(err)
		}
	})
}

func TestAPinBelowTheOldestVersionIsRefusedByName(t *testing.T) {
	for _, version := range []int32{0, 6} {
		onStoreOf(t, version, func(s *oldStore) {
			s.config.ClusterVersionMax = 6
			s.wantRefusal("klamm.cluster.version.max is 6", "set it to 7")
		})
	}
}

func TestAStartWaitsForTheRegistrationsOfStoppedBrokers(t *testing.T) {
	onStoreOf(t, 6, func(s *oldStore) {
		time.AfterFunc(time.Second, s.register(1, 6))
		time.AfterFunc(s.session+time.Second, s.register(2, 6))
		s.wantStartAfter(s.session + time.Second + renewalGap)
	})
}

// A store that has lost its quorum gives each session its full time again when it returns.
func TestAnOutageOfTheStoreDoesNotCountAsALifeSign(t *testing.T) {
	onStoreOf(t, 6, func(s *oldStore) {
		time.AfterFunc(time.Second, s.store.Disconnect)
		time.AfterFunc(3*s.session, s.store.Reconnect)
		time.AfterFunc(4*s.session, s.register(2, 6))
		s.wantStartAfter(4*s.session + renewalGap)
	})
}

func TestTheWaitEndsWhenAnotherBrokerHasRaisedTheVersion(t *testing.T) {
	onStoreOf(t, 6, func(s *oldStore) {
		s.register(2, coord.MinVersion)
		time.AfterFunc(time.Second, func() { s.setVersion(coord.MinVersion) })
		s.wantStartAfter(time.Second)
	})
}

func TestAStopDuringTheWaitIsNoPermissionToStart(t *testing.T) {
	onStoreOf(t, 6, func(s *oldStore) {
		s.register(2, 6)
		ctx, cancel := context.WithTimeout(s.Context(), time.Second)
		defer cancel()
		if _, err := s.await(ctx); !errors.Is(err, context.DeadlineExceeded) {
			s.Error(err)
		}
	})
}
