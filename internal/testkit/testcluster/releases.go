package testcluster

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
)

// Release is an earlier release of klamm.
type Release struct {
	Commit  string
	Version int // of its clusters
}

// LastRelease is the number of the release before this tree.
const LastRelease = "0.6.0"

// Releases has the earlier releases by their numbers.
var Releases = map[string]Release{
	"0.1.0": {"25d9a0a", 1}, "0.2.0": {"306c88c8", 3}, "0.3.0": {"c12f2550", 4}, "0.4.0": {"f64d8b20", 5},
	"0.5.0": {"da4020bd", 6}, "0.6.0": {"d324d901", 7},
}

// Build builds the release from the history of this clone. The binary is in the root of its source.
func (r Release) Build(t testing.TB) Program {
	t.Helper()
	const script = `git -C "$(git rev-parse --show-toplevel)" archive "$1" | tar -x -C "$2"; cd "$2"; go build -o klamm ./cmd/klamm`
	dir := t.TempDir()
	if out, err := exec.Command("bash", "-ec", script, "build", r.Commit, dir).CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", r.Commit, err, out)
	}
	return Program(filepath.Join(dir, "klamm"))
}

// DownloadModules fetches the modules of the release and of this source, for tests that build them without a network.
func (r Release) DownloadModules() error {
	const script = `go mod download; dir=$(mktemp -d); trap 'rm -r "$dir"' EXIT
		git -C "$(git rev-parse --show-toplevel)" archive "$1" go.mod go.sum | tar -x -C "$dir"; go -C "$dir" mod download`
	if out, err := exec.Command("bash", "-ec", script, "download", r.Commit).CombinedOutput(); err != nil {
		return fmt.Errorf("download the modules of %s: %w\n%s", r.Commit, err, out)
	}
	return nil
}
