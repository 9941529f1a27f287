package wire

import "time"

// Most requests are answered by their handler, while the client waits and sends nothing else. Waking the writer for
// such a response takes longer than the rest of the request. So the reader sends it, if the socket accepts it without
// a wait. Everything else is left to the writer.

// sendNowBytes is the size up to which the reader sends a response. The writer sends larger ones while the reader
// reads the next request.
const sendNowBytes = 16 << 10

// maySendNow reports whether the reader may send the response to the request that it has just read. The writer
// combines the responses to requests that arrive together.
func (c *Conn) maySendNow() bool { return c.out.socket != nil && c.in.buf.Buffered() == 0 }

// sendNow ends the time in which the reader is responsible for the response to r. If there is a response, it sends it
// or wakes the writer.
func (c *Conn) sendNow(r *Request) {
	c.mu.Lock()
	c.mu.inHandler = nil
	if len(c.mu.queue) == 0 || c.mu.queue[0] != r || !r.ready {
		c.mu.Unlock()
		return
	}
	a := r.answer
	if c.mu.writerBusy || !a.isShort() {
		c.mu.Unlock()
		c.wake.Set()
		return
	}
	r.answer, r.ready = answer{}, false // now neither the writer nor close touches the response
	c.mu.Unlock()

	taken := time.Now()
	if a.encoded != nil {
		a.sent = c.in.now.write(c.out.socket, a.encoded.b)
		c.srv.stats.BytesOut.Add(int64(a.sent))
		if a.sent < len(a.encoded.b) {
			c.leaveToWriter(r, a)
			return
		}
		a.release()
	}
	c.mu.Lock()
	clear(c.mu.queue) // it has only r, because only the reader appends
	c.mu.queue = c.mu.queue[:0]
	c.mu.Unlock()
	now := time.Now()
	c.touch(now)
	r.countSent(taken, now)
}

// isShort reports whether the answer is no response, or a short one that is encoded completely.
func (a *answer) isShort() bool {
	return a.fetch == nil && a.unprepared == nil && !a.closing && (a.encoded == nil || len(a.encoded.b) <= sendNowBytes)
}

// leaveToWriter puts the unsent part of a response back into the queue. The writer waits for the socket, or finds the
// error.
func (c *Conn) leaveToWriter(r *Request, a answer) {
	c.mu.Lock()
	closed := c.mu.closed
	if !closed {
		r.answer, r.ready = a, true
	}
	c.mu.Unlock()
	if closed {
		a.release()
	}
	c.wake.Set()
}
