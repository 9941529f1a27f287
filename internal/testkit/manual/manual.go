// Package manual keeps the generated parts of the pages in docs/ current. `make docs` writes them.
package manual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	begin = "<!-- Written by `make docs` from here on. -->\n"
	end   = "<!-- End of what `make docs` writes. -->\n"
)

// Read returns a page, such as reference/metrics.md.
func Read(t testing.TB, page string) string {
	t.Helper()
	text, err := os.ReadFile(pathOf(t, page))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Check fails the test unless the generated part of a page is want. With KLAMM_DOCS=write it replaces that part.
func Check(t testing.TB, page, want string) {
	t.Helper()
	want = "\n" + strings.TrimSpace(want) + "\n\n"
	before, rest, begins := strings.Cut(Read(t, page), begin)
	got, after, ends := strings.Cut(rest, end)
	switch {
	case !begins || !ends:
		t.Fatalf("docs/%s lacks these lines:\n%s%s", page, begin, end)
	case got == want:
	case os.Getenv("KLAMM_DOCS") != "write":
		t.Errorf("docs/%s differs from the code: run make docs", page)
	default:
		if err := os.WriteFile(pathOf(t, page), []byte(before+begin+want+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// CheckFile is Check for a file that is generated as a whole, such as a picture.
func CheckFile(t testing.TB, name, want string) {
	t.Helper()
	if os.Getenv("KLAMM_DOCS") == "write" {
		if err := os.WriteFile(pathOf(t, name), []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if Read(t, name) != want {
		t.Errorf("docs/%s differs from the code: run make docs", name)
	}
}

func pathOf(t testing.TB, page string) string {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return filepath.Join(dir, "docs", page)
		}
	}
	t.Fatal("cannot find the root of the module:", err)
	return ""
}
