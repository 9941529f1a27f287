package kafkatool

import (
	"bufio"
	"bytes"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// lineReader converts lines to records (Kafka: LineMessageReader).
type lineReader struct {
	key, headers, ignoreErrors       bool
	keyEnd, headersEnd, headerKeyEnd string
	betweenHeaders                   *regexp.Regexp
	null                             string
	hasNull                          bool

	in      *bufio.Reader
	line    string // the current line
	number  int    // of the current line
	afterCR bool   // the last byte was a carriage return
}

func (c *call) lineReader() (*lineReader, error) {
	if class := c.value("line-reader"); class != "" && kafkaClass(class) != "LineMessageReader" {
		return nil, says("klamm does not have the reader %s. Omit --line-reader, or use Kafka's own tool.", class)
	}
	p, err := readProperties(c.value("reader-config"), c.all("property"))
	if err != nil {
		return nil, err
	}
	l := &lineReader{in: c.stdin,
		key: p.enabled("parse.key", false), headers: p.enabled("parse.headers", false), ignoreErrors: p.enabled("ignore.error", false),
		keyEnd: p.text("key.separator", "\t"), headersEnd: p.text("headers.delimiter", "\t"), headerKeyEnd: p.text("headers.key.separator", ":")}
	l.null, l.hasNull = p["null.marker"]
	between := p.text("headers.separator", ",")
	if between == l.headersEnd || between == l.headerKeyEnd || l.headersEnd == l.headerKeyEnd {
		return nil, says("headers.delimiter, headers.separator and headers.key.separator must differ from each other.")
	}
	if l.hasNull && slices.Contains([]string{l.keyEnd, between, l.headersEnd, l.headerKeyEnd}, l.null) {
		return nil, says("null.marker must differ from key.separator and from the separators of headers.")
	}
	if l.betweenHeaders, err = regexp.Compile(between); err != nil {
		return nil, says("headers.separator must be a regular expression: %v", err)
	}
	return l, nil
}

// next returns the record of the next line, or io.EOF.
func (l *lineReader) next() (r *kgo.Record, err error) {
	if l.line, err = l.readLine(); err != nil {
		return nil, err
	}
	l.number++
	r, rest := &kgo.Record{}, l.line
	if l.headers {
		text, err := l.cutField(&rest, l.headersEnd, "headers delimiter")
		if text != nil {
			r.Headers, err = l.parseHeaders(string(text))
		}
		if err != nil {
			return nil, err
		}
	}
	if l.key {
		if r.Key, err = l.cutField(&rest, l.keyEnd, "key separator"); err != nil {
			return nil, err
		}
	}
	r.Value = l.bytes(rest)
	return r, nil
}

// readLine returns the next line. As in Java, a line ends with a line feed, a carriage return, or both.
func (l *lineReader) readLine() (string, error) {
	var line strings.Builder
	for {
		if _, err := l.in.Peek(1); err == io.EOF && line.Len() > 0 {
			return line.String(), nil
		} else if err != nil {
			return "", err
		}
		data, _ := l.in.Peek(l.in.Buffered())
		end := lineEnd(data)
		line.Write(data[:end])
		endsPair := l.afterCR && data[0] == '\n'
		l.afterCR = end < len(data) && data[end] == '\r'
		_, _ = l.in.Discard(min(end+1, len(data))) // it is in the buffer
		if end < len(data) && !endsPair {
			return line.String(), nil
		}
	}
}

// lineEnd returns the index of the first line feed or carriage return, or else the length.
func lineEnd(data []byte) int {
	data, _, _ = bytes.Cut(data, []byte("\n"))
	data, _, _ = bytes.Cut(data, []byte("\r"))
	return len(data)
}

// cutField removes a field and its separator from the start of a text. It returns nil for a null or missing field.
func (l *lineReader) cutField(text *string, separator, separatorName string) ([]byte, error) {
	if field, rest, found := strings.Cut(*text, separator); found {
		*text = rest
		return l.bytes(field), nil
	}
	if l.ignoreErrors {
		return nil, nil
	}
	return nil, says("org.apache.kafka.common.KafkaException: No %s found on line number %d: '%s'", separatorName, l.number, l.line)
}

func (l *lineReader) parseHeaders(text string) (headers []kgo.RecordHeader, _ error) {
	for _, pair := range withoutEmptyEnd(l.betweenHeaders.Split(text, -1)) {
		switch key, value, found := strings.Cut(pair, l.headerKeyEnd); {
		case !found && l.ignoreErrors:
			headers = append(headers, kgo.RecordHeader{Key: key})
		case !found:
			return nil, says("org.apache.kafka.common.KafkaException: No header key separator found in pair '%s' on line number %d", pair, l.number)
		case l.bytes(key) == nil:
			return nil, says("Line %d has the null marker as the key of a header. Only its value can be null.", l.number)
		default:
			headers = append(headers, kgo.RecordHeader{Key: key, Value: l.bytes(value)})
		}
	}
	return headers, nil
}

func (l *lineReader) bytes(s string) []byte {
	if l.hasNull && s == l.null {
		return nil
	}
	return []byte(s)
}
