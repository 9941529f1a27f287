package schema

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func mustParse(t testing.TB, kind Type, text string, references ...Source) Schema {
	t.Helper()
	s, err := Parse(kind, text, references, New)
	if err != nil {
		t.Fatalf("%.300s: %v", text, err)
	}
	return s
}

func wantError(t *testing.T, input string, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%.300s:\ngot  %.300v\nwant %s", input, err, want)
	}
}

// wantProblems compares the beginnings of all problems, as "path: reason".
func wantProblems(t *testing.T, name string, problems []Problem, want ...string) {
	t.Helper()
	if !slices.EqualFunc(problems, want, func(p Problem,
		want string) bool {
		return strings.HasPrefix(p.Path+": "+p.Reason, want)
	}) {
		t.Errorf("%s:\ngot  %q\nwant %q", name, problems, want)
	}
}

// checkText checks what the interface Schema promises for a new schema.
func checkText(t *testing.T, kind Type, s Schema, references ...Source) {
	t.Helper()
	again := mustParse(t, kind, s.Text(), references...)
	if again.Text() != s.Text() {
		t.Errorf("parsing has changed\n%s\nto\n%s", s.Text(), again.Text())
	}
	normalized := mustParse(t, kind, s.Normalized(), references...)
	if normalized.Text() != s.Normalized() || normalized.Normalized() != s.Normalized() {
		t.Errorf("parsing has changed the normalized\n%s\nto\n%s", s.Normalized(), normalized.Text())
	}
}

// repeat joins n texts, each of which may have its number as %[1]d and the next one as %[2]d.
func repeat(n int, separator, format string) string {
	var all []string
	for i := range n {
		all = append(all, strings.NewReplacer("%[1]d", fmt.Sprint(i), "%[2]d", fmt.Sprint(i+1)).Replace(format))
	}
	return strings.Join(all, separator)
}

// wantBounded fails if f allocates more than a broker can spare. Allocations also count the work, unlike a clock.
func wantBounded(t *testing.T, mebibytes uint64, f func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	used := (after.TotalAlloc - before.TotalAlloc) >> 20
	if t.Logf("%d MiB allocated", used); used > mebibytes {
		t.Errorf("the limit is %d MiB", mebibytes)
	}
}

func TestTheLimitsCountReferences(t *testing.T) {
	half := strings.Repeat(" ", MaxBytes/2) + `"int"`
	_, err := Parse(Avro, half, []Source{{"a", half}}, Stored)
	wantError(t, "two halves", err, "the limit is 1048576")
	_, err = Parse(Avro, `"int"`, make([]Source, MaxReferences+1), Stored)
	wantError(t, "many references", err, "the limit is 100")
	_, err = Parse(Avro, `{"type":"int","x":[`+repeat(MaxBytes/5, ",", "1e6")+`]}`, nil, New)
	wantError(t, "a text that grows", err, "the formatted schema")
}

func TestSchemasOfDifferentTypesAreIncompatible(t *testing.T) {
	a, p := mustParse(t, Avro, `"int"`), mustParse(t, Protobuf, "message M {}")
	wantProblems(t, "Avro", Problems(a, p), ": the reader and the writer have different schema types")
	wantProblems(t, "Protobuf", Problems(p, a), ": the reader and the writer have different schema types")
}
