package arch

import (
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var linkOrName = regexp.MustCompile("\\]\\(([^)]+)\\)|`([A-Za-z.]+)`")

// docs/internals/routes.md names functions. Each is in the file that the page links to before it.
func TestTheRoutesThroughTheCodeExist(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs", "internals", "routes.md"))
	if err != nil {
		t.Fatal(err)
	}
	checkNamesInFiles(t, "docs/internals/routes.md", string(page))
}

func TestTheCounterpartsOfKafkasDeletionExist(t *testing.T) {
	const path = "docs/internals/deletion.md"
	page, err := os.ReadFile(filepath.Join(root, path))
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| Kafka | klamm |")
	var ours strings.Builder
	for row := range strings.Lines(table) {
		_, cell, _ := strings.Cut(row, " | ")
		ours.WriteString(cell)
	}
	checkNamesInFiles(t, path, ours.String())
}

// checkNamesInFiles checks that each name in the text of a page is declared in the file of the link before it.
func checkNamesInFiles(t *testing.T, page, text string) {
	t.Helper()
	declared := map[string]map[string]bool{} // names by file
	for _, files := range packages(t) {
		for path, f := range files {
			declared[path] = declarations(f)
		}
	}
	file, names := "", 0
	for _, m := range linkOrName.FindAllStringSubmatch(text, -1) {
		if m[1] != "" {
			file = filepath.Join(root, filepath.Dir(page), filepath.FromSlash(m[1]))
			continue
		}
		names++
		if !declared[file][m[2]] {
			t.Errorf("%s names %s, which is not declared in %s", page, m[2], file)
		}
	}
	if names == 0 {
		t.Errorf("%s names no functions", page)
	}
}

// declarations returns the functions and types of a file, and its methods as Type.Method.
func declarations(f *ast.File) map[string]bool {
	names := map[string]bool{}
	for _, d := range f.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			names[strings.TrimPrefix(receiver(d)+"."+d.Name.Name, ".")] = true
		case *ast.GenDecl:
			for _, s := range d.Specs {
				if s, ok := s.(*ast.TypeSpec); ok {
					names[s.Name.Name] = true
				}
			}
		}
	}
	return names
}

func receiver(d *ast.FuncDecl) string {
	if d.Recv == nil {
		return ""
	}
	of := d.Recv.List[0].Type
	if star, ok := of.(*ast.StarExpr); ok {
		of = star.X
	}
	if generic, ok := of.(*ast.IndexExpr); ok {
		of = generic.X
	}
	if generic, ok := of.(*ast.IndexListExpr); ok {
		of = generic.X
	}
	name, _ := of.(*ast.Ident)
	return name.Name
}
