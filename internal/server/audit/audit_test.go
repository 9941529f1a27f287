package audit

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"klamm/internal/klammapi"
)

// A flood of refusals does not hide changes or the refusals of other clients.
func TestAFloodOfRefusalsHidesNothing(t *testing.T) {
	a := New(Options{HasTopic: func() bool { return false }})
	now := time.Now()
	a.Note(klammapi.Change{At: now, By: "User:mira", What: "delete topic orders"})
	for i := range 3 * keptWithoutTopic {
		a.Note(klammapi.Change{At: now.Add(time.Duration(i) * time.Millisecond), By: "User:bot", What: fmt.Sprint("delete topic t", i), Refused: "no"})
	}
	a.Note(klammapi.Change{At: now, By: "User:eve", What: "delete topic payments", Refused: "no"})
	a.Note(klammapi.Change{At: now.Add(refusalWindow), By: "User:bot", What: "delete topic last", Refused: "no"})
	seen := a.Queued(func(*klammapi.Change) bool { return true }, keptWithoutTopic+1)
	if len(seen) != refusalsLogged+3 || seen[len(seen)-1].What != "delete topic orders" || seen[1].By != "User:eve" {
		t.Errorf("%d changes are remembered: %+v", len(seen), seen)
	}
	if seen[0].More != 3*keptWithoutTopic-refusalsLogged {
		t.Errorf("the next refusal counts %d others", seen[0].More)
	}
}

// A request that is refused may still name a topic with megabytes.
func TestLongTextsAreNotKept(t *testing.T) {
	a := New(Options{HasTopic: func() bool { return false }})
	long := strings.Repeat("x", 1<<20)
	a.Note(klammapi.Change{By: "User:mallory", What: "delete topic " + long, Topic: long, Client: long, Refused: "no"})
	if c := a.mu.queue[0]; len(c.What)+len(c.Topic)+len(c.Client) > 4*textMax || !strings.HasPrefix(c.What, "delete topic x") {
		t.Errorf("%d bytes are kept", len(c.What)+len(c.Topic)+len(c.Client))
	}
	a.Note(klammapi.Change{What: "set a=b", Undo: "klamm config set topic/t a=" + long})
	if c := a.mu.queue[1]; c.Undo != "" {
		t.Errorf("part of a command is kept: %d bytes", len(c.Undo))
	}
}

// One request can create thousands of topics before the first entry is written.
func TestTheQueueHoldsALargeRequestAndIsLimited(t *testing.T) {
	a := New(Options{HasTopic: func() bool { return true }})
	note := func(n int) {
		for i := range n {
			name := fmt.Sprintf("orders-%05d", i)
			a.Note(klammapi.Change{By: "User:mira", What: "create topic " + name, Topic: name, Undo: "klamm topic delete " + name})
		}
	}
	if note(20_000); len(a.queue()) != 20_000 || a.mu.dropped > 0 {
		t.Errorf("%d entries wait, and %d are dropped", len(a.queue()), a.mu.dropped)
	}
	if note(5000); a.mu.bytes > queueBytes || len(a.queue())+a.mu.dropped != 25_000 {
		t.Errorf("%d entries wait in %d bytes, and %d are dropped", len(a.queue()), a.mu.bytes, a.mu.dropped)
	}
}
