package arch

import (
	"go/ast"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each part of the broker declares what it asks of recovery in one file, and one page lists all of that.
func TestThePageOfRecoveryHasEachQuestionOfTheBroker(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs", "internals", "recovery.md"))
	if err != nil {
		t.Fatal(err)
	}
	questions := 0
	for pkg, files := range packages(t) {
		if !strings.HasPrefix(pkg, "broker/") {
			continue
		}
		for path, f := range files {
			names := fieldsOf(f, "Recovery")
			if len(names) > 0 != (filepath.Base(path) == "recovery.go") {
				t.Errorf("%s: the struct Recovery belongs in recovery.go, and only there", path)
			}
			for _, name := range names {
				questions++
				if !strings.Contains(string(page), "`"+name+"`") {
					t.Errorf("docs/internals/recovery.md lacks Recovery.%s of %s", name, pkg)
				}
			}
		}
	}
	if questions == 0 {
		t.Error("no part of the broker asks anything")
	}
}

// fieldsOf returns the names of the fields of a struct that a file declares.
func fieldsOf(f *ast.File, typeName string) (names []string) {
	for n := range ast.Preorder(f) {
		spec, ok := n.(*ast.TypeSpec)
		if !ok || spec.Name.Name != typeName {
			continue
		}
		if s, ok := spec.Type.(*ast.StructType); ok {
			for _, field := range s.Fields.List {
				for _, name := range field.Names {
					names = append(names, name.Name)
				}
			}
		}
	}
	return names
}
