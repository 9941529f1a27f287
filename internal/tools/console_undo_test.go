package tools_test

import (
	"testing"

	"klamm/internal/testkit/testbroker"
)

func TestTheNoteAfterAChangeOfTopicsHasItsUndo(t *testing.T) {
	t.Parallel()
	s := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.access": "full", "log.trash.retention.ms": "3600000", "log.trash.disk.percent": "100"})).Browser(t)
	create := func(name, partitions string) string {
		return s.Change("/topics/new", "name", name, "partitions", partitions)
	}
	deleteBoth := func() string { return s.Change("/selected/delete", "topic", "a", "topic", "b") }
	s.Shows(s.Press(create("a", "1"), "Undo"), "Delete a?")
	create("b", "1")
	restored := s.Shows(s.Press(deleteBoth(), "Undo"), "Restored a with 1 partition. Restored b with 1 partition.")
	s.Shows(s.Press(restored, "Undo"), "Undo 2 changes?", "<dt>Delete a</dt>", "<dt>Delete b</dt>")
	deleted := deleteBoth()
	create("a", "3")
	s.Shows(s.Confirm(s.Shows(s.Press(deleted, "Undo"), "Restore b from the trash?")), "Restored b", "Left out: topic a exists already")
	swapped := s.Shows(s.Change("/trash/a", "swap", "1"), "Restored a with 1 partition.")
	s.Shows(s.Confirm(s.Shows(s.Press(swapped, "Undo"), "Swap the two")), "Restored a with 3 partitions.")
	restored = s.Press(s.Change("/topics/b/delete"), "Undo")
	s.Shows(s.Press(restored, "Undo"), "Delete b?")

	// The undo of a creation is not for a later topic of that name.
	created := create("c", "1")
	s.Change("/topics/c/delete")
	create("c", "1")
	lacks(t, s.Shows(s.Press(created, "Undo"), "Topic c was deleted and created again"), "data-preview")
}
