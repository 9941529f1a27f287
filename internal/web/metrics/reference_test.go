package metrics

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/manual"
)

// The page is made from the source, because many metrics only appear after a failure or with some setting. A test in
// package web checks that it has all metrics of a running broker.
func TestGeneratedMetrics(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	all := catalogue{}
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		known := texts{}
		for _, p := range phases {
			known["metric"], known["help"] = append(known["metric"], p.metric), append(known["help"], p.help)
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); !ok || kinds[f.Name.Name] == "" {
				all.addCalls(d, known)
			}
		}
	}
	for _, m := range klammapi.ClientMetrics { // their names come from a table
		name, help := reportedFamily(m)
		kind := map[bool]string{false: "gauge", true: "counter"}[m.Unit == klammapi.Events]
		all[name] = documented{kind, help, []string{"client_id", "user"}}
	}
	var b strings.Builder
	for i, title := range []string{"klamm's own", "With Kafka's names"} {
		fmt.Fprintf(&b, "\n## %s\n\n| metric | type | labels | meaning |\n|---|---|---|---|\n", title)
		for _, name := range slices.Sorted(maps.Keys(all)) {
			if strings.HasPrefix(name, "*") {
				t.Fatalf("the name of a metric must begin with a constant: %s, %v", name, all[name])
			}
			if m := all[name]; strings.HasPrefix(name, "klamm_") == (i == 0) {
				fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", name, m.kind, strings.Join(m.labels, ", "), m.help)
			}
		}
	}
	manual.Check(t, "reference/metrics.md", b.String())
}

// kinds has the types of metrics by the function that gets their name and their help.
var kinds = map[string]string{"gauge": "gauge", "counter": "counter", "summary": "summary", "perSec": "meter",
	"durations": "summary", "describe": "summary", "NewDesc": "histogram", "send": "untyped"}

type catalogue map[string]documented

type documented struct {
	kind, help string
	labels     []string
}

// addCalls adds the metrics that a declaration writes.
func (c catalogue) addCalls(d ast.Decl, known texts) {
	for n := range ast.Preorder(d) {
		switch n := n.(type) {
		case *ast.ValueSpec:
			for i, value := range n.Values {
				known.set(n.Names[i], value)
			}
		case *ast.AssignStmt:
			known.set(n.Lhs[0], n.Rhs[0])
		case *ast.RangeStmt:
			known.set(n.Value, n.X)
		case *ast.CallExpr:
			if f, ok := n.Fun.(*ast.SelectorExpr); ok && kinds[f.Sel.Name] != "" {
				c.add(kinds[f.Sel.Name], n.Args, known)
			}
		}
	}
}

func (c catalogue) add(kind string, args []ast.Expr, known texts) {
	var labels []string
	switch _, isList := args[2].(*ast.CompositeLit); {
	case isList: // of names
		labels = known.of(args[2])
	case len(args) == 4: // a slice of names and values
		for pair := range slices.Chunk(known.of(args[3]), 2) {
			labels = append(labels, pair[0])
		}
	default:
		for pair := range slices.Chunk(args[3:], 2) {
			labels = append(labels, known.of(pair[0])...)
		}
	}
	helps := known.of(args[1])
	for i, name := range known.of(args[0]) {
		if kind == "meter" {
			name += "_total"
		}
		all := slices.Sorted(slices.Values(slices.Concat(c[name].labels, labels)))
		c[name] = documented{kind, helps[i%len(helps)], slices.Compact(all)}
	}
}

// texts has the last values of the constants, variables and lists in a file. A part that varies is a *.
type texts map[string][]string

func (known texts) set(name, value ast.Expr) {
	if id, ok := name.(*ast.Ident); ok {
		known[id.Name] = known.of(value)
	}
}

func (known texts) of(list ...ast.Expr) (all []string) {
	for _, e := range list {
		var values []string
		switch e := e.(type) {
		case *ast.BasicLit:
			text, _ := strconv.Unquote(e.Value) // numbers do not matter
			values = []string{text}
		case *ast.Ident:
			values = known[e.Name]
		case *ast.SelectorExpr:
			values = known[e.Sel.Name]
		case *ast.CompositeLit:
			values = known.of(e.Elts...)
		case *ast.CallExpr:
			if fmt.Sprint(e.Fun) == "append" {
				values = known.of(e.Args...)
			}
		case *ast.BinaryExpr:
			for _, x := range known.of(e.X) {
				for _, y := range known.of(e.Y) {
					values = append(values, x+y)
				}
			}
		}
		if values == nil {
			values = []string{"*"}
		}
		all = append(all, values...)
	}
	return all
}
