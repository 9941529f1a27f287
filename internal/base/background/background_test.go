package background

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyLastingFailuresAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Failures
		want := func(when string, names ...string) {
			t.Helper()
			var got []string
			for _, x := range f.Lasting() {
				got = append(got, x.Name)
			}
			if !slices.Equal(got, names) {
				t.Errorf("%s: %v, want %v", when, got, names)
			}
		}
		once, always, flaky, final := Task{Name: "once"}, Task{Name: "always"}, Task{Name: "flaky"}, Task{Name: "final"}
		failed, deleted := errors.New("failed"), false
		f.Note(once, failed)
		f.Note(always, failed)
		f.Note(flaky, failed)
		f.NoteFinal(final, failed, func() bool { return deleted })
		want("at first", "final")

		<-time.After(Grace)
		f.Note(always, failed)
		f.Note(flaky, nil)
		f.Note(flaky, failed)
		want("after the grace", "always", "final")

		deleted = true
		for _, task := range []Task{once, always, flaky} {
			f.Note(task, nil)
		}
		want("at the end")
		if f.Any() {
			t.Error("a failure is still kept")
		}
	})
}

func TestAnEndedTaskDoesNotCountForTheNextOneOfItsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Failures
		go func() { _ = f.Run(t.Context()) }()
		task, failed := Task{Name: "replication"}, errors.New("failed")
		f.NoteUntil(task, failed, func() bool { return true })
		<-time.After(time.Hour)
		f.Note(task, failed)
		if got := f.Lasting(); got != nil {
			t.Errorf("after one failure: %v", got)
		}
	})
}
