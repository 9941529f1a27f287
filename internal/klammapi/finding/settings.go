package finding

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// settingFindings reports the settings of brokers that do not count as they were written. An override and an edit
// before a restart are usual, so they are information. Brokers mostly have equal files, and then share a finding.
func (s State) settingFindings() (out []Finding) {
	var overridden shared[klammapi.OverriddenSetting]
	var unknown shared[klammapi.UnknownSetting]
	var pending shared[string]
	for _, n := range s.Noted {
		r := n.Settings
		for _, o := range r.Overridden {
			o.Place, o.By.Place = withoutLine(o.Place), withoutLine(o.By.Place)
			overridden.add(o, n.Broker)
		}
		for _, u := range r.Unknown {
			if u.Key != "" {
				u.Place = withoutLine(u.Place)
			}
			unknown.add(u, n.Broker)
		}
		if len(r.Faults) > 0 {
			out = append(out, faultyFileFinding(n.Broker, r))
		} else if len(r.Pending) > 0 {
			pending.add(klammapi.Some(r.Pending), n.Broker)
		}
	}
	for _, o := range overridden {
		out = append(out, overriddenFinding(o.fact, o.brokers))
	}
	for _, p := range pending {
		out = append(out, Finding{Code: "setting-not-applied", Severity: Info, Subject: p.brokers.Named(),
			What: fmt.Sprintf("The configuration file of %s has changes that are not applied yet: %s.", p.brokers.Named(),
				p.fact),
			Means: "Brokers only read it when they start.",
			Ends:  "Apply them with a rolling restart.", Next: fmt.Sprintf("klamm broker can-stop %d", p.brokers[0])})
	}
	return append(out, unknownFindings(unknown)...)
}

// shared has facts with the brokers that report them, in the order of their first reports.
type shared[T comparable] []sharedFact[T]

type sharedFact[T comparable] struct {
	fact    T
	brokers klammapi.Brokers
}

func (s *shared[T]) add(fact T, broker int32) {
	i := slices.IndexFunc(*s, func(f sharedFact[T]) bool { return f.fact == fact })
	if i < 0 {
		i, *s = len(*s), append(*s, sharedFact[T]{fact: fact})
	}
	(*s)[i].brokers = append((*s)[i].brokers, broker)
}

// withoutLine returns the name of a place without the number of its line, which differs between brokers.
func withoutLine(place string) string {
	if i := strings.LastIndexByte(place, ':'); i >= 0 {
		return place[:i]
	}
	return place
}

func faultyFileFinding(broker int32, r klammapi.SettingsReport) Finding {
	return Finding{Code: "setting-invalid", Severity: Warning, Subject: fmt.Sprint("broker ", broker),
		What: fmt.Sprintf("The configuration file of broker %d has changed, and the broker would not start with it: %s.", broker,
			strings.TrimSuffix(strings.Join(r.Faults, "; "), ".")),
		Means: "The broker still runs with its old settings, but would stay down after a restart or a crash.",
		Ends:  "Correct the file, and check it on the broker's machine.",
		Next:  shell.Command("klamm serve --check", r.File)}
}

func overriddenFinding(o klammapi.OverriddenSetting, brokers klammapi.Brokers) Finding {
	f := Finding{Code: "setting-overridden", Severity: Info, Subject: o.Key + " on " + brokers.Named(),
		What:  fmt.Sprintf("On %s, %s has no effect.", brokers.Named(), o.PlacedSetting),
		Means: fmt.Sprintf("%s has precedence.", o.By),
		Ends:  "Remove one of the two.",
		Next:  shell.Command("klamm config describe", fmt.Sprint("broker/", brokers[0]), o.Key)}
	thing := map[string]string{klammapi.ForAllBrokers: "brokers", klammapi.ForThisBroker: fmt.Sprint("broker/", brokers[0])}
	if t := thing[o.By.Place]; t != "" {
		f.Ends = fmt.Sprintf("Remove the overridden setting, or make it take effect with `%s`.",
			shell.Command("klamm config unset", t, o.By.Key))
	}
	return f
}

// unknownFindings only warns about misspelled keys. The others are mostly those of plug-ins, or of old releases of
// Kafka, and share a finding.
func unknownFindings(unknown shared[klammapi.UnknownSetting]) (out []Finding) {
	var others []string
	var brokers klammapi.Brokers
	for _, u := range unknown {
		if u.fact.Meant == "" {
			others, brokers = append(others, cmp.Or(u.fact.Key, "the key in "+u.fact.Place)), append(brokers, u.brokers...)
			continue
		}
		out = append(out, Finding{Code: "setting-ignored", Severity: Warning, Subject: u.fact.Key + " on " + u.brokers.Named(),
			What:  fmt.Sprintf("On %s, the unknown key %s (%s) is ignored.", u.brokers.Named(), u.fact.Key, u.fact.Place),
			Means: fmt.Sprintf("It is probably a misspelling of %s, which is at its default.", u.fact.Meant),
			Ends:  "Correct or remove it, and restart.",
			Next:  shell.Command("klamm config describe", fmt.Sprint("broker/", u.brokers[0]), u.fact.Meant)})
	}
	if len(others) == 0 {
		return out
	}
	slices.Sort(brokers)
	brokers = slices.Compact(brokers)
	return append(out, Finding{Code: "setting-ignored", Severity: Info, Subject: brokers.Named(),
		What:  fmt.Sprintf("On %s, unknown keys are ignored: %s.", brokers.Named(), klammapi.Some(others)),
		Means: "They may belong to a plug-in or to another release.", Ends: "Remove them if they are not needed.",
		Next: fmt.Sprintf("klamm config describe broker/%d --changed", brokers[0])})
}
