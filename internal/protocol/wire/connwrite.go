package wire

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"klamm/internal/base/clock"
)

// flushBytes is the number of bytes that the writer collects before a write. It is also the approximate size of reads
// of record bytes from disk.
const flushBytes = 1 << 20

// sendFileBytes is the length of records above which the kernel sends them without a copy. It is cheaper to copy
// shorter ones and write them together with the surrounding bytes.
const sendFileBytes = 64 << 10

// scarcePiece is the size of the pieces in which records are copied while memory is scarce.
const scarcePiece = 16 << 10

// connWriter is the state of the writer goroutine. It collects output in vecs. The buffers that vecs alias are in held
// until the output is written.
type connWriter struct {
	c         *Conn
	batch     []*Request
	vecs      [][]byte
	pending   net.Buffers // copy of vecs for a write, which consumes it
	size      int         // bytes in vecs
	held      []*buffer
	chunk     *buffer // buffer for the next record bytes; also in held
	deadline  time.Time
	socket    syscall.RawConn // also below TLS; nil for a connection inside the process
	selfSized *net.TCPConn    // the same socket, unless its send buffer is configured
	// sealed buffers output for TLS, where each write would otherwise be a separate record. It is nil without TLS.
	sealed *bufio.Writer
}

// write sends responses, in order, until the connection is closed or no more will follow.
func (c *Conn) write() {
	defer c.close()
	defer func() {
		if p := recover(); p != nil {
			c.logPanic(p, nil)
		}
		c.out.dropAll()
	}()
	for {
		batch, more := c.takeReady(c.out.batch[:0])
		c.out.batch = batch
		if len(batch) == 0 {
			if !more {
				return
			}
			select {
			case <-c.wake:
			case <-c.ctx.Done():
				return
			}
			continue
		}
		taken := time.Now()
		for _, r := range batch {
			if !c.out.add(r) {
				return
			}
		}
		if !c.out.flush() {
			return
		}
		now := time.Now()
		for _, r := range batch {
			r.countSent(taken, now)
		}
		clear(batch)
	}
}

// add collects a response, and writes if there is enough output. It returns false if the connection must be closed.
func (w *connWriter) add(r *Request) bool {
	a := &r.answer
	if resp := a.unprepared; resp != nil {
		if !w.prepare(a) {
			return false
		}
		r.stats().countErrors(resp) // only now, because Prepare may add errors
	}
	switch {
	case a.closing:
		w.flush()
		return false
	case a.encoded != nil:
		w.gather(a.encoded.b[a.sent:])
		w.hold(a.encoded)
		a.encoded = nil
	case a.fetch != nil:
		ok := w.addFetch(a.fetch)
		a.fetch.release()
		a.fetch = nil
		if !ok {
			return false
		}
	}
	return w.size < flushBytes || w.flush()
}

// addFetch collects a fetch response, and reads its records one after another.
func (w *connWriter) addFetch(f *fetchFrame) bool {
	w.adaptUnsent(f.size())
	head := f.head.b
	w.holdHead(f)
	at, left := f.sent, f.records
	for i := range f.cuts {
		cut := &f.cuts[i]
		w.gather(head[at:cut.at])
		at = cut.at
		if !w.addRecords(f, cut, left) {
			return false
		}
		left -= cut.n
		if w.size >= flushBytes && !w.flushHead(f) {
			return false
		}
	}
	w.gather(head[at:])
	return true
}

// addRecords sends or collects the records of one partition. left is the size of these and all later ones.
func (w *connWriter) addRecords(f *fetchFrame, cut *recordCut, left int) bool {
	if b, inMemory := cut.src.(BytesSource); inMemory {
		w.gather(b[cut.sent:])
		return true
	}
	sent, ok := w.sendRecords(f, cut)
	return ok && (sent || w.readRecords(f, cut, left))
}

// holdHead retains the head of a fetch response, because vecs alias it after f is released.
func (w *connWriter) holdHead(f *fetchFrame) {
	f.head.retain()
	w.hold(f.head)
}

// flushHead writes the first part of a response.
func (w *connWriter) flushHead(f *fetchFrame) bool {
	ok := w.flush()
	w.holdHead(f) // flush has released it
	return ok
}

// sendRecords lets the kernel send the records of one partition. If all are sent, it releases their source. Otherwise
// the caller must use readRecords for the rest: the error of sendfile does not tell the file's failure from the
// socket's, and only a read reports it to the source. ok is false if the connection must be closed.
func (w *connWriter) sendRecords(f *fetchFrame, cut *recordCut) (sent, ok bool) {
	if w.socket == nil || w.sealed != nil {
		return false, true
	}
	file, position, ok := cut.file()
	if !ok {
		return false, true
	}
	if !w.flushHead(f) {
		return false, false
	}
	w.arm(time.Now())
	n, err := sendFile(w.socket, file, position+int64(cut.sent), cut.n-cut.sent, true)
	w.c.srv.stats.BytesOut.Add(int64(n))
	w.c.touch(time.Now())
	cut.sent += n
	if cut.sent < cut.n {
		w.noteTimeout(err)
		return false, !errors.Is(err, os.ErrDeadlineExceeded) // a write would extend the deadline
	}
	cut.src.Release()
	cut.src = nil
	return true, true
}

// readRecords reads and sends the records of one partition in pieces, and releases their source. So a response of any
// size needs little memory, and never waits for it.
func (w *connWriter) readRecords(f *fetchFrame, cut *recordCut, left int) bool {
	src := cut.src
	cut.src = nil
	defer src.Release()
	pieces, hasPieces := src.(io.ReaderAt)
	if !hasPieces {
		w.makeRoom(cut.n, cut.n)
		start := len(w.chunk.b)
		if cut.n > 0 && !w.c.appendRecords(w.chunk, src, cut.n) {
			return false
		}
		w.gather(w.chunk.b[start+cut.sent:])
		return true
	}
	for at := cut.sent; at < cut.n; {
		if w.chunk != nil && len(w.chunk.b) == cap(w.chunk.b) && !w.flushHead(f) {
			return false
		}
		w.makeRoom(1, min(left-at, flushBytes))
		b := w.chunk.b
		piece := b[len(b):min(len(b)+cut.n-at, cap(b))]
		if n, err := pieces.ReadAt(piece, int64(at)); n < len(piece) {
			w.c.logShort(at+n, cut.n, cmp.Or(err, io.ErrUnexpectedEOF))
			return false
		}
		w.chunk.b, at = b[:len(b)+len(piece)], at+len(piece)
		w.gather(piece)
	}
	return true
}

// makeRoom makes sure that w.chunk has room for least bytes. A new one has room for want bytes if these are free.
func (w *connWriter) makeRoom(least, want int) {
	if w.chunk != nil && cap(w.chunk.b)-len(w.chunk.b) >= least {
		return
	}
	var ok bool
	if w.chunk, ok = w.c.allocateNow(want); !ok {
		w.chunk = getBuffer(max(least, scarcePiece))
		w.chunk.count(w.c.memory())
	}
	w.hold(w.chunk)
}

// appendRecords reads the records of a source into the free part of buf. It returns false if there are fewer bytes than
// the head of the response announces. The connection must then be closed, and the client retries.
func (c *Conn) appendRecords(buf *buffer, src RecordSource, announced int) bool {
	start := len(buf.b)
	n, err := src.ReadInto(buf.b[start : start+announced])
	if n != announced {
		c.logShort(n, announced, cmp.Or(err, io.ErrUnexpectedEOF))
		return false
	}
	buf.b = buf.b[:start+n]
	return true
}

// logShort logs that a connection is closed because a segment has become shorter than announced.
func (c *Conn) logShort(n, want int, err error) {
	c.srv.log.Warn("connection closed", "reason", "records could not be read", "remote", c.nc.RemoteAddr().String(),
		"listener", c.listener.Name, "bytes", n, "want", want, "err", err)
}

func (w *connWriter) gather(b []byte) {
	if len(b) > 0 {
		w.vecs = append(w.vecs, b)
		w.size += len(b)
	}
}

// hold keeps a reference to the buffer until the next flush.
func (w *connWriter) hold(b *buffer) { w.held = append(w.held, b) }

// flush writes the collected output. It returns false if the connection is broken.
func (w *connWriter) flush() bool {
	if w.size == 0 && w.c.belowTLS.held() == 0 {
		w.releaseHeld()
		return true
	}
	c := w.c
	now := time.Now()
	w.arm(now)
	c.writing.Store(clock.NanosAt(now))
	n, err := w.writeVecs()
	c.writing.Store(0)
	c.srv.stats.BytesOut.Add(n)
	c.touch(time.Now())
	w.noteTimeout(err)
	w.releaseHeld()
	return err == nil
}

func (w *connWriter) writeVecs() (int64, error) {
	if w.sealed != nil {
		return w.writeTLS()
	}
	w.pending = w.vecs
	return w.pending.WriteTo(w.c.nc)
}

// arm extends the write deadline, so that the connection is closed when the client has read nothing for the idle time,
// or at least half of it.
func (w *connWriter) arm(now time.Time) {
	if idle := w.c.srv.limits.Load().ConnectionsMaxIdle; idle > 0 && w.deadline.Sub(now) < idle/2 {
		w.deadline = now.Add(idle)
		_ = w.c.nc.SetWriteDeadline(w.deadline)
	}
}

// noteTimeout counts a connection whose write deadline has passed.
func (w *connWriter) noteTimeout(err error) {
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() && w.c.ctx.Err() == nil { // closing TLS sets a deadline
		w.c.srv.stats.ConnectionsIdled.Add(1)
	}
}

// releaseHeld releases the collected output.
func (w *connWriter) releaseHeld() {
	clear(w.vecs)
	w.vecs, w.pending, w.size, w.chunk = w.vecs[:0], nil, 0, nil
	for i, b := range w.held {
		b.release()
		w.held[i] = nil
	}
	w.held = w.held[:0]
}

// dropAll releases all output when the writer ends, including responses that were taken from the queue but not written.
func (w *connWriter) dropAll() {
	w.releaseHeld()
	for _, r := range w.batch {
		if r != nil {
			r.answer.release()
		}
	}
	w.batch = nil
}
