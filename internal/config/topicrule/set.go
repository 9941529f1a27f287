package topicrule

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// CheckPattern returns an error unless a pattern is the name of a topic, or a prefix with * at its end, as in ACLs.
func CheckPattern(pattern string) error {
	name, isPrefix := strings.CutSuffix(pattern, "*")
	if isPrefix && len(name) < 3 { // ".", ".." and "" are no names, but begin some
		name += "x"
	}
	switch {
	case strings.Contains(name, "*"):
		return fmt.Errorf("%q has a * before its end; a rule is for one topic, or for a prefix such as pay.*", pattern)
	case cluster.ValidateTopicName(name) != nil:
		return fmt.Errorf("%q matches no topic: %w", pattern, cluster.ValidateTopicName(name))
	case cluster.IsInternalOrSchemas(pattern):
		return fmt.Errorf("%s is an internal topic, and rules do not apply to those", pattern)
	}
	return nil
}

// Set has the rules of a cluster. It is immutable, and nil if there are none.
type Set struct {
	rules    map[string]Limits // by pattern
	prefixes map[string]string // the patterns with a *, by the text before it
	lengths  []int             // of the prefixes, each once, ascending
	budgets  bool              // some rule has BytesMax
}

// NewSet returns the set of some rules, by pattern. It leaves out those without limits.
func NewSet(rules map[string]Limits) *Set {
	s := &Set{rules: maps.Clone(rules), prefixes: map[string]string{}}
	if maps.DeleteFunc(s.rules, func(_ string, l Limits) bool { return len(l) == 0 }); len(s.rules) == 0 {
		return nil
	}
	for pattern, limits := range s.rules {
		s.budgets = s.budgets || limits[BytesMax] > 0
		if prefix, ok := strings.CutSuffix(pattern, "*"); ok {
			s.prefixes[prefix] = pattern
			if at, found := slices.BinarySearch(s.lengths, len(prefix)); !found {
				s.lengths = slices.Insert(s.lengths, at, len(prefix))
			}
		}
	}
	return s
}

// With returns the rules with other limits for a pattern.
func (s *Set) With(pattern string, limits Limits) *Set {
	rules := map[string]Limits{}
	maps.Copy(rules, s.All())
	rules[pattern] = limits
	return NewSet(rules)
}

// All returns the rules by pattern. The caller must not change them.
func (s *Set) All() map[string]Limits {
	if s == nil {
		return nil
	}
	return s.rules
}

// HasBudgets reports whether some rule limits bytes.
func (s *Set) HasBudgets() bool { return s != nil && s.budgets }

// Matching returns the patterns that match a topic: its name first, and then the prefixes from the longest on.
// None matches an internal topic, because all teams depend on those.
func (s *Set) Matching(topic string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if s == nil || cluster.IsInternalOrSchemas(topic) || s.rules[topic] != nil && !yield(topic) {
			return
		}
		for _, n := range slices.Backward(s.lengths) {
			if n > len(topic) {
				continue
			}
			if pattern, ok := s.prefixes[topic[:n]]; ok && !yield(pattern) {
				return
			}
		}
	}
}

// Of returns the limit that counts for a topic: that of the longest match which has the key.
//
// Kafka Streams creates its repartition topics with retention.ms=-1, and deletes their records once it has processed
// them. RetentionMax would keep every application that groups or joins from starting, or else delete records that it
// has yet to process.
func (s *Set) Of(topic string, k Key) Limit {
	for pattern := range s.Matching(topic) {
		switch value, ok := s.rules[pattern][k]; {
		case !ok:
		case value == None, k == RetentionMax && klammapi.IsRepartitionTopic(topic):
			return Limit{}
		default:
			return Limit{pattern, k, value}
		}
	}
	return Limit{}
}
