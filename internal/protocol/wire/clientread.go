package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// A goroutine of the ClientConn reads the responses, and so notices at once if the broker closes the connection. It
// pauses after a fetch, and callers then read their responses themselves. Followers send one fetch after another, and
// waking a second goroutine for each would delay every write with acks=all.

// responseReader reads the frames of responses. One goroutine at a time owns it.
type responseReader struct {
	in      *bufio.Reader
	trusted int // see readFrame
}

// Idle reports that no fetch follows for now. Done then shows again if the broker closes the connection.
func (c *ClientConn) Idle() { c.idle.Set() }

// read delivers responses until the connection fails.
func (c *ClientConn) read() {
	r := &responseReader{in: bufio.NewReader(c.nc), trusted: trustedStart}
	for r != nil {
		cl := c.deliverNext(r)
		if cl == nil {
			return
		}
		if cl.isFetch {
			c.unread <- r
			r = c.awaitIdle()
		}
	}
}

// awaitIdle returns the reader after the next call of Idle, or nil if the connection fails.
func (c *ClientConn) awaitIdle() *responseReader {
	select {
	case <-c.idle:
	case <-c.done:
		return nil
	}
	select {
	case r := <-c.unread:
		return r
	case <-c.done:
		return nil
	}
}

// await waits for the frame of a response. It reads responses if no other goroutine does.
func (c *ClientConn) await(cl *call) (*buffer, error) {
	select {
	case frame := <-cl.reply:
		return frame, nil
	case r := <-c.unread:
		for len(cl.reply) == 0 {
			if c.deliverNext(r) == nil {
				return nil, c.Err() // keep the reader, because it may be in the middle of a frame
			}
		}
		c.unread <- r
		return <-cl.reply, nil
	case <-c.done:
		if len(cl.reply) == 0 { // otherwise it arrived just before the connection broke
			return nil, c.Err()
		}
		return <-cl.reply, nil
	}
}

// deliverNext reads a response and passes it to its call. It returns the call, or nil if the connection has failed.
func (c *ClientConn) deliverNext(r *responseReader) *call {
	frame, err := r.next(c.cfg.ResponseMaxBytes)
	if err != nil {
		c.fail(err)
		return nil
	}
	cl, err := c.take(int32(binary.BigEndian.Uint32(frame.b)))
	if err != nil {
		frame.release()
		c.fail(err)
		return nil
	}
	cl.reply <- frame
	return cl
}

// take removes and returns the call of the next response.
func (c *ClientConn) take(id int32) (*call, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.mu.pending) == 0 || c.mu.pending[0].id != id {
		return nil, fmt.Errorf("%w: unexpected correlation id %d", ErrMalformed, id)
	}
	cl := c.mu.pending[0]
	c.mu.pending = c.mu.pending[1:]
	return cl, nil
}

// next returns the next frame without its length.
func (r *responseReader) next(maxBytes int) (*buffer, error) {
	var length [4]byte
	if _, err := io.ReadFull(r.in, length[:]); err != nil {
		return nil, err
	}
	n := int(int32(binary.BigEndian.Uint32(length[:])))
	if n < 4 || n > maxBytes {
		return nil, fmt.Errorf("%w: response of %d bytes", ErrMalformed, n)
	}
	frame, err := readFrame(r.in, n, r.trusted, unboundedBuffer)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	r.trusted = max(r.trusted, min(n, trustedMax))
	return frame, err
}
