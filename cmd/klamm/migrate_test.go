package main

import (
	"bytes"
	"context"
	"testing"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/stores"
)

// writerFunc is called for each write.
type writerFunc func()

func (f writerFunc) Write(b []byte) (int, error) { f(); return len(b), nil }

// Brokers that were killed, or stopped together with the etcd, stay registered until their sessions expire. This only
// happens while the source is open.
func TestAMigrationWaitsForTheSessionsOfStoppedBrokers(t *testing.T) {
	t.Parallel()
	s := memstore.New().Client()
	if err := coord.EnsurePersistentPaths(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	session, err := s.OpenSession(t.Context(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Multi(t.Context(), coord.CreateEphemeral(coord.BrokerPath(1), nil, session)); err != nil {
		t.Fatal(err)
	}
	said := 0
	m := migration{stdout: &bytes.Buffer{}, stderr: writerFunc(func() { // reports that it waits
		said++
		if err := session.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})}
	source, err := m.readStopped(t.Context(), &stores.Connection{Store: s, Name: "a store"})
	if err != nil || said != 1 || len(source.Nodes) == 0 {
		t.Errorf("%d nodes, said %d times that it waits, %v", len(source.Nodes), said, err)
	}
}
