package cli

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"klamm/internal/base/textfile"
)

func TestNoRecordIsChangedWithoutANote(t *testing.T) {
	for _, c := range []struct {
		input string
		want  []string
		note  string
	}{
		{"ä\n\n b ", []string{"ä", "", " b "}, ""},
		{"\uFEFFa\nb\n", []string{"a", "b"}, "leaving out the byte order mark"},
		{"\xff\xfea\x00\r\x00\n\x00\xe4\x00\r\x00\n\x00", []string{"a", "ä"}, "written as UTF-8"},
		{"\xfe\xff\x00a\x00\n\x00b", []string{"a", "b"}, "written as UTF-8"},
		{"\xff\xfe\x77\x6d\n\x00", []string{"海"}, "written as UTF-8"},
		{"a\nb\r\nc\r\n", []string{"a", "b", "c"}, "leaving out the carriage returns"},
		{"a\n\xe4\n", []string{"a", "\xe4"}, "line 2 is not UTF-8"},
	} {
		var got, notes []string
		err := newLines(t.Context(), strings.NewReader(c.input)).records(
			func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) },
			false, func(line []byte) error { got = append(got, string(line)); return nil })
		if err != nil || !slices.Equal(got, c.want) || len(notes) != min(len(c.note), 1) || !strings.Contains(strings.Join(notes, ""), c.note) {
			t.Errorf("%q: records %q, notes %q, %v", c.input, got, notes, err)
		}
	}
}

func TestAPasswordIsTheSameInEveryEncoding(t *testing.T) {
	for _, input := range []string{"pä", "\uFEFFpä\r\nmore", "\xff\xfep\x00\xe4\x00\r\x00\n\x00", " pä \n"} {
		if got, err := newLines(t.Context(), strings.NewReader(input)).text(); got != "pä" || err != nil {
			t.Errorf("%q: %q, %v", input, got, err)
		}
	}
	if got, err := newLines(t.Context(), strings.NewReader("p\xe4\n")).text(); !errors.Is(err, textfile.ErrNotUTF8) {
		t.Errorf("ISO 8859-1: %q, %v", got, err)
	}
}

func TestFaultsOfTheContextsFileNameNoTypeOfGo(t *testing.T) {
	env := Env{ConfigDir: t.TempDir()}
	for text, want := range map[string]string{
		"contexts:\n  a:\n    brokers: [x, y]": "brokers must have one line of text",
		"contexts:\n  a:\n    careful: maybe":  "careful must have true or false",
		"contexts:\n  a:\n    broker: x":       `unknown field "broker"`,
		"contexts:\n\ta: x":                    "line 2: found character that cannot start any token",
		"text":                                 "the file must have indented lines of the form name: value",
	} {
		if err := os.WriteFile(env.contextsFile(), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := env.readContexts(); err == nil || !strings.HasSuffix(err.Error(), "cannot be read: "+want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestACarriageReturnBelongsToTheRecord(t *testing.T) {
	if line, err := newLines(t.Context(), bytes.NewBufferString("a\r\nb")).next(); err != nil || string(line) != "a\r" {
		t.Errorf("%q, %v", line, err)
	}
}
