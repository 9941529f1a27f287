package tools_test

import (
	"net/url"
	"testing"

	"klamm/internal/testkit/testbroker"
)

func TestTheNoteAfterAChangeOfTopicsHasItsUndo(t *testing.T) {
	t.Parallel()
	s := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"web.access": "full", "log.trash.retention.ms": "3600000", "log.trash.disk.percent": "100"})).Browser(t)
	create := func(name, partitions string) string {
		return s.Post("/topics", url.Values{"name": {name}, "partitions": {partitions}})
	}
	both := url.Values{"topic": {"a", "b"}, "confirm": {"delete 2"}}
	s.Shows(s.Follow(create("a", "1"), "Undo"), "Delete a?")
	create("b", "1")
	restored := s.Shows(s.Press(s.Post("/selected/delete", both), "Undo"), "Restored a, b.")
	s.Shows(s.Follow(restored, "Undo"), "Delete 2 topics?")

	deleted := s.Post("/selected/delete", both)
	create("a", "3")
	s.Shows(s.Press(deleted, "Undo"), "Restored only 1 of 2 topics: b.", "exists already")
	swapped := s.Shows(s.Post("/trash/a/restore", url.Values{"swap": {"1"}}), "Restored a with 1 partition.")
	s.Shows(s.Follow(swapped, "Undo"), "3 partitions", "Swap the two")

	restored = s.Press(s.Post("/topics/b/delete", url.Values{"name": {"b"}}), "Undo")
	s.Shows(s.Follow(restored, "Undo"), "Delete b?")
}
