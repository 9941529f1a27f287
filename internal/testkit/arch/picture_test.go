package arch

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// In the picture of docs/internals/architecture.md each folder has a place, and imports only folders in lower rows.
func TestThePictureOfTheFoldersIsTrue(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs", "internals", "architecture.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, found := strings.Cut(string(page), "```text folders\n")
	picture, _, ended := strings.Cut(rest, "```")
	if !found || !ended {
		t.Fatal("docs/internals/architecture.md has no picture of the folders")
	}
	rows := map[string]int{}
	for line := range strings.Lines(picture) {
		folder := strings.Fields(line)[0]
		rows[folder] = len(rows) + 1
		if _, err := os.Stat(filepath.Join(root, "internal", folder)); err != nil {
			t.Errorf("the picture shows internal/%s, which does not exist", folder)
		}
	}
	for pkg, files := range packages(t) {
		folder, _, _ := strings.Cut(pkg, "/")
		if folder == "testkit" {
			continue
		}
		if rows[folder] == 0 {
			t.Errorf("internal/%s is missing in the picture; put it above all folders that it imports", folder)
			continue
		}
		for path, f := range files {
			for _, imp := range f.Imports {
				name, _ := strconv.Unquote(imp.Path.Value)
				inner, ours := strings.CutPrefix(name, module+"/internal/")
				imported, _, _ := strings.Cut(inner, "/")
				if ours && !strings.HasSuffix(path, "_test.go") && rows[imported] < rows[folder] {
					t.Errorf("%s imports internal/%s, which is not below internal/%s in the picture", path, inner, folder)
				}
			}
		}
	}
}

// The tools are clients of a broker. What both need is in internal/protocol and internal/klammapi.
func TestTheBrokerDoesNotImportItsClients(t *testing.T) {
	for pkg, files := range packages(t) {
		folder, _, _ := strings.Cut(pkg, "/")
		if folder != "server" && folder != "recovery" && folder != "broker" {
			continue
		}
		for path, f := range files {
			for _, imp := range f.Imports {
				if !strings.HasSuffix(path, "_test.go") && strings.Contains(imp.Path.Value, module+"/internal/tools/") {
					t.Errorf("%s imports %s", path, imp.Path.Value)
				}
			}
		}
	}
}
