//go:build interop

package gomodule

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestAnotherModuleUsesKlammtest(t *testing.T) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	var out []byte
	for _, args := range [][]string{
		{"mod", "init", "shop"},
		{"mod", "edit", "-require=klamm@v0.0.0", "-replace=klamm=" + root},
		{"get", "klamm/klammtest", "github.com/twmb/franz-go/pkg/kgo@" + versionOf(t, "github.com/twmb/franz-go")},
		{"test", "-v"},
	} {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir = dir
		// An init function would act on these variables. Nothing is sent to the proxy.
		if args[0] == "test" {
			cmd.Env = append(os.Environ(), "HTTP_PROXY=http://127.0.0.1:1", "NO_PROXY=", "no_proxy=", "GOGC=", "GOMEMLIMIT=", "GOPROXY=off")
		}
		if out, err = cmd.CombinedOutput(); err != nil {
			t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
	if passed := strings.Count(string(out), "--- PASS"); passed != 2 {
		t.Errorf("%d tests have passed:\n%s", passed, out)
	}
}

func versionOf(t *testing.T, module string) string {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Version}}", module).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}
