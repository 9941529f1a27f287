package console

import (
	"cmp"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"time"

	"klamm/internal/klammapi"
)

// electionSeen is the largest delay with which the other brokers see an election.
const electionSeen = time.Minute

// memberChanges merges the lists of the brokers, oldest first. Every broker has seen an election, but only the elected
// one knows its epoch.
func memberChanges(all map[int32]klammapi.BrokerHistory) []klammapi.MemberChange {
	var out []klammapi.MemberChange
	for _, h := range all {
		out = append(out, h.Members...)
	}
	slices.SortFunc(out, func(a, b klammapi.MemberChange) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(b.Epoch, a.Epoch), cmp.Compare(a.Broker, b.Broker))
	})
	merged := out[:0]
	last := -1 // the last election in merged
	for _, m := range out {
		if m.Kind == klammapi.Elected {
			if last >= 0 && isSameTerm(merged[last], m) {
				if m.Epoch > 0 {
					merged[last].Epoch, merged[last].Found = m.Epoch, false
				}
				continue
			}
			last = len(merged)
		}
		merged = append(merged, m)
	}
	return merged
}

// isSameTerm reports whether two consecutive entries are about one election. Only the elected broker has an entry
// for its second election in a row.
func isSameTerm(first, next klammapi.MemberChange) bool {
	return first.Broker == next.Broker && (next.Epoch == 0 || first.Epoch == 0 && next.At.Sub(first.At) < electionSeen)
}

// term is the time in which a broker was the controller.
type term struct {
	Broker   int32
	Epoch    int32 // 0 if unknown
	From, To time.Time
}

// termsOf returns the terms of the controllers, oldest first. The last one has not ended.
func termsOf(all []klammapi.MemberChange, now time.Time) []term {
	var out []term
	for _, m := range all {
		if m.Kind != klammapi.Elected {
			continue
		}
		if n := len(out); n > 0 {
			out[n-1].To = m.At
		}
		out = append(out, term{m.Broker, m.Epoch, m.At, now})
	}
	return out
}

// drawTerms draws the time in which a broker was the controller, on the scale of all terms.
func drawTerms(all []term, broker int32) template.HTML {
	var parts strings.Builder
	if len(all) > 0 {
		first, last := all[0].From, all[len(all)-1].To
		scale := 100 / float64(max(last.Sub(first), 1))
		for _, t := range all {
			if t.Broker != broker {
				continue
			}
			width := max(float64(t.To.Sub(t.From))*scale, .6)
			x := min(float64(t.From.Sub(first))*scale, 100-width)
			epoch := ""
			if t.Epoch > 0 {
				epoch = fmt.Sprintf("epoch %d, ", t.Epoch)
			}
			fmt.Fprintf(&parts, `<rect x="%.2f" width="%.2f" height="10"><title>%sfrom %s for %s</title></rect>`, x, width, epoch, t.From.UTC().Format("2 Jan 15:04:05 MST"), klammapi.Duration(t.To.Sub(t.From).Truncate(time.Second)))
		}
	}
	return template.HTML(`<svg class="bar-line track" viewBox="0 0 100 10" preserveAspectRatio="none" role="img" aria-label="time as controller"><rect class="rest" width="100" height="10"/>` + parts.String() + `</svg>`)
}

// happening is an entry in the list of recent events: a change by a client, or a change of the brokers.
type happening struct {
	At      time.Time
	Who     string // in bold; "" for none
	What    string // the rest of the sentence
	Topic   string // changed topic, which is the end of What; "" for none
	Link    string // its page
	Refused bool
}

// happenings returns the newest changes of both lists, newest first.
func happenings(changes []klammapi.Change, members []klammapi.MemberChange, n int) []happening {
	var out []happening
	for _, c := range changes {
		out = append(out, told(c))
	}
	for _, m := range members {
		if !m.Found {
			out = append(out, happening{At: m.At, What: toldMember(m)})
		}
	}
	slices.SortStableFunc(out, func(a, b happening) int { return b.At.Compare(a.At) })
	return out[:min(len(out), n)]
}

// told returns a change as a sentence.
func told(c klammapi.Change) happening {
	h := happening{At: c.At, Who: actor(c), What: past(c.What), Refused: c.Refused != ""}
	if h.Refused {
		h.What = "wanted to " + c.What
	}
	if rest, ok := strings.CutSuffix(h.What, " "+c.Topic); ok && c.Topic != "" {
		h.What, h.Topic, h.Link = rest, c.Topic, topicAddress(c.Topic)
		if strings.HasPrefix(h.What, "delete") {
			h.Link = "/deletions"
		}
	}
	return h
}

func toldMember(m klammapi.MemberChange) string {
	leaders := ""
	if m.Leaders > 0 {
		leaders = fmt.Sprintf(" %s got a leader in %s.", klammapi.Plural(m.Leaders, "partition"), short(m.Took))
	}
	switch m.Kind {
	case klammapi.Elected:
		if m.Epoch > 0 {
			return fmt.Sprintf("Broker %d became the controller, epoch %d.", m.Broker, m.Epoch)
		}
		return fmt.Sprintf("Broker %d became the controller.", m.Broker)
	case klammapi.Left:
		return fmt.Sprintf("Broker %d went down.", m.Broker) + leaders
	case klammapi.Restarted:
		return fmt.Sprintf("Broker %d restarted.", m.Broker) + leaders
	}
	return fmt.Sprintf("Broker %d joined.", m.Broker) + leaders
}

// actor returns the name by which people know the client of a change: its user, or for clients without a login its
// client id or address.
func actor(c klammapi.Change) string {
	if c.By != "User:ANONYMOUS" && c.By != "" {
		return strings.TrimPrefix(c.By, "User:")
	}
	if c.Client != "" && c.Client != "klamm" { // klamm's own tools all have the same client id
		return c.Client
	}
	return cmp.Or(c.From, "somebody")
}

var irregularPast = map[string]string{"begin": "began", "forget": "forgot", "reset": "reset", "set": "set",
	"take": "took", "try": "tried", "apply": "applied", "commit": "committed"}

// past returns a command in the past tense: "deleted topic orders" for "delete topic orders".
func past(command string) string {
	verb, rest, _ := strings.Cut(command, " ")
	switch {
	case irregularPast[verb] != "":
		verb = irregularPast[verb]
	case strings.HasSuffix(verb, "e"):
		verb += "d"
	default:
		verb += "ed"
	}
	return verb + " " + rest
}
