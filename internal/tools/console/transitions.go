package console

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"klamm/internal/klammapi"
)

const (
	transitionsPath = "/transitions"
	stepsShown      = 300
	queuedShown     = 10
)

type transitionsView struct {
	Topic      string // "" for all
	Problem    string // why the controller's answer is missing
	Notes      string // where the history begins
	Unknown    bool   // the controller does not have the topic
	Machines   []machineDrawing
	Queued     []klammapi.QueuedTopic // the first ones
	MoreQueued int
	Events     []klammapi.HandledEvent // the newest first
	Marked     *klammapi.HandledEvent  // the one whose arrows are marked, or nil
}

// EventAddress returns the page that marks the arrows of an event, or "" if it has none.
func (p transitionsView) EventAddress(e klammapi.HandledEvent) string {
	if !hasTransitions(e) {
		return ""
	}
	return transitionsPath + "?" + queryOf(map[string]string{"topic": p.Topic, "event": eventKey(e)})
}

// IsMarked reports whether the machines show the arrows of an event.
func (p transitionsView) IsMarked(e klammapi.HandledEvent) bool {
	return p.Marked != nil && eventKey(e) == eventKey(*p.Marked)
}

// eventKey identifies an event while newer ones arrive.
func eventKey(e klammapi.HandledEvent) string { return fmt.Sprint(e.At.UnixNano(), e.Name, e.Detail) }

func hasTransitions(e klammapi.HandledEvent) bool {
	return slices.ContainsFunc(e.Steps, func(s klammapi.Step) bool { return s.To != "" && s.Error == "" })
}

// mark marks the arrows of the event with a key, or else those of the newest event that has any.
func (p *transitionsView) mark(key string) {
	i := slices.IndexFunc(p.Events, func(e klammapi.HandledEvent) bool { return eventKey(e) == key })
	if i < 0 {
		i = slices.IndexFunc(p.Events, hasTransitions)
	}
	if i < 0 {
		return
	}
	p.Marked = &p.Events[i]
	for _, m := range p.Machines {
		for j, a := range m.Arrows {
			takes := func(s klammapi.Step) bool { return s.From == a.From && s.To == a.To && s.Error == "" }
			m.Arrows[j].IsMarked = slices.ContainsFunc(p.Marked.Steps, takes)
		}
	}
}

func transitionsPage(r *request) (any, error) {
	p := transitionsView{Topic: strings.TrimSpace(r.query("topic"))}
	t, err := r.client.Transitions(r, klammapi.TransitionsQuery{Topic: p.Topic, Steps: stepsShown})
	if err != nil { // the form and the buttons are still of use
		p.Problem = sentence(err)
		return p, nil
	}
	clock := func(at time.Time) string { return when(r.o.Now(), at) }
	p.Notes = t.Gap(clock) + " " + t.Beginning(clock)
	p.Unknown = p.Topic != "" && t.Partitions.String() == ""
	p.Machines = []machineDrawing{drawMachine("Partitions", t.Partitions), drawMachine("Replicas", t.Replicas)}
	p.Queued = t.Queued[:min(len(t.Queued), queuedShown)]
	p.MoreQueued = len(t.Queued) - len(p.Queued)
	p.Events = t.Events
	slices.Reverse(p.Events)
	p.mark(r.query("event"))
	return p, nil
}

// A machine is a column of boxes. Arrows that skip boxes go down on the right, and up on the left. The template has the
// same size of a box.
const (
	boxLeft, boxRight = 60, 300
	boxHeight, boxGap = 32, 20
)

type machineDrawing struct {
	Title  string
	Height int
	Boxes  []stateBox
	Arrows []stateArrow
}

type stateBox struct {
	klammapi.MachineState
	Top int
}

type stateArrow struct {
	From, To, Path string
	IsMarked       bool
}

// Class returns the CSS class of a state: whether it is in use, and whether that is a reason to look.
func (b stateBox) Class() string {
	switch {
	case b.Count == 0:
		return ""
	case strings.HasPrefix(b.Name, "Offline"), strings.HasSuffix(b.Name, "Ineligible"):
		return "waiting"
	}
	return "used"
}

func drawMachine(title string, m klammapi.StateMachine) machineDrawing {
	d := machineDrawing{Title: title, Height: boxTop(len(m)) - boxGap + 2}
	for to, state := range m {
		d.Boxes = append(d.Boxes, stateBox{state, boxTop(to)})
		for from, previous := range m {
			if slices.Contains(state.ValidPrevious, previous.Name) {
				d.Arrows = append(d.Arrows, stateArrow{From: previous.Name, To: state.Name, Path: arrowPath(from, to)})
			}
		}
	}
	return d
}

func boxTop(index int) int { return 2 + index*(boxHeight+boxGap) }

// arrowPath returns the SVG path between two boxes.
func arrowPath(from, to int) string {
	const middle = (boxLeft + boxRight) / 2
	span := to - from
	switch span {
	case 0:
		return fmt.Sprintf("M%d %d c0 -19 20 -19 20 0", boxRight-45, boxTop(from))
	case 1:
		return fmt.Sprintf("M%d %d v%d", middle, boxTop(from)+boxHeight, boxGap)
	case -1:
		return fmt.Sprintf("M%d %d v%d", middle-40, boxTop(from), -boxGap)
	}
	// Each length has its own lane, and its own height at a box, so that arrows do not cover each other.
	side, shift := boxRight, 20-6*span
	if span < 0 {
		side, shift = boxLeft, -24-6*span
	}
	return fmt.Sprintf("M%d %d h%d V%d H%d", side, boxTop(from)+boxHeight/2+shift, 10*span, boxTop(to)+boxHeight/2-shift, side)
}
