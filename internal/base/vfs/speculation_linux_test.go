package vfs

import (
	"errors"
	"os"
	"testing"
)

func TestSpeculativeSpaceFollowsAClosedFileToItsRemoval(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	o, err := OpenOS(t.TempDir())
	check(err)
	defer o.Close()
	o.writers = &writers{dirs: map[string]map[string]*written{}}
	check(o.Mkdir("a-0", DirPerm))
	f, err := o.OpenFile("a-0/0.log", os.O_RDWR|os.O_CREATE, FilePerm)
	check(err)
	if err := f.(osFile).Allocate(1 << 20); err != nil {
		t.Skip(err)
	}
	check(errors.Join(o.Rename("a-0", "a-0.trash"), f.Close()))
	if n := Speculative(o); n < 1_000_000 || n > 1<<20 {
		t.Errorf("%d bytes, want almost 1 MiB", n)
	}
	check(o.RemoveAll("a-0.trash"))
	if n := Speculative(o); n != 0 || len(o.writers.names()) > 0 {
		t.Errorf("%d bytes of %v after the removal", n, o.writers.names())
	}
}
