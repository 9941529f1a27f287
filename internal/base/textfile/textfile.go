// Package textfile reads text as people and their editors save it. Its errors name the file, the line and the cause.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// BOM is the byte order mark, as UTF-8.
const BOM = "\uFEFF"

// Error is a fault at one place of a text.
type Error struct {
	Name string // of the file or option; may be empty
	Line int    // counted from 1; 0 if the fault has no line
	Err  error
}

// Error returns the place and the cause.
func (e *Error) Error() string {
	var place []string
	if e.Name != "" {
		place = append(place, e.Name)
	}
	if e.Line > 0 {
		place = append(place, "line "+strconv.Itoa(e.Line))
	}
	if place == nil {
		return e.Err.Error()
	}
	return strings.Join(place, ", ") + ": " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Errorf returns an error of the form "name, line 3: cause".
func Errorf(name string, line int, format string, args ...any) error {
	return &Error{Name: name, Line: line, Err: fmt.Errorf(format, args...)}
}

// Read returns the text of a file, as Decode does.
func Read(path string) (string, error) { return read(path, Decode) }

// ReadCommented returns the text of a file, as DecodeCommented does.
func ReadCommented(path string) (string, error) { return read(path, DecodeCommented) }

func read(path string, decode func(string, []byte) (string, error)) (string, error) {
	data, err := os.ReadFile(path)
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return "", &Error{Name: path, Err: e.Err}
	} else if err != nil {
		return "", err
	}
	return decode(path, data)
}

// Decode returns data as UTF-8 without byte order marks, with LF at the ends of lines. The data is UTF-8, or UTF-16
// with a byte order mark. The name is for errors.
func Decode(name string, data []byte) (string, error) {
	text, err := DecodeCommented(name, data)
	if at := strings.IndexRune(text, utf8.RuneError); at >= 0 {
		return "", &Error{Name: name, Line: LineAt(text, at), Err: ErrNotUTF8}
	}
	return text, err
}

// DecodeCommented is Decode for a format with comments. It keeps bytes that are not UTF-8, because Kafka's files often
// have comments in ISO 8859-1. The caller must pass each name and value to Check.
func DecodeCommented(name string, data []byte) (string, error) {
	text, _, err := transform.String(unicode.BOMOverride(transform.Nop), string(data))
	if err != nil {
		return "", &Error{Name: name, Err: err}
	}
	text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
	if at := strings.IndexByte(text, 0); at >= 0 {
		return "", Errorf(name, LineAt(text, at), "there is a zero byte, so this is not text in UTF-8; save it as UTF-8")
	}
	// Files that were joined have a mark at the start of each part.
	return strings.TrimLeft(strings.ReplaceAll(text, "\n"+BOM, "\n"), BOM), nil
}

// ErrNotUTF8 is the error of Check.
var ErrNotUTF8 = errors.New("a character is not UTF-8, or an editor has replaced it; type it again, and save it as UTF-8")

// Check refuses text with bytes that are not UTF-8, because a password must never change in silence. It also refuses
// U+FFFD, which an editor leaves of such a byte when it saves the file as UTF-8.
func Check(text string) error {
	if strings.ContainsRune(text, utf8.RuneError) {
		return ErrNotUTF8
	}
	return nil
}

// HasUTF16BOM reports whether data begins with a byte order mark of UTF-16.
func HasUTF16BOM(data []byte) bool {
	return bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff"))
}

// Lines yields the lines of decoded text that are not blank, with their numbers and without white space around them.
func Lines(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		n := 0
		for line := range strings.Lines(text) {
			n++
			if line = strings.TrimSpace(line); line != "" && !yield(n, line) {
				return
			}
		}
	}
}

// LineAt returns the number of the line that has the byte at the offset.
func LineAt(text string, offset int) int {
	return strings.Count(text[:max(0, min(offset, len(text)))], "\n") + 1
}

// Int reads a whole number of the given size in bits. It is decimal, also with leading zeros, and may have white
// space around it.
func Int(value string, bits int) (int64, error) {
	value = strings.TrimSpace(value)
	n, err := strconv.ParseInt(value, 10, bits)
	switch {
	case value == "":
		return 0, errors.New("a number is missing")
	case errors.Is(err, strconv.ErrRange):
		return 0, fmt.Errorf("%s is out of range: the limit is %d", value, n)
	case err != nil:
		return 0, fmt.Errorf("%q is not a whole number", value)
	}
	return n, nil
}
