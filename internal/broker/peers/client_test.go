package peers

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
)

// remote is broker 2 at the other end of pipes.
type remote struct {
	// answer returns the response to a request, or nil to stay silent.
	answer       func(wire.OwnRequest) *wire.OwnResponse
	registration context.Context

	mu     sync.Mutex
	addr   string   // "" while it is not live
	dialed []string // the address of each connection so far
	open   int
}

func (r *remote) moveTo(addr string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addr = addr
}

// connections returns the addresses that were dialed, and the number of connections that are still open.
func (r *remote) connections() string {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return fmt.Sprint(r.dialed, " ", r.open)
}

func (r *remote) newClient() *Client {
	return Network{
		Address: func(cluster.BrokerID) (string, error) {
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.addr == "" {
				return "", errors.New("it is not live")
			}
			return r.addr, nil
		},
		Dial: func(ctx context.Context, addr string) (*wire.ClientConn, error) {
			return wire.Dial(ctx, addr, wire.ClientConfig{Dial: r.accept, Lifetime: func(string) context.Context { return r.registration }})
		},
	}.NewClient()
}

func (r *remote) accept(_ context.Context, addr string) (net.Conn, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dialed, r.open = append(r.dialed, addr), r.open+1
	near, far := net.Pipe()
	go func() {
		for r.serve(far) == nil {
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.open--
	}()
	return near, nil
}

// serve handles one request. Its header is the key, the version, the correlation id, and an empty client id.
func (r *remote) serve(conn net.Conn) error {
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(conn, frame); err != nil {
		return err
	}
	var req wire.OwnRequest
	if err := req.ReadFrom(frame[10:]); err != nil {
		return err
	}
	resp := r.answer(req)
	if resp == nil {
		return nil
	}
	out := resp.AppendTo(bytes.Clone(frame[4:8]))
	_, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(out))), out...))
	return err
}

func respond(status int16, body string) *wire.OwnResponse {
	return &wire.OwnResponse{Status: status, Body: []byte(body)}
}

// inBubble runs a test with a live broker at the address "a", and checks that no connection outlives the Client.
func inBubble(t *testing.T, answer func(wire.OwnRequest) *wire.OwnResponse, test func(*testing.T, *remote, *Client)) {
	synctest.Test(t, func(t *testing.T) {
		r := &remote{answer: answer, addr: "a", registration: t.Context()}
		c := r.newClient()
		test(t, r, c)
		c.Close()
		if got := r.connections(); !strings.HasSuffix(got, " 0") {
			t.Errorf("connections after Close: %s", got)
		}
	})
}

func TestBatchesTravelBehindTheJSON(t *testing.T) {
	double := func(_ context.Context, s string, batches []byte) (string, []byte, error) {
		return s + s, bytes.Repeat(batches, 2), nil
	}
	var sent []string
	answer := func(req wire.OwnRequest) *wire.OwnResponse {
		sent = append(sent, string(req.Body))
		body, err := ServeWithBatches(context.Background(), req.Body, double)
		if err != nil {
			t.Error(err)
		}
		return respond(http.StatusOK, string(body))
	}
	inBubble(t, answer, func(t *testing.T, _ *remote, c *Client) {
		for _, batches := range []string{"\n\x00\n", ""} {
			var head string
			got, err := c.CallWithBatches(t.Context(), 2, "/x", "a\n", []byte(batches), &head)
			if err != nil || head != "a\na\n" || string(got) != batches+batches {
				t.Errorf("got %q, %q, %v for %q", head, got, err, batches)
			}
		}
	})
	// Earlier releases read a body without batches as plain JSON.
	if got, want := fmt.Sprintf("%q", sent), `["\"a\\n\"\n\n\x00\n" "\"a\\n\""]`; got != want {
		t.Errorf("sent %s, want %s", got, want)
	}
}

func TestTheResponsesOfRelease050AreUnderstood(t *testing.T) {
	for _, c := range []struct {
		response  *wire.OwnResponse
		want      string
		notServed bool
	}{
		{respond(200, "7"), "7 <nil>", false},
		{respond(200, "7\n"), "7 <nil>", false}, // as for a merge
		{respond(500, `{"error":"it is full"}`), "0 broker 2: it is full", false},
		{respond(503, "it is stopping"), "0 broker 2: it is stopping", false},
		{respond(404, "it does not know the request /x"), "0 broker 2: it does not know the request /x", true},
		{respond(404, `{"error":"no resource"}`), "0 broker 2: no resource", true},
		{respond(200, ""), `0 broker 2: unexpected response "": unexpected end of JSON input`, false},
	} {
		inBubble(t, func(wire.OwnRequest) *wire.OwnResponse { return c.response }, func(t *testing.T, _ *remote, client *Client) {
			var n int
			err := client.Call(t.Context(), 2, "/x", nil, &n)
			if got := fmt.Sprint(n, err); got != c.want || IsNotServed(err) != c.notServed {
				t.Errorf("%q: got %q, not served: %t", c.response.Body, got, IsNotServed(err))
			}
		})
	}
}

// answerUnlessSilent answers all paths but /silent.
func answerUnlessSilent(req wire.OwnRequest) *wire.OwnResponse {
	if req.Path == "/silent" {
		return nil
	}
	return respond(http.StatusOK, "1")
}

func mustCall(t *testing.T, c *Client) {
	t.Helper()
	if err := c.Call(t.Context(), 2, "/x", nil, new(int)); err != nil {
		t.Fatal(err)
	}
}

func beginSilentCall(ctx context.Context, c *Client) <-chan error {
	ended := make(chan error, 1)
	go func() { ended <- c.Call(ctx, 2, "/silent", nil, new(int)) }()
	synctest.Wait()
	return ended
}

func TestACallEndsWithTheRegistrationOfItsBroker(t *testing.T) {
	inBubble(t, answerUnlessSilent, func(t *testing.T, r *remote, c *Client) {
		registration, end := context.WithCancelCause(t.Context())
		r.registration = registration
		ended := beginSilentCall(t.Context(), c)
		mustCall(t, c)
		select {
		case err := <-ended:
			t.Fatalf("a call to a live broker has ended: %v", err)
		case <-time.After(time.Hour):
		}
		gone := errors.New("it is gone")
		end(gone)
		if err := <-ended; !errors.Is(err, gone) {
			t.Errorf("the call has ended with %v", err)
		}
		if err := c.Call(t.Context(), 2, "/x", nil, new(int)); !errors.Is(err, gone) || r.connections() != "[a a] 0" {
			t.Errorf("the next call: %v, with the connections %s", err, r.connections())
		}
	})
}

func TestACallWaitsForNoOtherAndUsesAnIdleConnection(t *testing.T) {
	inBubble(t, answerUnlessSilent, func(t *testing.T, r *remote, c *Client) {
		ctx, cancel := context.WithCancel(t.Context())
		ended := beginSilentCall(ctx, c)
		mustCall(t, c)
		mustCall(t, c)
		if got := r.connections(); got != "[a a] 2" {
			t.Errorf("beside a silent call: %s", got)
		}
		cancel()
		<-ended
		if got := r.connections(); got != "[a a] 0" {
			t.Errorf("after a failed call: %s", got)
		}
	})
}

func TestNoCallGoesToAFormerAddress(t *testing.T) {
	inBubble(t, answerUnlessSilent, func(t *testing.T, r *remote, c *Client) {
		mustCall(t, c)
		r.moveTo("b")
		mustCall(t, c)
		if got := r.connections(); got != "[a b] 1" {
			t.Errorf("connections: %s", got)
		}
	})
}

func TestACallAfterCloseLeavesNoConnection(t *testing.T) {
	inBubble(t, answerUnlessSilent, func(t *testing.T, r *remote, c *Client) {
		c.Close()
		mustCall(t, c)
		if got := r.connections(); got != "[a] 0" {
			t.Errorf("connections: %s", got)
		}
	})
}
