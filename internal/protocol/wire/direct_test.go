package wire

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"klamm/internal/base/panics"
)

// waitingFetches is a TCP connection with fetches that the test responds to.
type waitingFetches struct {
	net.Conn
	requests []*Request
}

// newWaitingFetches sends n fetches. The handlers of all but the last have returned when it returns.
func newWaitingFetches(t *testing.T, n int) waitingFetches {
	t.Helper()
	handled := make(chan *Request)
	w := waitingFetches{Conn: dialFetchHandler(t, func(_ context.Context, r *Request) { handled <- r })}
	for id := range int32(n) {
		if _, err := w.Write(fetchFrameOf(id)); err != nil {
			t.Fatal(err)
		}
		w.requests = append(w.requests, <-handled)
	}
	t.Cleanup(w.requests[0].Conn.close) // otherwise the server waits for the remaining responses
	return w
}

func dialFetchHandler(t *testing.T, handler Handler) net.Conn {
	t.Helper()
	table := NewAPITable()
	table.Serve(keyFetch, 4, 12, AllListeners)
	addr, _ := serveTCP(t, table, handler, Limits{SendBufferBytes: 4 << 10, InFlightRequests: 100, DrainTimeout: time.Hour})
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(30 * time.Second)) // a missing response fails the test
	return nc
}

// expect reads the response to a request.
func (w waitingFetches) expect(t *testing.T, id int, records []byte) {
	t.Helper()
	resp := directAnswer(BytesSource(records))
	resp.Version = w.requests[id].Version
	f := resp.mustEncode(int32(id))
	defer f.release()
	want := slices.Concat(f.head.b[:f.cuts[0].at], records, f.head.b[f.cuts[0].at:])
	got := make([]byte, len(want))
	if _, err := io.ReadFull(w, got); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("response %d differs or is missing: %v", id, err)
	}
}

func (w waitingFetches) expectClosed(t *testing.T) {
	t.Helper()
	if n, err := w.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("read %d bytes and %v, want the end of the connection", n, err)
	}
}

func directAnswer(records RecordSource) *FetchResponse {
	p := NewFetchPartition(0)
	p.Records = records
	return &FetchResponse{Direct: true, Topics: []FetchTopic{{Topic: "t", Partitions: []FetchPartition{p}}}}
}

// hookedSource calls a function before its records are read.
type hookedSource struct {
	RecordSource
	before func()
}

func (s hookedSource) ReadInto(dst []byte) (int, error) {
	s.before()
	return s.RecordSource.ReadInto(dst)
}

func TestAResponseThatBecomesReadyDuringADirectOneFollowsIt(t *testing.T) {
	w := newWaitingFetches(t, 3)
	first := &trackedSource{data: []byte("a")}
	w.requests[0].Respond(directAnswer(hookedSource{first, func() {
		w.requests[1].Respond(directAnswer(BytesSource("b")), 0)
	}}), 0)
	checkReleased(t, []*trackedSource{first}) // Respond has sent it
	w.expect(t, 0, []byte("a"))
	w.expect(t, 1, []byte("b"))
}

func TestDirectResponsesDoNotWaitForAClientThatDoesNotRead(t *testing.T) {
	w := newWaitingFetches(t, 60)
	records := func(id int) []byte { return bytes.Repeat([]byte{byte(id)}, sendNowBytes-1000) }
	for id, r := range w.requests {
		r.Respond(directAnswer(BytesSource(records(id))), 0)
	}
	for id := range w.requests {
		w.expect(t, id, records(id))
	}
}

func TestAConnectionMayBeClosedDuringADirectResponse(t *testing.T) {
	w := newWaitingFetches(t, 2)
	source, c := &trackedSource{data: make([]byte, 10_000)}, w.requests[0].Conn
	w.requests[0].Respond(directAnswer(hookedSource{source, c.close}), 0)
	w.expectClosed(t)
	checkReleased(t, []*trackedSource{source})
	if n := c.srv.stats.HandlerPanics.Load(); n != 0 {
		t.Errorf("%d panics", n)
	}
}

func TestAConnectionThatEndsIsClosedAfterItsLastDirectResponse(t *testing.T) {
	w := newWaitingFetches(t, 2)
	w.requests[0].Conn.seal()
	for id, r := range w.requests {
		r.Respond(directAnswer(BytesSource("a")), 0)
		w.expect(t, id, []byte("a"))
	}
	w.expectClosed(t)
}

func TestAPanicInADirectResponseDoesNotReachTheCaller(t *testing.T) {
	panics.Expect("broken")
	w := newWaitingFetches(t, 2)
	source := &trackedSource{data: []byte("a")}
	w.requests[0].Respond(directAnswer(hookedSource{source, func() { panic("broken") }}), 0)
	w.expectClosed(t)
	checkReleased(t, []*trackedSource{source})
}

func TestFlushSendsAResponseUnlessTheReaderHasOtherWork(t *testing.T) {
	for _, tc := range []struct {
		name       string
		frames     []byte
		turn, want bool
	}{
		{"idle", fetchFrameOf(0), false, true},
		{"the next request has arrived", slices.Concat(fetchFrameOf(0), fetchFrameOf(1)[:2]), false, false},
		{"it has a turn", fetchFrameOf(0), true, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			handled := make(chan *Request)
			nc := dialFetchHandler(t, func(_ context.Context, r *Request) {
				if tc.turn {
					r.Work().Turn()
				}
				r.Respond(directAnswer(BytesSource("a")), 0)
				if got := r.Flush(); got != tc.want {
					t.Errorf("Flush returned %v", got)
				}
				handled <- r
			})
			if _, err := nc.Write(tc.frames); err != nil {
				t.Fatal(err)
			}
			waitingFetches{nc, []*Request{<-handled}}.expect(t, 0, []byte("a"))
		})
	}
}
