package config

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"

	"klamm/internal/base/textfile"
)

// property is one entry of a properties file.
type property struct {
	key, value string
	line       int // where the entry begins, counted from 1
}

// parseProperties reads Java's properties format: # and ! comments, key and value separated by =, : or white space,
// lines continued by an odd number of backslashes at their end, and the escapes \t \n \r \f \uXXXX. It also returns
// the places where the text is valid but probably not meant. The name is for these and for errors.
func parseProperties(name string, data []byte) (out []property, doubts []Warning, err error) {
	text, err := textfile.DecodeCommented(name, data)
	if err != nil {
		return nil, nil, err
	}
	lines := strings.Split(text, "\n")
	earlier := map[string]property{}
	for i := 0; i < len(lines); i++ {
		start := i + 1
		line := strings.TrimLeft(lines[i], " \t\f")
		if line == "" || line == `\` || line[0] == '#' || line[0] == '!' {
			continue
		}
		var whole strings.Builder
		for continued(line) {
			whole.WriteString(line[:len(line)-1])
			if line = ""; i+1 < len(lines) {
				i++
				line = strings.TrimLeft(lines[i], " \t\f")
			}
		}
		p, err := parseProperty(whole.String() + line)
		if err != nil {
			return nil, nil, &textfile.Error{Name: name, Line: start, Err: err}
		}
		p.line = start
		doubt := func(line int, format string, args ...any) {
			doubts = append(doubts, Warning{p.key, textfile.Errorf(name, line, format, args...).Error()})
		}
		if continued(strings.TrimRight(line, " \t")) {
			const cause = "white space follows the backslash, so %s does not go on in the next line: remove it"
			if strings.HasSuffix(p.key, "jaas.config") && !strings.Contains(p.value, ";") {
				return nil, nil, textfile.Errorf(name, i+1, cause, p.key)
			}
			doubt(i+1, cause, p.key)
		}
		if strings.Contains(p.value, " #") || strings.Contains(p.value, "\t#") {
			doubt(start, "the text from # on is part of the value of %s: a comment needs a line of its own", p.key)
		}
		if e, twice := earlier[p.key]; twice && strings.TrimSpace(e.value) != strings.TrimSpace(p.value) {
			doubt(start, "%s is set again, so its value in line %d is ignored", p.key, e.line)
		}
		earlier[p.key], out = p, append(out, p)
	}
	return out, doubts, nil
}

func continued(line string) bool {
	n := len(line) - len(strings.TrimRight(line, `\`))
	return n%2 == 1
}

// parseProperty splits a logical line at the first separator that is not escaped.
func parseProperty(line string) (property, error) {
	if err := textfile.Check(line); err != nil {
		return property{}, err
	}
	end := 0
	for end < len(line) && !strings.ContainsRune("=: \t\f", rune(line[end])) {
		if line[end] == '\\' {
			end++
		}
		end++
	}
	end = min(end, len(line))
	rest := strings.TrimLeft(line[end:], " \t\f")
	if rest != "" && (rest[0] == '=' || rest[0] == ':') {
		rest = strings.TrimLeft(rest[1:], " \t\f")
	}
	key, err := unescape(line[:end])
	if err != nil {
		return property{}, err
	}
	value, err := unescape(rest)
	return property{key: strings.TrimFunc(key, invisible), value: value}, err
}

// invisible reports the characters that come with text from web pages, and would make a key unknown.
func invisible(r rune) bool {
	return r > unicode.MaxASCII && (unicode.IsSpace(r) || unicode.Is(unicode.Cf, r))
}

var errEscape = errors.New(`\u is not followed by four hexadecimal digits: write a backslash as \\`)

func unescape(s string) (string, error) {
	if !strings.Contains(s, `\`) {
		return s, nil
	}
	var units []uint16 // of \u escapes not written yet: two may form one character
	var b strings.Builder
	flush := func() {
		b.WriteString(string(utf16.Decode(units)))
		units = units[:0]
	}
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' || i+1 == len(s) {
			flush()
			b.WriteByte(s[i])
			continue
		}
		i++
		if s[i] == 'u' {
			if i+5 > len(s) {
				return "", errEscape
			}
			n, err := strconv.ParseUint(s[i+1:i+5], 16, 16)
			if err != nil {
				return "", errEscape
			}
			units = append(units, uint16(n))
			i += 4
			continue
		}
		flush()
		if j := strings.IndexByte("tnrf", s[i]); j >= 0 {
			b.WriteByte("\t\n\r\f"[j])
		} else {
			b.WriteByte(s[i])
		}
	}
	flush()
	return b.String(), nil
}

// ParseProperties parses text in Java's properties format. If a key is set twice, the last value counts.
func ParseProperties(text string) (map[string]string, error) {
	list, _, err := parseProperties("", []byte(text))
	return byKey(list), err
}

// ReadProperties is ParseProperties for a file. It also returns warnings about lines that are probably not meant.
func ReadProperties(path string) (map[string]string, []Warning, error) {
	list, doubts, err := readProperties(path)
	return byKey(list), doubts, err
}

func readProperties(path string) ([]property, []Warning, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, nil, err
	}
	return parseProperties(path, data)
}

func byKey(list []property) map[string]string {
	m := make(map[string]string, len(list))
	for _, p := range list {
		m[p.key] = p.value
	}
	return m
}
