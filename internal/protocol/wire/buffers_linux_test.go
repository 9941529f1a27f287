package wire

import (
	"context"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

// socketBuffers returns the system's buffer sizes for a connection, which are twice the requested ones.
func socketBuffers(t *testing.T, limits Limits) (receive, send, unsent int) {
	t.Helper()
	table := NewAPITable()
	table.Serve(3, 0, 12, AllListeners)
	addr, _ := serveTCP(t, table, func(_ context.Context, r *Request) {
		raw, err := r.Conn.nc.(*net.TCPConn).SyscallConn()
		if err == nil {
			err = raw.Control(func(fd uintptr) {
				receive, _ = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF)
				send, _ = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_SNDBUF)
				unsent, _ = syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT)
			})
		}
		if err != nil {
			t.Error(err)
		}
		respondEmpty(r)
	}, limits)
	c, err := Dial(t.Context(), addr, ClientConfig{ClientID: "test"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 12
	if _, err := c.Request(t.Context(), req); err != nil {
		t.Fatal(err)
	}
	if d := c.RoundTrip(); d <= 0 || d > time.Minute {
		t.Errorf("the round trip is %v", d)
	}
	return receive, send, unsent
}

func TestTheSystemSizesTheBuffersUnlessTheyAreConfigured(t *testing.T) {
	const asked, kafkas = 20_000, 100 << 10
	receive, send, unsent := socketBuffers(t, Limits{})
	if receive == 2*kafkas || send == 2*kafkas || unsent != unsentMin {
		t.Errorf("by default: buffers of %d and %d, %d unsent bytes", receive, send, unsent)
	}
	receive, send, unsent = socketBuffers(t, Limits{ReceiveBufferBytes: asked, SendBufferBytes: asked})
	if receive != 2*asked || send != 2*asked || unsent == unsentMin {
		t.Errorf("buffers of %d and %d, want twice %d; %d unsent bytes", receive, send, asked, unsent)
	}
	if _, _, unsent := socketBuffers(t, Limits{SendBufferBytes: -1}); unsent == unsentMin {
		t.Errorf("-1 limits the unsent bytes to %d", unsent)
	}
}

func TestAClientThatDoesNotReadHoldsLittleOfTheKernelsMemory(t *testing.T) {
	queued := make(chan int)
	addr, _ := serveTCP(t, fetchTable(), func(_ context.Context, r *Request) {
		c, piece := r.Conn, make([]byte, 64<<10)
		for c.now.write(c.out.socket, piece) > 0 {
		}
		control(c.out.selfSized, func(fd int) {
			n, _ := unix.IoctlGetInt(fd, unix.SIOCOUTQNSD)
			queued <- n
		})
		c.close()
	})
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if _, err := nc.Write(fetchFrameOf(1)); err != nil {
		t.Fatal(err)
	}
	if n := <-queued; n == 0 || n > 2*unsentMin {
		t.Errorf("%d bytes wait in the socket", n)
	}
}

func TestOnlyAFastOrLongLinkMayQueueMore(t *testing.T) {
	for l, want := range map[link]int{{}: unsentMin, {50 * time.Microsecond, 1e8}: unsentMin,
		{100 * time.Millisecond, 1e5}: unsentMin, {20 * time.Millisecond, 1e8}: 4e6,
		{50 * time.Microsecond, 1e9}: 2e6} {
		if got := l.unsentMax(); got != want {
			t.Errorf("%+v: %d bytes, want %d", l, got, want)
		}
	}
}
