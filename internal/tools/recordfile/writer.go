package recordfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"unicode"
	"unicode/utf8"
)

// Writer writes records. The caller ends with Finish or Abort.
type Writer struct {
	out     *bufio.Writer
	line    bytes.Buffer
	enc     *json.Encoder // writes to line
	maxLine int
	records int // the line of the last one lacks its end, which may get a mark
}

// NewWriter returns a Writer that writes to out.
func NewWriter(out io.Writer) *Writer {
	w := &Writer{out: bufio.NewWriterSize(out, 64<<10), maxLine: MaxLine}
	w.enc = json.NewEncoder(&w.line)
	w.enc.SetEscapeHTML(false)
	return w
}

type writtenLine struct {
	Partition int32           `json:"partition"`
	Offset    int64           `json:"offset"`
	Timestamp int64           `json:"timestamp"`
	Key       any             `json:"key"`
	Value     any             `json:"value"`
	Headers   []writtenHeader `json:"headers,omitempty"`
}

type writtenHeader struct {
	Key   any `json:"key"`
	Value any `json:"value"`
}

// Write writes the line of a record. It refuses one that a Reader would refuse for its length.
func (w *Writer) Write(r *Record) error {
	if len(r.Headers) > maxHeaders {
		return fmt.Errorf("the record at offset %d of partition %d has more than %d headers; read it with klamm consume",
			r.Offset, r.Partition, maxHeaders)
	}
	l := writtenLine{r.Partition, r.Offset, r.Timestamp, encodeBytes(r.Key), encodeBytes(r.Value), nil}
	for _, h := range r.Headers {
		l.Headers = append(l.Headers, writtenHeader{encodeBytes([]byte(h.Key)), encodeBytes(h.Value)})
	}
	w.line.Reset()
	if err := w.enc.Encode(l); err != nil {
		return err
	}
	if w.line.Len()-len("\n") > w.maxLine {
		return fmt.Errorf("the record at offset %d of partition %d is too large for a line of %d MiB; "+
			"read it with klamm consume", r.Offset, r.Partition, w.maxLine>>20)
	}
	w.endLine("")
	w.records++
	_, err := w.out.Write(bytes.TrimSuffix(w.line.Bytes(), []byte("}\n")))
	return err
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

func encodeBytes(b []byte) any {
	switch {
	case b == nil:
		return nil
	case utf8.Valid(b) && !bytes.ContainsFunc(b, isBinary):
		return string(b)
	}
	return map[string][]byte{"base64": b}
}

// isBinary recognizes data that is UTF-8 by chance, such as a small integer. JSON would need six bytes for each byte.
func isBinary(r rune) bool { return unicode.IsControl(r) && r != '\t' && r != '\n' && r != '\r' }
