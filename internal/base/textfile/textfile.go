// Package textfile reads text as people and their editors save it. Its errors name the file, the line and the cause.
package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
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
func Read(path string) (string, error) {
	data, err := os.ReadFile(path)
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return "", &Error{Name: path, Err: e.Err}
	} else if err != nil {
		return "", err
	}
	return Decode(path, data)
}

// Decode returns data as UTF-8 without byte order marks, with LF at the ends of lines. It reads UTF-8, UTF-16 and
// UTF-32. A line that is none of them is ISO 8859-1, in which Java reads properties. The name is for errors.
func Decode(name string, data []byte) (string, error) {
	text := string(data)
	if width, order := wide(data); width > 0 {
		var whole bool
		if text, whole = narrow(data, width, order); !whole {
			return "", Errorf(name, strings.Count(text, "\n")+1,
				"the text begins in %s, but does not go on in it; save it as UTF-8", Encoding(data))
		}
	}
	text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
	var out strings.Builder
	out.Grow(len(text))
	n := 0
	for line := range strings.Lines(text) {
		n++
		if strings.Contains(line, "\x00") {
			if err := CheckKind(name, data); err != nil {
				return "", err
			}
			return "", Errorf(name, n, "there is a zero byte, so this is not text, or it mixes UTF-16 with another encoding; save it as UTF-8")
		}
		// Files that were joined have a mark at the start of each part.
		for strings.HasPrefix(line, BOM) {
			line = line[len(BOM):]
		}
		if utf8.ValidString(line) {
			out.WriteString(line)
			continue
		}
		for i := range len(line) {
			out.WriteRune(rune(line[i]))
		}
	}
	return out.String(), nil
}

// Encoding returns "UTF-16" or "UTF-32" if data begins like text in that encoding, and otherwise "".
func Encoding(data []byte) string {
	if width, _ := wide(data); width > 0 {
		return "UTF-" + strconv.Itoa(8*width)
	}
	return ""
}

// wide returns the size and byte order of the code units of UTF-16 or UTF-32, or 0.
func wide(data []byte) (int, binary.ByteOrder) {
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe\x00\x00")):
		return 4, binary.LittleEndian
	case bytes.HasPrefix(data, []byte("\x00\x00\xfe\xff")):
		return 4, binary.BigEndian
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		return 2, binary.LittleEndian
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		return 2, binary.BigEndian
	case len(data) < 4:
	// Without a mark, two ASCII characters give it away.
	case data[1] == 0 && data[3] == 0 && plain(data[0]) && plain(data[2]):
		return 2, binary.LittleEndian
	case data[0] == 0 && data[2] == 0 && plain(data[1]) && plain(data[3]):
		return 2, binary.BigEndian
	}
	return 0, nil
}

func plain(b byte) bool { return b >= ' ' && b <= '~' || b == '\t' || b == '\n' || b == '\r' }

// narrow converts to UTF-8. If the data is not wholly in its encoding, it returns the part before the fault and false.
func narrow(data []byte, width int, order binary.ByteOrder) (string, bool) {
	// A line that a shell has appended in ASCII would be read as Chinese characters.
	ascii := len(data)
	for ascii > 0 && plain(data[ascii-1]) {
		ascii--
	}
	whole := len(data)-ascii < 6 || data[len(data)-1] != '\n'
	if !whole {
		data = data[:(ascii+width-1)/width*width]
	}
	var out strings.Builder
	for ; len(data) >= width; data = data[width:] {
		r := rune(order.Uint16(data))
		if width == 4 {
			r = rune(order.Uint32(data))
		} else if utf16.IsSurrogate(r) && len(data) >= 4 {
			if pair := utf16.DecodeRune(r, rune(order.Uint16(data[2:]))); pair != utf8.RuneError {
				r, data = pair, data[2:]
			}
		}
		if !utf8.ValidRune(r) {
			return out.String(), false
		}
		out.WriteRune(r)
	}
	return out.String(), whole && len(data) == 0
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
