package vfs

import (
	"os"
	"testing"
)

func TestARefusedWriteStaysReadableAndIsReportedOnce(t *testing.T) {
	m := NewMem()
	open := func() File {
		f, err := m.OpenFile("f", os.O_RDWR|os.O_CREATE, FilePerm)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	wantContent := func(of *Mem, want string) {
		t.Helper()
		if got, err := ReadFile(of, "f"); string(got) != want {
			t.Errorf("the file has %q, want %q: %v", got, want, err)
		}
	}
	writer := open()
	for i, b := range []byte("abc") {
		m.RefuseWriteBack(b == 'b')
		if _, err := writer.WriteAt([]byte{b}, int64(i)); err != nil {
			t.Fatal(err)
		}
		m.SyncUnseen()
	}
	for name, sync := range map[string]func() error{"writer": writer.Sync, "new one": open().Sync, "volume": m.SyncAll} {
		if first, second := sync(), sync(); first == nil || second != nil {
			t.Errorf("the descriptor of the %s gets %v, and then %v", name, first, second)
		}
	}
	if err := open().Sync(); err != nil {
		t.Errorf("a later descriptor gets %v", err)
	}
	wantContent(m, "abc")
	for seed := range uint64(20) {
		wantContent(m.CrashClone(seed), "a\x00c")
	}
	m.DropCaches()
	wantContent(m, "a\x00c")
}
