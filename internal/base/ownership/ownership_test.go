package ownership

import (
	"os"
	"path/filepath"
	"testing"
)

const broker = 4711

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// enterBrokersDir changes to a new directory of the user broker.
func enterBrokersDir(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Chown(".", broker, broker); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	must(t, os.Chmod(".", 0o700))
}

func create(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		must(t, os.MkdirAll(filepath.Dir(name), 0o700))
		must(t, os.WriteFile(name, nil, 0o600))
	}
}

func wantOwner(t *testing.T, uid uint32, names ...string) {
	t.Helper()
	for _, name := range names {
		info, err := os.Stat(name)
		must(t, err)
		if got := stat(info).Uid; got != uid {
			t.Errorf("%s belongs to %d, want %d", name, got, uid)
		}
	}
}

func TestAMissingDirectoryGoesToTheOwnerOfItsNearestParent(t *testing.T) {
	enterBrokersDir(t)
	Borrow("data/log")
	create(t, "data/log/orders-0/segment", "beside")
	must(t, Return())
	wantOwner(t, broker, "data", "data/log", "data/log/orders-0", "data/log/orders-0/segment")
	wantOwner(t, 0, "beside")
}

func TestRootKeepsWhatItHadBefore(t *testing.T) {
	enterBrokersDir(t)
	create(t, "old", "private/old")
	Borrow(".")
	create(t, "new", "private/new")
	Borrow(".")
	must(t, Return())
	wantOwner(t, broker, "new")
	wantOwner(t, 0, "old", "private", "private/old", "private/new")
}

func TestLinksGiveNothingAway(t *testing.T) {
	enterBrokersDir(t)
	outside := t.TempDir()
	create(t, outside+"/a", outside+"/b")
	Borrow(".")
	must(t, os.Symlink(outside, "soft"))
	must(t, os.Link(outside+"/b", "hard"))
	must(t, Return())
	wantOwner(t, 0, outside, outside+"/a", outside+"/b")
}

func TestADirectoryForEverybodyGetsNothing(t *testing.T) {
	enterBrokersDir(t)
	must(t, os.Chmod(".", 0o777))
	Borrow("log")
	create(t, "log/segment", "object")
	must(t, Inherit("object"))
	must(t, Return())
	wantOwner(t, 0, "log", "log/segment", "object")
}
