package schemadiff

import (
	"errors"
	"slices"
	"strings"

	"klamm/internal/schema"
)

var errNoProtobuf = errors.New("is not valid Protobuf")

// addProtobuf adds a line for each statement. It reads tokens, because a compiler would need the imported files.
func (l *layout) addProtobuf(text string, root *place) error {
	var (
		statement []string
		comments  []string // lines that wait for the statement that they describe
		brackets  int      // open inside the statement
		lastEnd   = -1     // of the previous statement, if a comment may still follow on its line
	)
	scope := func() *place {
		if len(l.open) == 0 {
			return root
		}
		return l.open[len(l.open)-1].place
	}
	addComments := func(p *place) {
		for _, comment := range comments {
			l.add(comment, p)
		}
		comments = nil
	}
	for at, token := range schema.ProtobufTokens(text) {
		if len(l.lines)+len(comments) > maxLines {
			return errTooLong
		}
		end := -1
		switch isValue := brackets > 0 || len(statement) > 0 && statement[len(statement)-1] == "="; {
		case strings.HasPrefix(token, "//") || strings.HasPrefix(token, "/*"):
			for comment := range strings.Lines(token) {
				comments = append(comments, strings.TrimSpace(comment))
			}
			if lastEnd >= 0 && !strings.Contains(text[lastEnd:at], "\n") {
				addComments(l.last().place)
			}
		case token == "[" || token == "{" && isValue:
			statement, brackets = append(statement, token), brackets+1
		case brackets > 0 && (token == "]" || token == "}"):
			statement, brackets = append(statement, token), brackets-1
		case brackets > 0 || token != ";" && token != "{" && token != "}":
			statement = append(statement, token)
		case token == "}":
			if len(statement) > 0 || len(l.open) == 0 {
				return errNoProtobuf
			}
			addComments(scope())
			l.end("}")
			end = at + 1
		case len(statement) > 0:
			p := scope()
			if name := declaredName(statement, token == "{"); name != "" {
				p = l.newPlace(p, name)
				p.isOneof = token == "{" && statement[0] == "oneof"
			}
			addComments(p)
			if token == "{" {
				l.begin(joined(statement)+" {", p)
			} else {
				l.add(joined(statement)+";", p)
			}
			statement, end = nil, at+1
		case token == "{":
			return errNoProtobuf
		}
		lastEnd = end
	}
	if len(statement) > 0 || len(l.open) > 0 {
		return errNoProtobuf
	}
	addComments(root)
	return nil
}

// declaredName returns the name that a statement declares, or "" for one such as an option or an import.
func declaredName(statement []string, hasBody bool) string {
	equals := slices.Index(statement, "=")
	switch {
	case statement[0] == "option" && equals > 1, equals > 0 && slices.Contains(statement[:equals], "["):
		return ""
	case equals > 0 && equals+1 < len(statement) && strings.ContainsAny(statement[equals+1][:1], "-0123456789"):
		return statement[equals-1] // a field, a group or a value of an enum
	case statement[0] == "rpc" && len(statement) > 1:
		return statement[1]
	case hasBody:
		return strings.TrimPrefix(statement[len(statement)-1], ".")
	}
	return ""
}

// joined returns the tokens of a statement with the usual spaces.
func joined(tokens []string) string {
	var b strings.Builder
	for i, token := range tokens {
		isTight := i == 0 || strings.Contains("([<-", tokens[i-1]) || strings.Contains(")]<>,:;", token) ||
			tokens[i-1] == ")" && token[0] == '.' || i == 2 && tokens[0] == "rpc" && token == "("
		if !isTight {
			b.WriteByte(' ')
		}
		b.WriteString(token)
	}
	return b.String()
}
