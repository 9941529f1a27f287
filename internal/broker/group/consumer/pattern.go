package consumer

import (
	"errors"
	"maps"
	"math"
	"regexp"
	"regexp/syntax"
	"slices"

	"klamm/internal/base/re2"
	"klamm/internal/broker/group"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// pattern is a regular expression that members subscribe to. It is matched with the first heartbeat after a topic was
// created or deleted, and each member gets those of the matches that it may describe. (Kafka waits up to 10 seconds,
// and uses the rights of one member for all.)
type pattern struct {
	text  string
	re    *regexp.Regexp // nil if a stored text is not valid for klamm
	bytes int            // memory of re
	users int

	names     []string   // of all topics, when they were matched
	matches   []string   // sorted
	checkedAt group.Time // when the rights of the members were checked
	checked   bool       // by this coordinator
	// topics are the matches that some member may describe, as in the pattern's record.
	topics []string
	stored bool
}

const (
	// patternSizeMax limits the size of a pattern with its repetitions written out, and so the time to match it.
	patternSizeMax = math.MaxInt16
	// patternStepBytes is the approximate memory of a unit of that size.
	patternStepBytes = 100
)

// newPattern compiles a pattern in RE2's syntax, which must match whole names. It also returns one for an invalid text.
func newPattern(text string) (*pattern, *cluster.APIError) {
	p := &pattern{text: text}
	if len(text) > patternSizeMax {
		return p, epochs.Refuse(cluster.InvalidRegularExpression, "SubscribedTopicRegex is longer than %d bytes.", patternSizeMax)
	}
	re, size, err := re2.CompileWhole(text, patternSizeMax)
	if fault, ok := errors.AsType[*syntax.Error](err); ok {
		return p, epochs.Refuse(cluster.InvalidRegularExpression, "SubscribedTopicRegex `%s` is not a valid regular expression: %s.", text, fault.Code)
	}
	p.re, p.bytes = re, size*patternStepBytes
	return p, nil
}

// patternFor returns the group's pattern with a text, or a new one. It returns nil for "".
func (g *Group) patternFor(text string) (*pattern, *cluster.APIError) {
	if p := g.patterns[text]; p != nil || text == "" {
		return p, nil
	}
	return newPattern(text)
}

func (p *pattern) memory() int {
	return p.bytes + len(p.text) + (len(p.matches)+len(p.topics))*nameBytes
}

// acquirePattern begins a member's use of a pattern, which may be nil.
func (g *Group) acquirePattern(p *pattern) {
	if p == nil {
		return
	}
	if p.users++; p.users == 1 {
		g.patterns[p.text] = p
		g.bytes += p.memory()
	}
}

func (g *Group) releasePattern(text string) {
	p := g.patterns[text]
	if p == nil {
		return
	}
	if p.users--; p.users == 0 {
		delete(g.patterns, text)
		g.bytes -= p.memory()
		g.home.Write(group.Record{Key: g.key(patternType, text)})
	}
}

// match compares the pattern with the names that it has not seen yet. It reports whether the matches have changed.
func (g *Group) match(p *pattern) bool {
	seen, names := p.names, g.Topics().Names()
	if p.names = names; p.re == nil || sameNames(seen, names) {
		return false
	}
	var matches []string
	known := p.matches
	for _, name := range names {
		for len(seen) > 0 && seen[0] < name {
			seen = seen[1:]
		}
		for len(known) > 0 && known[0] < name {
			known = known[1:]
		}
		wasSeen := len(seen) > 0 && seen[0] == name
		if wasSeen && len(known) > 0 && known[0] == name || !wasSeen && p.re.MatchString(name) {
			matches = append(matches, name)
		}
	}
	if slices.Equal(matches, p.matches) {
		return false
	}
	g.bytes += (len(matches) - len(p.matches)) * nameBytes
	p.matches = matches
	return true
}

// refreshPattern gives the members of a pattern their matches if those have changed, or if their rights may have. It
// reports whether the topics of a member have changed.
func (g *Group) refreshPattern(p *pattern) (changed bool) {
	if !g.match(p) && p.checked && g.Now()-p.checkedAt < group.Time(g.cfg.RegexRefreshMs) {
		return false
	}
	p.checked, p.checkedAt = true, g.Now()
	var all []string
	for _, m := range g.Members {
		if m.regex == p.text {
			visible := p.visibleTo(m)
			changed, all = g.subscribe(m, visible) || changed, union(all, visible)
		}
	}
	g.setPatternTopics(p, all)
	return changed
}

// visibleTo returns the topics of the pattern for a member. Until its rights are known after a load, those are the
// stored ones. That is safe, because the member only gets them in a heartbeat, which brings its rights.
func (p *pattern) visibleTo(m *member) []string {
	if m.mayDescribe == nil {
		return p.topics
	}
	isHidden := func(topic string) bool { return !m.mayDescribe(topic) }
	if !slices.ContainsFunc(p.matches, isHidden) {
		return p.matches
	}
	return slices.DeleteFunc(slices.Clone(p.matches), isHidden)
}

func (g *Group) setPatternTopics(p *pattern, topics []string) {
	if p.stored && sameNames(p.topics, topics) {
		return
	}
	g.bytes += (len(topics) - len(p.topics)) * nameBytes
	p.topics, p.stored = topics, true
	r := g.patternRecord(p)
	if len(r.Key)+len(r.Value) > g.RecordBytesMax() {
		r.Value = nil // after a load, each member gets its topics with its first heartbeat
	}
	g.home.Write(r)
}

// union returns the sorted names of both sets, which it does not change.
func union(a, b []string) []string {
	if len(a) == 0 || sameNames(a, b) {
		return b
	}
	return sortNames(slices.Concat(a, b))
}

func sortedKeys[V any](m map[string]V) []string {
	if len(m) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(m))
}
