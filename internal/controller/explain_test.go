package controller

import "testing"

func TestADeletionCountsTheReassignmentsThatItHasCancelled(t *testing.T) {
	r := newRig(t, 1, 2)
	r.queue(r.topic("idle", ids(1, 2), nil))
	p := r.topic("moved", ids(1, 2), nil)
	p.assignment.Adding, p.assignment.Removing = ids(2), ids(1)
	r.queue(p)
	if all := r.c.Deletions(); all[0].Reassignments != 0 || all[1].Reassignments != 1 {
		t.Errorf("the deletions are %+v", all)
	}
}
