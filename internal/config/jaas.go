package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"klamm/internal/base/textfile"
)

// LoginModule is one entry of JAAS: a Java class and its options.
type LoginModule struct {
	Class   string
	Options map[string]string
}

// String returns the entry as the value of a setting. It has the passwords.
func (m LoginModule) String() string {
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`)
	text := m.Class + " required"
	for _, name := range slices.Sorted(maps.Keys(m.Options)) {
		text += ` "` + quote.Replace(name) + `"="` + quote.Replace(m.Options[name]) + `"`
	}
	return text + ";"
}

// hasPassword reports whether the module only holds a name and a password. In Java such modules serve each other's
// mechanisms, too.
func (m LoginModule) hasPassword() bool {
	return m.Class == loginModules["PLAIN"] || m.Class == loginModules["SCRAM-SHA-256"] || m.Class == digestModule
}

// ParseLoginModule parses a value of sasl.jaas.config (Kafka: JaasConfig). Errors do not repeat the text, because it
// has passwords.
func ParseLoginModule(text string) (LoginModule, error) {
	return readJAAS(text, false, func(s *jaasScanner) (LoginModule, error) {
		m, err := s.module()
		if err == nil && s.kind != jaasEnd {
			err = errors.New("more text follows the semicolon")
		}
		return m, err
	})
}

// parseJAAS parses an entry that must have the given module.
func parseJAAS(text, module string) (Login, error) {
	m, err := ParseLoginModule(text)
	if err != nil {
		return Login{}, fmt.Errorf(`must be one entry like %s required username="name" password="secret"; but %w`, module, errors.Unwrap(err))
	}
	if m.Class != module && !(m.hasPassword() && LoginModule{Class: module}.hasPassword()) {
		return Login{}, fmt.Errorf("names login module %s, where %s is needed", m.Class, module)
	}
	l := Login{Users: map[string]string{}, Options: map[string]string{}}
	for option, v := range m.Options {
		switch name, isUser := strings.CutPrefix(option, "user_"); {
		case isUser:
			if m.Class == loginModules["PLAIN"] {
				l.Users[name] = v
			}
		case option == "username":
			l.Username = v
		case option == "password":
			l.Password = v
		default:
			l.Options[option] = v
		}
	}
	return l, nil
}

// readJAAS parses by Java's grammar. If that fails, it tries again with the forms that people write and Java refuses,
// such as a number or a path without quotes. The error is a *textfile.Error.
func readJAAS[T any](text string, isFile bool, parse func(*jaasScanner) (T, error)) (v T, failure error) {
	furthest := -1
	for _, lenient := range []bool{false, true} {
		s := &jaasScanner{text: text, isFile: isFile, lenient: lenient}
		s.next(false)
		var err error
		if v, err = parse(s); err == nil {
			return v, nil
		}
		if s.openQuote > 0 {
			s.start, err = s.openQuote, errors.New("a quote is not closed")
		}
		if s.start >= furthest {
			furthest, failure = s.start, &textfile.Error{Line: textfile.LineAt(text, s.start), Err: err}
		}
	}
	return v, failure
}

// The kinds of tokens, besides single characters.
const (
	jaasEnd rune = -1 - iota
	jaasText
)

// jaasScanner splits text as Java's StreamTokenizer does.
type jaasScanner struct {
	text            string
	isFile, lenient bool
	start, at       int    // of the token, and of the rest
	kind            rune   // of the token
	value           string // of a jaasText
	openQuote       int    // place after the first quote that was not closed; 0 for none
}

// module reads a class, its flag and its options, with the semicolon.
func (s *jaasScanner) module() (LoginModule, error) {
	m := LoginModule{Class: s.value, Options: map[string]string{}}
	if s.kind != jaasText {
		return m, s.missing("the class of a login module")
	}
	s.next(false)
	if s.kind == '{' && !s.isFile {
		return m, errors.New("it has the braces of a JAAS file: keep only the text between them")
	}
	if !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, strings.ToLower(s.value)) {
		return m, s.missing("the word required after the class")
	}
	for s.next(false); s.kind != ';'; s.next(false) {
		name := s.value
		if s.kind != jaasText {
			return m, s.missing(fmt.Sprintf("the semicolon or option number %d", len(m.Options)+1))
		}
		if s.next(false); s.kind != '=' {
			return m, s.missing(fmt.Sprintf("a semicolon, or the = of option number %d,", len(m.Options)+1))
		}
		if s.next(true); s.kind != jaasText {
			return m, s.missing(fmt.Sprintf("the value of option number %d", len(m.Options)+1))
		}
		if err := textfile.Check(name + s.value); err != nil {
			return m, err
		}
		m.Options[name] = s.value
	}
	s.next(false)
	return m, nil
}

// missing returns the error for a token that is not the expected one.
func (s *jaasScanner) missing(what string) error {
	switch {
	case s.kind == jaasEnd && !s.isFile:
		return fmt.Errorf("%s is missing at its end (in a properties file, each line of an entry but the last ends with a backslash)", what)
	case s.kind == '\\':
		return errors.New("it has a backslash outside quotes, which continues a line only at the end of a line of a properties file")
	case strings.ContainsAny(s.value, "“”„‘’"):
		return errors.New(`it has typographic quotes where " belongs`)
	}
	return fmt.Errorf("%s is missing", what)
}

// next reads a token. isValue is true if it follows an equals sign.
func (s *jaasScanner) next(isValue bool) {
	s.skip(isValue && s.lenient)
	s.start, s.value = s.at, ""
	if s.at == len(s.text) {
		s.kind = jaasEnd
		s.start = len(strings.TrimRight(s.text, " \t\r\n"))
		return
	}
	r, size := utf8.DecodeRuneInString(s.text[s.at:])
	switch {
	case r == '"' || r == '\'':
		s.at++
		s.kind, s.value = jaasText, s.quoted(r)
	case s.inWord(r, isValue) && (s.lenient || !strings.ContainsRune("0123456789.-", r)):
		n := strings.IndexFunc(s.text[s.at:], func(r rune) bool { return !s.inWord(r, isValue) })
		if n < 0 {
			n = len(s.text) - s.at
		}
		s.kind, s.value = jaasText, s.text[s.at:s.at+n]
		s.at += n
	default:
		s.kind = r
		s.at += size
	}
}

func (s *jaasScanner) inWord(r rune, isValue bool) bool {
	switch {
	case !s.lenient:
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r >= 0xa0 || strings.ContainsRune("._$-*", r)
	case isValue:
		return r > ' ' && r != ';' && r != '"'
	}
	return r > ' ' && !strings.ContainsRune(`;"={}\`, r)
}

// skip passes white space and comments. In Java a single slash begins a comment, too.
func (s *jaasScanner) skip(keepSlash bool) {
	for s.at < len(s.text) {
		rest, n := s.text[s.at:], 1
		switch {
		case rest[0] <= ' ':
		case strings.HasPrefix(rest, "/*"):
			comment, _, _ := strings.Cut(rest[2:], "*/")
			n = min(len(comment)+4, len(rest))
		case rest[0] == '/' && !keepSlash, rest[0] == '#' && s.lenient && s.isFile && !keepSlash:
			if rest[0] == '/' && !s.lenient {
				n = min(2, len(rest)) // Java passes the next character, even if it ends the line
			}
			for n < len(rest) && rest[n] != '\r' && rest[n] != '\n' {
				n++
			}
		default:
			return
		}
		s.at += n
	}
}

// quoted reads up to the closing quote. In Java the end of the line closes it, too.
func (s *jaasScanner) quoted(quote rune) string {
	var out strings.Builder
	for s.at < len(s.text) {
		r, size := utf8.DecodeRuneInString(s.text[s.at:])
		if (r == '\n' || r == '\r') && (!s.lenient || s.isFile) {
			break
		}
		s.at += size
		switch {
		case r == quote:
			return out.String()
		case r == '\\' && s.at < len(s.text):
			r = s.escaped()
		}
		out.WriteRune(r)
	}
	if s.openQuote == 0 {
		s.openQuote = s.start + 1
	}
	return out.String()
}

// escaped reads what follows a backslash: an octal number up to 377, a letter of C's escapes, or any character.
func (s *jaasScanner) escaped() rune {
	r, size := utf8.DecodeRuneInString(s.text[s.at:])
	s.at += size
	if i := strings.IndexRune("abfnrtv", r); i >= 0 {
		return rune("\a\b\f\n\r\t\v"[i])
	}
	if r < '0' || r > '7' {
		return r
	}
	r -= '0'
	for digits := 1; digits < 3 && r < 0o40 && s.at < len(s.text) && s.text[s.at] >= '0' && s.text[s.at] <= '7'; digits++ {
		r = r*8 + rune(s.text[s.at]-'0')
		s.at++
	}
	return r
}
