package commitlog

import (
	"strings"
	"testing"

	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/logfile"
)

func strays(t *testing.T, b *broker) []string {
	t.Helper()
	entries, err := b.dirs[0].ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), logfile.StrayDirSuffix) {
			out = append(out, e.Name())
		}
	}
	return out
}

func TestAKeptLogIsSetAsideAndNotDeletedAlsoAfterAPowerCut(t *testing.T) {
	b := newBroker(t).open()
	l := b.log("t", 0)
	mustAppend(t, l, batchOf(3, 10, 1))
	b.close()
	l = b.open().log("t", 0)
	if err := l.Keep(); err != nil {
		t.Fatal(err)
	}
	b = b.powerCut(1).open()
	if l = b.log("t", 0); !l.Kept() {
		t.Fatal("the mark is gone after a power cut")
	}
	if failed := b.Delete([]cluster.TopicPartition{tp("t", 0)}); len(failed) > 0 {
		t.Fatal(failed)
	}
	if got := strays(t, b); len(got) != 1 || len(b.PendingDeletes()) > 0 {
		t.Errorf("set aside: %q; to be removed: %v", got, b.PendingDeletes())
	}
	if _, there := b.Get(tp("t", 0)); there {
		t.Error("the log is still served")
	}
}

func TestRetentionLeavesAKeptLogAlone(t *testing.T) {
	b := newBroker(t).open()
	l := b.log("t", 0)
	mustAppend(t, l, batchOf(3, 10, 1))
	l.SetHighWatermark(3)
	if err := l.Keep(); err != nil {
		t.Fatal(err)
	}
	const muchLater = 1 << 50
	if n, err := l.applyRetention(muchLater); n != 0 || err != nil {
		t.Errorf("kept: %d segments deleted, %v", n, err)
	}
	if err := l.Release(); err != nil {
		t.Fatal(err)
	}
	if n, err := l.applyRetention(muchLater); n != 1 || err != nil {
		t.Errorf("released: %d segments deleted, %v", n, err)
	}
}

func TestAnEmptyLogIsNotKept(t *testing.T) {
	b := newBroker(t).open()
	l := b.log("t", 0)
	if err := l.Keep(); err != nil || l.Kept() {
		t.Errorf("kept %v, %v", l.Kept(), err)
	}
}

func TestAKeptLogIsListedUntilAPersonRemovesIt(t *testing.T) {
	b := newBroker(t).open()
	want := func(when, suffix string) {
		t.Helper()
		b.Manager.dirs[0].forgetRemovedAside()
		if got := b.Kept(); len(got) != 1 || got[0].TopicPartition != tp("t", 0) || !strings.HasSuffix(got[0].Path, suffix) {
			t.Fatalf("%s: %+v", when, got)
		}
	}
	l := b.log("t", 0)
	mustAppend(t, l, batchOf(3, 10, 1))
	if err := l.Keep(); err != nil {
		t.Fatal(err)
	}
	want("after the mark", "/t-0")
	b.deleteTopicOf(tp("t", 0))
	want("after the deletion", logfile.StrayDirSuffix)
	b = b.kill().open()
	want("after a restart", logfile.StrayDirSuffix)
	if err := b.dirs[0].RemoveAll(strays(t, b)[0]); err != nil {
		t.Fatal(err)
	}
	if b.Manager.dirs[0].forgetRemovedAside(); len(b.Kept()) > 0 {
		t.Errorf("after its removal: %+v", b.Kept())
	}
}
