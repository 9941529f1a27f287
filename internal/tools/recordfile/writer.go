package recordfile

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"fmt"
	"io"
	"strconv"
	"unicode/utf8"
)

// Writer writes records. The caller ends with Finish or Abort.
type Writer struct {
	out     *bufio.Writer
	line    []byte
	maxLine int
	records int // the line of the last one lacks its end, which may get a mark
}

// NewWriter returns a Writer that writes to out.
func NewWriter(out io.Writer) *Writer {
	return &Writer{out: bufio.NewWriterSize(out, 64<<10), maxLine: MaxLine}
}

// Write writes the line of a record. It refuses one that a Reader would refuse for its length.
func (w *Writer) Write(r *Record) error {
	if len(r.Headers) > maxHeaders {
		return fmt.Errorf("the record at offset %d of partition %d has more than %d headers; read it with klamm consume",
			r.Offset, r.Partition, maxHeaders)
	}
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	if size <= w.maxLine { // the line of a larger record need not be built
		w.line = appendRecord(w.line[:0], r)
		size = len(w.line) + len("}")
	}
	if size > w.maxLine {
		return fmt.Errorf("the record at offset %d of partition %d is too large for a line of %d MiB; "+
			"read it with klamm consume", r.Offset, r.Partition, w.maxLine>>20)
	}
	w.endLine("")
	w.records++
	_, err := w.out.Write(w.line)
	return err
}

// appendRecord appends the line of a record without its closing bracket.
func appendRecord(b []byte, r *Record) []byte {
	b = strconv.AppendInt(append(b, `{"partition":`...), int64(r.Partition), 10)
	b = strconv.AppendInt(append(b, `,"offset":`...), r.Offset, 10)
	b = strconv.AppendInt(append(b, `,"timestamp":`...), r.Timestamp, 10)
	b = appendBytes(append(b, `,"key":`...), r.Key)
	b = appendBytes(append(b, `,"value":`...), r.Value)
	before := `,"headers":[`
	for _, h := range r.Headers {
		b = appendBytes(append(append(b, before...), `{"key":`...), []byte(h.Key))
		b = append(appendBytes(append(b, `,"value":`...), h.Value), '}')
		before = ","
	}
	if len(r.Headers) > 0 {
		b = append(b, ']')
	}
	return b
}

// endLine ends the line of the last record, if there is one. The next write reports an error.
func (w *Writer) endLine(m mark) {
	if w.records == 0 {
		return
	}
	if w.records == 1 && m == "" {
		m = markFirst
	}
	if m != "" {
		_, _ = w.out.WriteString("," + markKey + ":" + string(m))
	}
	_, _ = w.out.WriteString("}\n")
}

// Finish marks the export as whole, and writes the buffered lines.
func (w *Writer) Finish() error {
	w.endLine(markLast)
	return w.out.Flush()
}

// Abort ends with a line that a Reader refuses, because lines in a pipe cannot be taken back.
func (w *Writer) Abort() error {
	w.endLine("")
	_, _ = w.out.WriteString("{" + markKey + ":" + string(markFailed) + "}\n") // Flush reports the error
	return w.out.Flush()
}

func appendBytes(b, data []byte) []byte {
	if data == nil {
		return append(b, "null"...)
	}
	if !isText(data) {
		return append(base64.StdEncoding.AppendEncode(append(b, base64Start...), data), base64End...)
	}
	start := len(b)
	b, _ = jsontext.AppendQuote(b, data) // text is valid
	// Some programs end a line at these separators.
	for _, s := range [...][2]string{{"\u2028", `\u2028`}, {"\u2029", `\u2029`}} {
		if bytes.Contains(data, []byte(s[0])) {
			b = append(b[:start], bytes.ReplaceAll(b[start:], []byte(s[0]), []byte(s[1]))...)
		}
	}
	return b
}

// isText reports whether data is UTF-8 without control characters other than tab, CR and LF. Other data may be UTF-8
// by chance, such as a small integer, and JSON would need six bytes for each of its bytes.
func isText(data []byte) bool {
	for i, c := range data {
		if c-' ' < 0x7f-' ' { // most are printable ASCII
			continue
		}
		isC1 := c < 0xa0 && i > 0 && data[i-1] == 0xc2 // U+0080 to U+009F
		if c < 0x80 && c != '\t' && c != '\n' && c != '\r' || isC1 {
			return false
		}
	}
	return utf8.Valid(data)
}
