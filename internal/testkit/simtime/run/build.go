package main

import (
	"context"
	"encoding/json"
	"fmt"
	"go/version"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// toolchain is what `go env` says about the installed Go.
type toolchain struct{ GOVERSION, GOROOT, GOMODCACHE string }

func installedGo(ctx context.Context) (toolchain, error) {
	var tc toolchain
	out, err := exec.CommandContext(ctx, "go", "env", "-json", "GOVERSION", "GOROOT", "GOMODCACHE").Output()
	if err != nil {
		return tc, fmt.Errorf("go env: %w", err)
	}
	err = json.Unmarshal(out, &tc)
	return tc, err
}

const howToAdapt = "adapt internal/testkit/simtime/run/edits.go as docs/internals/simulated-time.md describes"

// check returns an error if the overlay cannot be used with this Go.
func (tc toolchain) check() error {
	release, _, _ := strings.Cut(tc.GOVERSION, " ")
	if version.Lang(release) != knownRelease {
		return fmt.Errorf("the overlay of the runtime is for %s, and this is %s: use %[1]s, or %[3]s", knownRelease, tc.GOVERSION, howToAdapt)
	}
	if rel, err := filepath.Rel(tc.GOMODCACHE, tc.GOROOT); err == nil && filepath.IsLocal(rel) {
		return fmt.Errorf("%s is in the module cache, where Go allows no overlay: install it, or copy %s elsewhere and put its bin "+
			"first in PATH", tc.GOVERSION, tc.GOROOT)
	}
	return nil
}

// applyEdits returns the edited files of the folder src, by their names in it.
func applyEdits(src string, edits []edit) (map[string]string, error) {
	files := map[string]string{}
	for _, e := range edits {
		text, ok := files[e.file]
		if !ok {
			data, err := os.ReadFile(filepath.Join(src, e.file))
			if err != nil {
				return nil, err
			}
			text = string(data)
		}
		if n := strings.Count(text, e.old); n != e.count {
			return nil, fmt.Errorf("%s has %q %d times instead of %d", e.file, e.old, n, e.count)
		}
		files[e.file] = strings.ReplaceAll(text, e.old, e.new)
	}
	return files, nil
}

// writeOverlay writes the changed files into dir, and returns the file for `go build -overlay`. That includes the
// overlay in the file further, if one is given. The build cache goes by content, so dir may be a new one each time.
func writeOverlay(tc toolchain, dir, further string, withSystem bool) (string, error) {
	var overlay struct{ Replace map[string]string }
	if further != "" {
		data, err := os.ReadFile(further)
		if err != nil {
			return "", err
		}
		if err := json.Unmarshal(data, &overlay); err != nil {
			return "", fmt.Errorf("%s: %w", further, err)
		}
	}
	if overlay.Replace == nil {
		overlay.Replace = map[string]string{}
	}
	src := filepath.Join(tc.GOROOT, "src")
	edits, additions := edits, maps.Clone(additions)
	if withSystem {
		edits = slices.Concat(edits, systemEdits)
		maps.Copy(additions, systemAdditions)
	}
	files, err := applyEdits(src, edits)
	if err != nil {
		return "", fmt.Errorf("the overlay of the runtime does not fit %s: %w: %s", tc.GOVERSION, err, howToAdapt)
	}
	maps.Copy(files, additions)
	for name, text := range files {
		path := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			return "", err
		}
		overlay.Replace[filepath.Join(src, name)] = path
	}
	data, err := json.Marshal(overlay)
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, data, 0o600)
}

// build writes the test binary, with the changed runtime. It uses dir for the overlay.
func build(ctx context.Context, o *options, dir, binary string) error {
	tc, err := installedGo(ctx)
	if err != nil {
		return err
	}
	if err := tc.check(); err != nil {
		return err
	}
	overlay, err := writeOverlay(tc, dir, o.overlay, o.pkg == membersPackage)
	if err != nil {
		return err
	}
	args := []string{"test", "-c", "-vet=off", "-tags=simtime", "-overlay", overlay, "-o", binary}
	if o.race {
		args = append(args, "-race")
	}
	if o.output == "" {
		args = append(args, "-ldflags=-s -w") // links faster, and no debugger will see this binary
	}
	cmd := exec.CommandContext(ctx, "go", append(args, o.pkg)...)
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("building %s: %w", o.pkg, err)
	}
	return nil
}
