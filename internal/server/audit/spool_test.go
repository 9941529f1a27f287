package audit

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"

	"klamm/internal/base/vfs"
	"klamm/internal/klammapi"
	"klamm/internal/storage/logfile"
)

func TestChangesOutlastARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, noted := vfs.NewMem(), 0
		// run starts an audit, checks the changes of earlier runs, and notes more.
		run := func(changes int) {
			t.Helper()
			a := New(Options{Log: slog.New(slog.DiscardHandler), HasTopic: func() bool { return false }, Dir: dir})
			seen := a.Queued(func(*klammapi.Change) bool { return true }, 2*keptWithoutTopic)
			if len(seen) < min(noted, keptWithoutTopic) {
				t.Fatalf("%d of %d changes are remembered", len(seen), noted)
			}
			for i, c := range seen {
				if want := fmt.Sprint("change ", noted-i); c.What != want {
					t.Fatalf("entry %d is %q, want %q", i, c.What, want)
				}
			}
			ctx, stop := context.WithCancel(t.Context())
			go func() { _ = a.RunSpool(ctx) }()
			for range changes {
				noted++
				a.Note(klammapi.Change{What: fmt.Sprint("change ", noted)})
				synctest.Wait()
			}
			stop()
			synctest.Wait()
		}
		run(3)
		data, _ := vfs.ReadFile(dir, logfile.Audit)
		if err := vfs.WriteFile(dir, logfile.Audit, append(data, `{"what":"cut by a power fail`...)); err != nil {
			t.Fatal(err)
		}
		run(2)
		run(2*keptWithoutTopic + 10)
		run(0)
		if data, _ = vfs.ReadFile(dir, logfile.Audit); bytes.Count(data, []byte("\n")) > 2*keptWithoutTopic {
			t.Errorf("the file has grown to %d bytes", len(data))
		}
	})
}
