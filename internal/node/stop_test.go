package node_test

import (
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"klamm/internal/coord"
	"klamm/internal/coord/memstore"
	"klamm/internal/node"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
)

func TestALoneBrokerDoesNotClaimToHaveMovedLeaderships(t *testing.T) {
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	if err := r.Stop(); err != nil {
		t.Fatal(err)
	}
	if log := r.Log.String(); strings.Contains(log, "moved") || !strings.Contains(log, "no other broker is registered, so leaderships stay here") {
		t.Errorf("the log says:\n%s", log)
	}
}

// A client that sends requests but does not read the responses fills its connection. It must not delay a stop.
func TestAStopDoesNotWaitForAClientThatDoesNotRead(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	c, err := net.Dial("tcp", r.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if err := c.(*net.TCPConn).SetReadBuffer(4096); err != nil {
		t.Fatal(err)
	}
	// ApiVersions v0 with correlation id 1 and an empty client id, a thousand times.
	request := []byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0}
	requests := []byte(strings.Repeat(string(request), 1000))
	if n := binary.BigEndian.Uint32(request); int(n) != len(request)-4 {
		t.Fatal("a wrong frame")
	}
	for err == nil {
		if err := c.SetWriteDeadline(time.Now().Add(500 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		_, err = c.Write(requests)
	}
	began := time.Now()
	if err := r.Stop(); err != nil {
		t.Fatal(err)
	}
	testcluster.Promise(t, "the stop", time.Since(began), node.StopReserve) // the logs must be closed in that time, too
}

// slowToLeave is a store whose sessions only end after the caller has stopped waiting. Then it calls ended.
type slowToLeave struct {
	coord.Store
	ended func()
}

func (s slowToLeave) OpenSession(ctx context.Context, ttl time.Duration) (coord.Session, error) {
	session, err := s.Store.OpenSession(ctx, ttl)
	return slowSession{session, s.ended}, err
}

type slowSession struct {
	coord.Session
	ended func()
}

func (s slowSession) Close(ctx context.Context) error {
	<-ctx.Done()
	s.ended()
	return s.Session.Close(context.WithoutCancel(ctx))
}

func TestTheLogsAreClosedWhileTheRegistrationIsTakenBack(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var mark error
	store := slowToLeave{memstore.New().Client(), func() { _, mark = os.Stat(filepath.Join(dir, "data", ".kafka_cleanshutdown")) }}
	r := testbroker.StartOn(t, testbroker.Config(t, dir, nil), store)
	if err := r.Stop(); err != nil {
		t.Fatal(err)
	}
	if mark != nil {
		t.Errorf("when the registration went: %v", mark)
	}
	if log := r.Log.String(); !strings.Contains(log, "msg=stopped") {
		t.Errorf("the log says:\n%s", log)
	}
}

func TestABrokerWithoutAUsableDirNamesAllOfThem(t *testing.T) {
	dir := t.TempDir()
	cfg := testbroker.Config(t, dir, map[string]string{"log.dirs": filepath.Join(dir, "a") + "," + filepath.Join(dir, "b")})
	for _, name := range []string{"a", "b"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil { // a file where the dir should be
			t.Fatal(err)
		}
	}
	var log testbroker.Buffer
	err := node.Run(context.Background(), node.Options{Config: cfg, Log: slog.New(slog.NewTextHandler(&log, nil)), Banner: io.Discard})
	if err == nil || !strings.Contains(err.Error(), filepath.Join(dir, "a")) || !strings.Contains(err.Error(), filepath.Join(dir, "b")) {
		t.Errorf("the broker ended with %v", err)
	}
	if strings.Contains(log.String(), "the broker starts with the others") {
		t.Errorf("the log says:\n%s", log.String())
	}
}
