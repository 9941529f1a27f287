package commitlog

import (
	"io/fs"
	"strings"
	"testing"

	"klamm/internal/base/background"
	"klamm/internal/base/vfs"
	"klamm/internal/protocol/cluster"
)

// foldingFS finds entries whatever the case of their names, as the file system of macOS does.
type foldingFS struct{ vfs.FS }

func (f foldingFS) Stat(name string) (fs.FileInfo, error) { return f.FS.Stat(strings.ToLower(name)) }

func (f foldingFS) ReadDir(name string) ([]fs.DirEntry, error) {
	return f.FS.ReadDir(strings.ToLower(name))
}

func (f foldingFS) Mkdir(name string, perm fs.FileMode) error {
	return f.FS.Mkdir(strings.ToLower(name), perm)
}

func TestALogThatFindsTheDirectoryOfAnotherIsReported(t *testing.T) {
	b := newBroker(t, foldingFS{vfs.NewMem()})
	b.opts.Failures = &background.Failures{}
	if !b.open().IgnoresCase() || newBroker(t).open().IgnoresCase() {
		t.Fatal("IgnoresCase is wrong")
	}
	b.writtenTopic("orders")
	twin, err := b.GetOrCreate(tp("Orders", 0), cluster.NewTopicID(), true)
	if err != nil {
		t.Fatal(err)
	}
	err = twin.materialize()
	if failing := b.Failures().Lasting(); err == nil || len(failing) != 1 || failing[0].Object != "Orders-0" {
		t.Errorf("%v, and the failing tasks are %v", err, failing)
	}
}
