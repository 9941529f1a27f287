// Package arch holds the house rules of the source tree as tests: the allowed imports,
// the required documentation, and the entries of the root folder.
package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const (
	module = "klamm"
	root   = "../.."
)

// allowedImports lists, per package below internal/, the klamm packages its non-test files may import.
// A package that is not listed here fails the test, so a new package states its place.
var allowedImports = map[string][]string{
	"clock":               {},
	"wait":                {},
	"chunk":               {},
	"lazy":                {},
	"spelling":            {},
	"startup":             {},
	"cluster":             {},
	"record":              {"cluster"},
	"vfs":                 {},
	"budget":              {},
	"connlimit":           {},
	"klammapi":            {},
	"wire":                {"budget", "cluster", "connlimit", "klammapi"},
	"record/recordtest":   {"record"},
	"wire/wiretest":       {},
	"testdisk":            {},
	"testsize":            {},
	"fuzz":                {},
	"config":              {"cluster", "record", "spelling"},
	"config/configtest":   {"config"},
	"metadata":            {"cluster", "wire"},
	"quota":               {},
	"loglevel":            {},
	"controller":          {"cluster"},
	"coord":               {"cluster"},
	"coord/coordtest":     {"cluster", "coord"},
	"coord/memstore":      {"cluster", "coord"},
	"coord/etcdstore":     {"cluster", "connlimit", "coord", "vfs"},
	"coord/notify":        {"cluster", "coord"},
	"coord/zkstore":       {"cluster", "coord"},
	"commitlog":           {"cluster", "record", "vfs", "config"},
	"controller/driver":   {"cluster", "klammapi", "config", "controller", "controller/storeops", "coord", "metadata", "wire"},
	"controller/storeops": {"cluster", "controller", "coord"},
	"group":               {"chunk", "cluster"},
	"group/coordinator":   {"budget", "cluster", "record", "config", "metadata", "commitlog", "replica", "group", "shard"},
	"shard":               {"cluster", "record", "commitlog", "replica"},
	"clientprops":         {"config", "security/certs", "security/kerberos"},
	"ops":                 {"budget", "cluster", "klammapi", "producer", "record", "security/acl", "spelling"},
	"schemas":             {},
	"console":             {"budget", "connlimit", "klammapi", "ops", "schemas"},
	"cli":                 {"clientprops", "config", "klammapi", "ops", "schemas", "spelling"},
	"kafkatool":           {"clientprops", "cluster", "config", "ops", "producer", "record", "security/acl"},
	"producer":            {},
	"doctor":              {"cluster", "coord", "loglevel"},
	"migrate":             {"cluster", "coord"},
	"replica":             {"budget", "cluster", "record", "wire", "metadata", "commitlog", "config", "quota"},
	"topics":              {"cluster", "config", "coord", "metadata"},
	"settings":            {"cluster", "config", "coord", "quota", "topics", "security/scram", "security/users"},
	"api":                 {"budget", "cluster", "controller", "klammapi", "record", "wire", "config", "metadata", "coord", "commitlog", "replica", "group", "quota", "loglevel", "shard", "txn", "txn/producerid", "txn/verifier", "settings", "topics", "security/acl", "security/authorizer", "security/scram", "security/token", "security/users"},
	"txn":                 {"chunk", "cluster"},
	"txn/coordinator":     {"budget", "cluster", "coord", "record", "config", "metadata", "replica", "shard", "txn", "txn/producerid", "wire"},
	"txn/producerid":      {"cluster", "config", "coord"},
	"txn/verifier":        {"cluster", "metadata", "shard", "wire"},
	"txn/version":         {"coord"},
	"node":                {"*"},
	"lifecycle":           {"cluster", "commitlog", "config", "coord", "metadata", "replica", "settings", "vfs", "wire"},
	"audit":               {"cluster", "klammapi", "loglevel", "metadata", "ops", "record", "topics", "vfs", "wire"},
	"trash":               {"chunk", "cluster", "commitlog", "config", "coord", "group", "klammapi", "metadata", "record", "replica"},
	"web":                 {"budget", "cluster", "commitlog", "connlimit", "console", "controller", "controller/driver", "coord", "klammapi", "metadata", "ops", "replica", "security/acl", "wire"},
	"lag":                 {"cluster", "commitlog", "group", "metadata", "ops", "wire"},
	"web/metrics":         {"budget", "cluster", "commitlog", "controller/driver", "coord", "group", "group/coordinator", "lag", "metadata", "quota", "replica", "txn", "txn/coordinator", "wire"},
	"sim":                 {"cluster", "controller", "controller/storeops", "coord", "coord/memstore"},

	"security/acl":        {},
	"security/certs":      {"config", "connlimit"},
	"security/kerberos":   {},
	"security/sasl":       {"cluster", "wire", "security/kerberos", "security/scram"},
	"security/oauth":      {},
	"security/scram":      {},
	"security/users":      {"security/scram"},
	"security/token":      {"coord", "coord/notify", "security/sasl", "security/scram"},
	"security/authorizer": {"coord", "coord/notify", "security/acl"},
}

// forbiddenImports lists the packages of others that a package must not import.
var forbiddenImports = map[string][]string{
	"controller": {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "io", "crypto/rand"},
	"txn":        {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "crypto/rand"},
	"group":      {"net", "os", "time", "sync", "math/rand", "math/rand/v2", "context", "log/slog", "log", "crypto/rand"},
	"cluster":    {"net", "os", "time", "sync", "context", "log/slog", "log"},
	"quota":      {"net", "os", "context", "log/slog", "log"},
	"record":     {"net", "os", "context", "log/slog", "log"},
	"api":        {"net"},
	"topics":     {"github.com/twmb/franz-go/pkg/kmsg"},
	"settings":   {"github.com/twmb/franz-go/pkg/kmsg"},

	"security/scram": {"net", "os", "time", "sync", "context", "log/slog", "log"},
	"security/acl":   {"net", "os", "time", "sync", "context", "log/slog", "log"},
}

// rootEntries are the only names allowed in the root folder.
var rootEntries = []string{".ci", ".dockerignore", ".git", ".gitattributes", ".gitignore", "CONTRIBUTING.md", "Dockerfile", "LICENSE", "Makefile", "README.md", "bench", "bin", "cmd", "compose.yaml", "docs", "go.mod", "go.sum", "internal", "interop", "klamm-data"}

// The wall clock can be set by hours at any moment. A duration is the difference of two time.Time values that come from
// time.Now, or of two readings of package clock; never of numbers of the wall clock.
func TestDurationsAreNotMeasuredByTheWallClock(t *testing.T) {
	t.Parallel()
	for _, files := range packages(t) {
		for name, f := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			ast.Inspect(f, func(n ast.Node) bool {
				if what := wallClockDuration(n); what != "" {
					t.Errorf("%s measures a duration by the wall clock: %s; use package clock", name, what)
				}
				return true
			})
		}
	}
}

// wallClockDuration describes how an expression measures a duration by the wall clock, or returns "".
func wallClockDuration(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		if n.Op == token.SUB && (isWallNumber(n.X) || isWallNumber(n.Y)) {
			return "a difference with time.Now().Unix..."
		}
	case *ast.CallExpr:
		sel, ok := n.Fun.(*ast.SelectorExpr)
		if !ok || len(n.Args) != 1 {
			return ""
		}
		switch sel.Sel.Name {
		case "Since", "Until", "Sub":
			if made, ok := n.Args[0].(*ast.CallExpr); ok && isCallOf(made, "time", "Unix", "UnixMilli", "UnixMicro") {
				return sel.Sel.Name + "(time.Unix...)"
			}
		case "Time": // the time of a pure core, which measures its timeouts by it
			if isWallNumber(n.Args[0]) {
				return "the time of a core is time.Now().Unix..."
			}
		}
	}
	return ""
}

// isWallNumber reports whether an expression is time.Now() as a number.
func isWallNumber(e ast.Expr) bool {
	call, ok := e.(*ast.CallExpr)
	if !ok {
		return false
	}
	sel, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !strings.HasPrefix(sel.Sel.Name, "Unix") {
		return false
	}
	now, ok := sel.X.(*ast.CallExpr)
	return ok && isCallOf(now, "time", "Now")
}

func isCallOf(call *ast.CallExpr, pkg string, names ...string) bool {
	sel, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || !slices.Contains(names, sel.Sel.Name) {
		return false
	}
	x, ok := sel.X.(*ast.Ident)
	return ok && x.Name == pkg
}

// Each type of node has one decoder and one meaning of an absent or a malformed node.
func TestNodesOfTheTreeAreReadByTheTypedClient(t *testing.T) {
	for pkg, files := range packages(t) {
		if pkg == "coord" || strings.HasPrefix(pkg, "coord/") {
			continue
		}
		for name, f := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			ast.Inspect(f, func(n ast.Node) bool {
				if sel, ok := n.(*ast.SelectorExpr); ok && sel.Sel.Name == "GetMany" {
					t.Errorf("%s calls GetMany; use coord.Reads", name)
				}
				return true
			})
		}
	}
}

func TestImportsOnlyPointDown(t *testing.T) {
	for pkg, files := range packages(t) {
		allowed, known := allowedImports[pkg]
		if !known {
			t.Errorf("internal/%s is not in the table of allowed imports", pkg)
			continue
		}
		for path, f := range files {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			for _, imp := range f.Imports {
				name, _ := strconv.Unquote(imp.Path.Value)
				if slices.Contains(forbiddenImports[pkg], name) {
					t.Errorf("%s imports %q, which internal/%s must not", path, name, pkg)
				}
				inner, isOurs := strings.CutPrefix(name, module+"/internal/")
				if inner == "lazy" || (inner == "clock" || inner == "wait") && !slices.Contains(forbiddenImports[pkg], "time") {
					continue // they stand beside the standard library's time
				}
				if isOurs && !slices.Contains(allowed, inner) && !slices.Contains(allowed, "*") {
					t.Errorf("%s imports internal/%s; internal/%s may import %v", path, inner, pkg, allowed)
				}
			}
		}
	}
}

func TestEveryPackageHasADocComment(t *testing.T) {
	for pkg, files := range packages(t) {
		documented := false
		for _, f := range files {
			documented = documented || f.Doc != nil && strings.HasPrefix(f.Doc.Text(), "Package ")
		}
		if !documented {
			t.Errorf("internal/%s has no package comment", pkg)
		}
	}
}

func TestEveryExportedNameIsDocumented(t *testing.T) {
	for pkg, files := range packages(t) {
		for path, f := range files {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			for _, d := range f.Decls {
				if name := undocumented(d); name != "" {
					t.Errorf("%s: exported %s of internal/%s has no doc comment", path, name, pkg)
				}
			}
		}
	}
}

func TestRootFolderHoldsOnlyKnownEntries(t *testing.T) {
	entries, err := os.ReadDir(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if !slices.Contains(rootEntries, e.Name()) {
			t.Errorf("%s is in the root folder, but not in the list of files that belong there", e.Name())
		}
	}
}

// undocumented returns the first exported name of the declaration that lacks a comment, or "".
func undocumented(d ast.Decl) string {
	switch d := d.(type) {
	case *ast.FuncDecl:
		if d.Name.IsExported() && d.Doc == nil && (d.Recv == nil || receiverExported(d.Recv)) {
			return d.Name.Name
		}
	case *ast.GenDecl:
		if d.Tok == token.IMPORT || d.Doc != nil {
			return ""
		}
		for _, s := range d.Specs {
			switch s := s.(type) {
			case *ast.TypeSpec:
				if s.Name.IsExported() && s.Doc == nil {
					return s.Name.Name
				}
			case *ast.ValueSpec:
				if s.Names[0].IsExported() && s.Doc == nil && s.Comment == nil {
					return s.Names[0].Name
				}
			}
		}
	}
	return ""
}

func receiverExported(r *ast.FieldList) bool {
	t := r.List[0].Type
	if s, ok := t.(*ast.StarExpr); ok {
		t = s.X
	}
	if x, ok := t.(*ast.IndexExpr); ok {
		t = x.X
	}
	id, ok := t.(*ast.Ident)
	return ok && id.IsExported()
}

// packages returns every package below internal/, keyed by its folder, with its files.
func packages(t *testing.T) map[string]map[string]*ast.File {
	t.Helper()
	out, err := parsed()
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// parsed parses the tree once for all tests.
var parsed = sync.OnceValues(func() (map[string]map[string]*ast.File, error) {
	fset := token.NewFileSet()
	out := map[string]map[string]*ast.File{}
	base := filepath.Join(root, "internal")
	err := filepath.WalkDir(base, func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") {
			return err
		}
		pkg, _ := filepath.Rel(base, filepath.Dir(path))
		if pkg == "arch" {
			return nil
		}
		f, err := parser.ParseFile(fset, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		if out[pkg] == nil {
			out[pkg] = map[string]*ast.File{}
		}
		out[pkg][path] = f
		return nil
	})
	return out, err
})

// Settings with a field are documented as having an effect, so some code must read each field.
func TestEverySettingWithAFieldIsRead(t *testing.T) {
	const configs = "config"
	fields, read := map[string]bool{}, map[string]int{}
	for dir, files := range packages(t) {
		for path, f := range files {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			ast.Inspect(f, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.TypeSpec:
					if s, ok := n.Type.(*ast.StructType); ok && dir == configs && n.Name.Name == "Broker" {
						for _, field := range s.Fields.List {
							for _, name := range field.Names {
								fields[name.Name] = true
							}
						}
					}
				case *ast.SelectorExpr:
					read[n.Sel.Name]++
				}
				return true
			})
		}
	}
	if len(fields) == 0 {
		t.Fatal("config.Broker has no fields")
	}
	for name := range fields {
		if ast.IsExported(name) && read[name] == 0 {
			t.Errorf("no code reads config.Broker.%s: remove the field, so that the broker warns about a setting without effect", name)
		}
	}
}
