package console

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/controller"
	"klamm/internal/klammapi"
	"klamm/internal/testkit/manual"
)

// The manual has the console's drawings of the state machines as files, without the counts.
func TestGeneratedPicturesOfTheStateMachines(t *testing.T) {
	var counts controller.StateCounts
	manual.CheckFile(t, "images/partition-states.svg", pictureOf[controller.PartitionState](len(counts.Partitions)))
	manual.CheckFile(t, "images/replica-states.svg", pictureOf[controller.ReplicaState](len(counts.Replicas)))
}

func pictureOf[State interface {
	~uint8
	ValidPrevious() []State
}](states int) string {
	machine := make(klammapi.StateMachine, states)
	for i := range machine {
		machine[i].Name = fmt.Sprint(State(i))
		for _, from := range State(i).ValidPrevious() {
			machine[i].ValidPrevious = append(machine[i].ValidPrevious, fmt.Sprint(from))
		}
	}
	const width, margin = 370, 14
	d := drawMachine("", machine)
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="13">
<rect width="100%%" height="100%%" rx="8" fill="#fff"/>
<marker id="tip" viewBox="0 0 6 6" refX="6" refY="3" markerUnits="userSpaceOnUse" markerWidth="7" markerHeight="7" orient="auto">
<path d="M0 0 6 3 0 6z" fill="#5d6b70"/></marker>
<g transform="translate(%d %[3]d)">
`, width, d.Height+2*margin, margin)
	for _, a := range d.Arrows {
		fmt.Fprintf(&b, `<path d="%s" fill="none" stroke="#5d6b70" stroke-width="1.2" marker-end="url(#tip)"/>`+"\n", a.Path)
	}
	for _, box := range d.Boxes {
		fmt.Fprintf(&b, `<rect x="%d" y="%d" width="%d" height="%d" rx="7" fill="#dff0ee" stroke="#0b6e69"/>`,
			boxLeft, box.Top, boxRight-boxLeft, boxHeight)
		fmt.Fprintf(&b, `<text x="%d" y="%d" text-anchor="middle" fill="#162023">%s</text>`+"\n",
			(boxLeft+boxRight)/2, box.Top+21, box.Name)
	}
	return b.String() + "</g>\n</svg>\n"
}
