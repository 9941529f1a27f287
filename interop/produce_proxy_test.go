//go:build interop

package interop

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// produceProxy stands before a broker, and can delay produce requests and their responses.
type produceProxy struct {
	addr                        string
	requestGate, responseGate   gate
	requestsSeen, responsesSeen atomic.Int64 // also those that wait
}

// gate stops frames while it is shut.
type gate struct{ mu sync.RWMutex }

func (g *gate) shut(t *testing.T) (open func()) {
	g.mu.Lock()
	open = sync.OnceFunc(g.mu.Unlock)
	t.Cleanup(open)
	return open
}

func (g *gate) pass() {
	g.mu.RLock()
	defer g.mu.RUnlock()
}

func startProduceProxy(t *testing.T, target string) *produceProxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	p := &produceProxy{addr: l.Addr().String()}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go p.serve(client, target)
		}
	}()
	return p
}

func (p *produceProxy) serve(client net.Conn, target string) {
	defer client.Close()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	var produces sync.Map // by correlation id
	go copyFrames(server, client, func(frame []byte) {
		if kmsg.Key(binary.BigEndian.Uint16(frame)) == kmsg.Produce {
			produces.Store(string(frame[4:8]), true)
			p.requestsSeen.Add(1)
			p.requestGate.pass()
		}
	})
	copyFrames(client, server, func(frame []byte) {
		if _, ok := produces.LoadAndDelete(string(frame[:4])); ok {
			p.responsesSeen.Add(1)
			p.responseGate.pass()
		}
	})
}

func copyFrames(to, from net.Conn, before func(frame []byte)) {
	defer to.Close()
	for {
		frame := make([]byte, 4)
		if _, err := io.ReadFull(from, frame); err != nil {
			return
		}
		frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
		if _, err := io.ReadFull(from, frame[4:]); err != nil {
			return
		}
		before(frame[4:])
		if _, err := to.Write(frame); err != nil {
			return
		}
	}
}
