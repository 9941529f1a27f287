package textfile

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"unicode/utf8"
)

// JSON is json.Unmarshal for decoded text that a person wrote. The name is for errors. Like json.Unmarshal, it
// ignores unknown fields and takes null for an absent value, so use pointers for numbers that must be there.
func JSON(name, text string, v any) error {
	if strings.TrimSpace(text) == "" {
		return Errorf(name, 0, "it is empty, but should be JSON")
	}
	err := json.Unmarshal([]byte(text), v)
	if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		if strings.HasPrefix(e.Error(), "unexpected end") {
			return Errorf(name, LineAt(text, len(strings.TrimRight(text, " \t\n"))),
				"the JSON ends too early: a closing bracket or quote is missing")
		}
		at := FaultAt(text, e)
		return Errorf(name, LineAt(text, at), "not valid JSON: %s", syntaxCause(text[:at], text[at:], e.Error()))
	}
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		what := "the value"
		if e.Field != "" {
			what = `"` + e.Field[strings.LastIndexByte(e.Field, '.')+1:] + `"`
		}
		return Errorf(name, LineAt(text, int(e.Offset)-1), "%s has %s where %s belongs", what, found(e.Value), wanted(e.Type))
	}
	if err != nil {
		return &Error{Name: name, Err: err}
	}
	return nil
}

// FaultAt returns the offset of the character at which JSON has become invalid.
func FaultAt(text string, e *json.SyntaxError) int {
	_, size := utf8.DecodeLastRuneInString(text[:e.Offset])
	return int(e.Offset) - size
}

// syntaxCause explains the fault between before and rest.
func syntaxCause(before, rest, message string) string {
	r, _ := utf8.DecodeRuneInString(rest)
	switch {
	case strings.Contains(message, "escape sequence"):
		return `a backslash in a string must be written as \\`
	case strings.HasSuffix(message, " in string"):
		return "a string has a line break or a tab in it, or lacks its closing quote"
	case strings.Contains(message, "after top-level value"):
		return "more text follows its end"
	case strings.ContainsRune("'‘’“”„", r):
		return `it has the quote ` + string(r) + ` where " belongs`
	case r == '/' || r == '#':
		return "it cannot have comments"
	case r == '\u00a0':
		return "it has a no-break space where a plain one belongs"
	case (r == '}' || r == ']') && strings.HasSuffix(strings.TrimSpace(before), ","):
		return "there is a comma before " + string(r)
	case strings.Contains(message, "object key string"):
		return "a name must be in double quotes"
	case strings.Contains(message, "after object key:value") || strings.Contains(message, "after array element"):
		return "a comma or a closing bracket is missing before " + excerpt(rest)
	}
	return "did not expect " + excerpt(rest)
}

// excerpt quotes only one character, since the text may hold secrets.
func excerpt(rest string) string {
	r, _ := utf8.DecodeRuneInString(rest)
	if r == '\n' {
		return "the end of the line"
	}
	return "'" + string(r) + "'"
}

func found(value string) string {
	if n, ok := strings.CutPrefix(value, "number "); ok {
		return n
	}
	switch value {
	case "array":
		return "a list"
	case "object":
		return "an object"
	case "bool":
		return "true or false"
	case "string":
		return "text in quotes"
	}
	return "a " + value
}

func wanted(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Pointer:
		return wanted(t.Elem())
	case reflect.Bool:
		return "true or false"
	case reflect.String:
		return "text in quotes"
	case reflect.Slice, reflect.Array:
		return "a list in [ ]"
	case reflect.Map, reflect.Struct:
		return "an object in { }"
	case reflect.Float32, reflect.Float64:
		return "a number"
	case reflect.Int32:
		return "a whole number up to 2147483647"
	case reflect.Int16:
		return "a whole number up to 32767"
	}
	return "a whole number"
}
