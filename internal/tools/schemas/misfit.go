package schemas

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"klamm/internal/base/spelling"
)

// This file has the errors for a document that does not fit its schema.

var (
	errTwice       = errors.New("it occurs twice")
	errTooMuchWork = errors.New("its unions have too many branches to try, or its defaults are too large")
)

// fieldError is a fault below the top of a document. Each one is a step of its path.
type fieldError struct {
	step string // such as .address or [2]
	err  error
}

func (e *fieldError) Error() string {
	var path strings.Builder
	for {
		path.WriteString(e.step)
		inner, ok := e.err.(*fieldError)
		if !ok {
			return fmt.Sprintf("field %s: %v", shortened(strings.TrimPrefix(path.String(), "."), 200), e.err)
		}
		e = inner
	}
}

func (e *fieldError) Unwrap() error { return e.err }

// atField returns the error of a member of an object, or nil.
func atField(name string, err error) error {
	if err == nil {
		return nil
	}
	return &fieldError{"." + name, err}
}

// atIndex returns the error of an element of an array, or nil.
func atIndex(i int, err error) error {
	if err == nil {
		return nil
	}
	return &fieldError{"[" + strconv.Itoa(i) + "]", err}
}

// depthOf returns the length of an error's path.
func depthOf(err error) (depth int) {
	for e, ok := err.(*fieldError); ok; e, ok = e.err.(*fieldError) {
		depth++
	}
	return depth
}

// mismatch is the error for a value that is not of some kind. Unions make many, so its text is made on demand.
type mismatch struct{ want, got string }

func (m *mismatch) Error() string { return "want " + shortened(m.want, 200) + ", not " + m.got }

func want(kind string, got value) error { return &mismatch{kind, described(got)} }

// described returns a value for a message.
func described(v value) string {
	text := shortened(string(v.text()[:min(len(v.text()), 41)]), 40)
	switch v.kind() {
	case object:
		return "an object"
	case array:
		return "an array"
	case str:
		return strconv.Quote(text)
	case null:
		return "null"
	}
	return text
}

func shortened(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "") + "…"
}

// noField is the error for a member of an object that its type lacks.
type noField struct {
	typeName, name string
	names          []string
}

func (e *noField) Error() string {
	if near := spelling.Nearest(shortened(e.name, 200), e.names); near != "" {
		return fmt.Sprintf("%s has no such field, but it has %s", e.typeName, near)
	}
	return e.typeName + " has no such field"
}

// checkType returns an error unless a member @type names a type, with or without its namespace.
func checkType(member value, fullName string) error {
	if member.kind() != str || !isNameOf(string(member.text()), fullName) {
		return atField(typeMember, want(strconv.Quote(fullName), member))
	}
	return nil
}

// isNameOf reports whether name is a full name or its end.
func isNameOf(name, fullName string) bool {
	rest, ok := strings.CutSuffix(fullName, name)
	return ok && name != "" && (rest == "" || rest[len(rest)-1] == '.')
}

func shortName(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// Ambiguity is the error for a value with two readings.
type Ambiguity struct {
	text     string
	dialects []Dialect // that decide between the readings; none if the text says what does
}

// Error describes the readings.
func (a *Ambiguity) Error() string { return a.text }

// Advice returns the sentence that names the dialects which decide, or "". spell says how a user names one.
func (a *Ambiguity) Advice(spell func(Dialect) string) string {
	switch len(a.dialects) {
	case 0:
		return ""
	case 1:
		return "If it is meant as it is, add " + spell(a.dialects[0]) + "."
	}
	return "To choose the JSON dialect, add " + spell(a.dialects[0]) + " or " + spell(a.dialects[1]) + "."
}

func ambiguity(dialects []Dialect, format string, args ...any) error {
	return &Ambiguity{fmt.Sprintf(format, args...), dialects}
}

func isAmbiguity(err error) bool {
	_, is := errors.AsType[*Ambiguity](err)
	return is
}
