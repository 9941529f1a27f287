package ops

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// answerWait is how long a broker may take for its first answer before the client checks whether it is a broker.
const answerWait = 700 * time.Millisecond

// firstAnswer notices the first answer of a broker. An HTTP server waits many seconds for the end of a request in
// Kafka's protocol, and people would wait with it. So a client without an answer asks the address for a web page.
type firstAnswer struct {
	addr     string
	close    atomic.Value // func(): closes the client
	asked    sync.Once
	waiting  atomic.Bool // a request was sent
	answered atomic.Bool
	wrong    atomic.Bool // the address is an HTTP server, and the client is closed
}

// OnBrokerWrite implements kgo.HookBrokerWrite. The first request starts the wait.
func (f *firstAnswer) OnBrokerWrite(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {
	f.waiting.Store(true)
	f.asked.Do(func() { time.AfterFunc(answerWait, f.judge) })
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (f *firstAnswer) OnBrokerRead(_ kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	if err == nil {
		f.answered.Store(true)
	}
}

// Unanswered reports whether the client has sent a request, and has not got any answer yet.
func (c *Conn) Unanswered() bool { return c.first.waiting.Load() && !c.first.answered.Load() }

func (f *firstAnswer) judge() {
	if f.answered.Load() || !isHTTP(f.addr) {
		return
	}
	f.wrong.Store(true)
	if end, ok := f.close.Load().(func()); ok {
		end() // the requests that wait end with an error
	}
}

func isHTTP(addr string) bool {
	conn, err := net.DialTimeout("tcp", addr, answerWait)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }() // only its first bytes matter
	_ = conn.SetDeadline(time.Now().Add(answerWait))
	if _, err := io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n"); err != nil {
		return false
	}
	start := make([]byte, 5)
	_, err = io.ReadFull(conn, start)
	return err == nil && string(start) == "HTTP/"
}
