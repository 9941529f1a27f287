package javaregexp

import (
	"strings"
	"testing"
)

func TestReplacementsHaveJavasMeaning(t *testing.T) {
	for _, c := range [][4]string{
		{`^CN=(.*)$`, "CN=a", `$1_x`, "a_x"},
		{`^CN=(.*)$`, "CN=a", `$12`, "a2"},
		{`^CN=(.*)$`, "CN=a", `$1@$4`, "a@$4"},
		{`^CN=(?<n>.*)$`, "CN=a", `team\/${n}\$1`, "team/a$1"},
		{`.*`, "a", "x", "xx"},
		{`^.*`, "a", "x", "x"},
		{`b*`, "äbc", "-", "-ä--c-"},
		{`\p{Alpha}+[\p{Digit}.]`, "ab1-", "x", "x-"},
		{`(a)|(b)`, "ab", "$2", "b"},
	} {
		p, err := Compile(c[0])
		if err != nil {
			t.Fatal(err)
		}
		if got := p.Replace(c[1], c[2], true); got != c[3] {
			t.Errorf("%q: got %q", c, got)
		}
	}
}

func TestWhatGoWouldMisreadIsRefused(t *testing.T) {
	for pattern, want := range map[string]string{
		`(?!a).*`: "no lookahead", `(?<=a)b`: "no lookahead", `(a)\1`: "back references", `a*+`: "possessive",
		`[a-z&&[^b]]`: "classes inside classes", `(a`: "missing closing )",
	} {
		if _, err := Compile(pattern); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", pattern, err)
		}
	}
}
