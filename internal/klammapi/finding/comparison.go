package finding

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/clock"
	"klamm/internal/klammapi"
)

// comparisonFindings reports clocks and defaults that differ. All brokers find the same, so the fullest report counts.
func (s State) comparisonFindings() (out []Finding) {
	var defaults, clocks klammapi.Differences
	for _, n := range s.Noted {
		c := n.Comparison
		if len(c.Defaults)+len(c.Unreadable) > len(defaults.Defaults)+len(defaults.Unreadable) {
			defaults = c.Differences
		}
		if len(c.AheadMs) > len(clocks.AheadMs) {
			clocks = c.Differences
		}
		out = append(out, ownClockFindings(n.Broker, c)...)
	}
	return slices.Concat(defaultsFindings(defaults), clockFindings(clocks), out)
}

func defaultsFindings(d klammapi.Differences) (out []Finding) {
	for _, id := range d.Unreadable {
		out = append(out, Finding{Code: "defaults-unreadable", Severity: Warning, Subject: fmt.Sprint("broker ", id),
			What:  fmt.Sprintf("Other brokers cannot read the settings of broker %d in the metadata store.", id),
			Means: "They expire no offsets, and no records of topics with the default retention, so their disks may fill.",
			Ends:  whileDown(d.Down),
			Next:  fmt.Sprintf("repair the node /config/brokers/%d or /klamm/brokers/%[1]d", id)})
	}
	var sentences []string
	for _, key := range slices.Sorted(maps.Keys(d.Defaults)) {
		var parts []string
		for _, value := range slices.Sorted(maps.Keys(d.Defaults[key])) {
			parts = append(parts, cmp.Or(value, "empty")+" on "+d.Defaults[key][value].Named())
		}
		sentences = append(sentences, key+" is "+strings.Join(parts, ", and ")+".")
	}
	if len(sentences) == 0 {
		return out
	}
	return append(out, Finding{Code: "defaults-differ", Severity: Warning, Subject: "cluster",
		What:  "The brokers have different retention or backup settings. " + strings.Join(sentences, " "),
		Means: "Where retentions differ, all brokers use the longest, so their disks may fill.",
		Ends:  strings.TrimSpace("Give all brokers the same values. " + whileDown(d.Down)),
		Next:  "correct server.properties and restart the broker, or remove a dynamic setting of that broker"})
}

func whileDown(down klammapi.Brokers) string {
	if len(down) == 0 {
		return ""
	}
	return fmt.Sprintf("For brokers that are down (%s), the last known values apply. "+
		"If one will not return, see `klamm broker describe %d`.", down, down[0])
}

// clockFindings compares the clocks with the one that agrees with most others.
func clockFindings(d klammapi.Differences) []Finding {
	ids := slices.Sorted(maps.Keys(d.AheadMs))
	var most klammapi.Brokers
	var mostMs int64
	for _, first := range ids {
		near := slices.DeleteFunc(slices.Clone(ids), func(id int32) bool {
			ms := d.AheadMs[id] - d.AheadMs[first]
			return ms < 0 || ms > clock.Tolerance.Milliseconds()
		})
		if len(near) > len(most) {
			most, mostMs = near, d.AheadMs[first]
		}
	}
	var out []Finding
	for _, id := range ids {
		if slices.Contains(most, id) {
			continue
		}
		out = append(out, Finding{Code: "clocks-differ", Severity: Warning, Subject: fmt.Sprint("broker ", id),
			What: fmt.Sprintf("The clock of broker %d is %s that of %s.", id,
				distance(d.AheadMs[id]-mostMs, "ahead of", "behind"), most.Named()),
			Means: "Retention on all brokers follows the clock that is furthest behind. If that one is wrong, disks may fill.",
			Ends:  strings.TrimSpace("Synchronize the clocks. " + whileDown(d.Down)), Next: checkTime})
	}
	return out
}

const checkTime = "check the time and its synchronization on the machine, for example with timedatectl"

func distance(ms int64, positive, negative string) string {
	d := (time.Duration(ms) * time.Millisecond).Abs().Round(time.Second)
	if d > time.Hour {
		d = d.Round(time.Minute)
	}
	if ms < 0 {
		return klammapi.Duration(d) + " " + negative
	}
	return klammapi.Duration(d) + " " + positive
}

func ownClockFindings(id int32, c klammapi.Comparison) (out []Finding) {
	subject := fmt.Sprint("broker ", id)
	if c.JumpMs != 0 {
		means := "If it is wrong, records and offsets may expire early, but not within a day unless the broker restarts."
		if c.JumpMs < 0 {
			means = "Records and offsets expire later. If it is wrong, new ones may expire early after its correction."
		}
		out = append(out, Finding{Code: "clock-jumped", Severity: Warning, Subject: subject,
			What:  fmt.Sprintf("The clock of broker %d has jumped %s.", id, distance(c.JumpMs, "forward", "back")),
			Means: means, Ends: "If the clock is right, this clears a day after the jump.", Next: checkTime})
	}
	if len(c.Awaited) > 0 {
		out = append(out, Finding{Code: "clock-not-compared", Severity: Warning, Subject: subject,
			What:  fmt.Sprintf("Broker %d cannot compare its clock with that of %s.", id, c.Awaited.Named()),
			Means: "Its time-based retention is paused.",
			Ends:  "It resumes when they respond, or an hour after the broker's start if another broker has responded.",
			Next:  fmt.Sprintf("start %s. If one will not return: klamm broker describe %d", c.Awaited.Named(), c.Awaited[0])})
	}
	return out
}
