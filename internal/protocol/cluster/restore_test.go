package cluster

import (
	"math"
	"slices"
	"testing"
)

func TestTheNoteOfARestorationNamesEveryIncompletePartition(t *testing.T) {
	some := []int32{0, 2, 3, 4, 9}
	if note := IncompleteNote(some); note != "These partitions may lack records: 0, 2-4, 9" || !slices.Equal(ParseIncompleteNote(note, 10), some) {
		t.Errorf("%q is read as %v", note, ParseIncompleteNote(note, 10))
	}
	if IncompleteNote(nil) != "" || ParseIncompleteNote("another text", 10) != nil {
		t.Error("a complete topic has incomplete partitions")
	}
	var many []int32
	for p := range int32(50_000) {
		many = append(many, 2*p)
	}
	note := IncompleteNote(many)
	read := ParseIncompleteNote(note, 100_000)
	if len(note) > math.MaxInt16 || slices.ContainsFunc(many, func(p int32) bool { _, named := slices.BinarySearch(read, p); return !named }) {
		t.Errorf("a note of %d bytes names %d partitions", len(note), len(read))
	}
}
