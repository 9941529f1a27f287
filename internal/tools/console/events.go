package console

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"hash/crc32"
	"net/http"
	"strings"
	"sync"
	"time"
)

// events sends server-sent events to a browser, compressed if the browser accepts that.
type events struct {
	w              http.ResponseWriter
	compact        bool
	checksum, size uint32 // of the uncompressed text, for the end of the gzip file
}

// gzipHeader begins a gzip file without a name and a time (RFC 1952).
const gzipHeader = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff"

// AcceptsGzip reports whether the response may be compressed. It ignores a gzip with a weight, which may be zero. Every
// client accepts an uncompressed response.
func AcceptsGzip(r *http.Request) bool {
	for coding := range strings.SplitSeq(r.Header.Get("Accept-Encoding"), ",") {
		if strings.TrimSpace(coding) == "gzip" {
			return true
		}
	}
	return false
}

// newEvents begins the response. The caller must close it.
func newEvents(w http.ResponseWriter, r *http.Request) *events {
	e := &events{w: w, compact: AcceptsGzip(r)}
	w.Header().Set("Content-Type", "text/event-stream")
	unbuffered(w)
	if e.compact {
		w.Header().Set("Content-Encoding", "gzip")
		_, _ = w.Write([]byte(gzipHeader)) // the first event reports an error
	}
	return e
}

// compressors are shared, because each needs a megabyte and is only used for moments.
var compressors = sync.Pool{New: func() any {
	w, _ := flate.NewWriter(nil, flate.BestSpeed) // this level is valid
	return w
}}

// compressed returns a part of a deflate stream that does not refer to earlier parts, and ends at a byte.
func compressed(text string) []byte {
	var out bytes.Buffer
	w := compressors.Get().(*flate.Writer)
	defer compressors.Put(w)
	w.Reset(&out)
	_, _ = w.Write([]byte(text)) // a buffer takes everything
	_ = w.Flush()
	return out.Bytes()
}

// lineEnds unifies the ends of lines. In events a carriage return alone ends a line, too, and a record could continue
// with fields of its own.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// eventOf returns a server-sent event. Each line of the text has its own field.
func eventOf(name, text string) string {
	return "event: " + name + "\ndata:" + strings.ReplaceAll(lineEnds.Replace(text), "\n", "\ndata:") + "\n\n"
}

// send writes one event at once. It fails if the browser does not read.
func (e *events) send(name, text string) error {
	event := []byte(eventOf(name, text))
	if e.compact {
		e.checksum = crc32.Update(e.checksum, crc32.IEEETable, event)
		e.size += uint32(len(event))
		event = compressed(string(event))
	}
	return e.write(event)
}

// lastBlock is an empty block that ends a deflate stream (RFC 1951).
const lastBlock = "\x01\x00\x00\xff\xff"

// close ends the gzip file. Without its end, a client reports a truncated response.
func (e *events) close() {
	if e.compact {
		end := binary.LittleEndian.AppendUint32([]byte(lastBlock), e.checksum)
		_ = e.write(binary.LittleEndian.AppendUint32(end, e.size)) // usually the browser has left
	}
}

func (e *events) write(b []byte) error {
	out := http.NewResponseController(e.w)
	if err := out.SetWriteDeadline(time.Now().Add(pageTimeout)); err != nil {
		return err
	}
	if _, err := e.w.Write(b); err != nil {
		return err
	}
	return out.Flush()
}
