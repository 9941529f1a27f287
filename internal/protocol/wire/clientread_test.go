package wire

import (
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// afterAFetch runs a test with a connection whose goroutine has paused. The test answers the requests that arrive.
func afterAFetch(t *testing.T, test func(t *testing.T, c *ClientConn, server *Conn, arrived <-chan *Request)) {
	synctest.Test(t, func(t *testing.T) {
		arrived := make(chan *Request, 10)
		h := start(t, func(_ context.Context, r *Request) { arrived <- r })
		c := h.client()
		go fetchSession(t, c, 1)
		first := <-arrived
		echoSession(first)
		synctest.Wait()
		if len(c.unread) == 0 {
			t.Error("the connection's goroutine still reads")
		}
		test(t, c, first.Conn, arrived)
		_ = c.Close()
		h.end()
	})
}

func fetchSession(t *testing.T, c *ClientConn, id int32) {
	resp, err := c.Request(t.Context(), &kmsg.FetchRequest{Version: 11, SessionID: id})
	if err != nil || resp.(*kmsg.FetchResponse).SessionID != id {
		t.Errorf("fetch %d got %+v, %v", id, resp, err)
	}
}

func echoSession(r *Request) {
	r.Respond(&FetchResponse{SessionID: r.Msg.(*kmsg.FetchRequest).SessionID}, 0)
}

func TestCallersThatReadThemselvesGetTheirOwnResponses(t *testing.T) {
	afterAFetch(t, func(t *testing.T, c *ClientConn, _ *Conn, arrived <-chan *Request) {
		var callers sync.WaitGroup
		for id := range int32(200) {
			callers.Go(func() { fetchSession(t, c, id) })
		}
		for i := range 200 {
			if echoSession(<-arrived); i%7 == 0 {
				c.Idle()
			}
		}
		callers.Wait()
	})
}

func TestACallerThatReadsItselfTimesOut(t *testing.T) {
	afterAFetch(t, func(t *testing.T, c *ClientConn, _ *Conn, _ <-chan *Request) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Fetch(ctx, &kmsg.FetchRequest{Version: 11}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error is %v", err)
		}
	})
}

func TestAnIdleConnectionNoticesItsEndAfterAFetch(t *testing.T) {
	afterAFetch(t, func(t *testing.T, c *ClientConn, server *Conn, _ <-chan *Request) {
		c.Idle()
		server.close()
		synctest.Wait()
		if err := c.Err(); !errors.Is(err, io.EOF) {
			t.Errorf("error is %v", err)
		}
	})
}
