package klammapi

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Topic is one line of a list of topics.
type Topic struct {
	Name       string    `json:"name" col:"TOPIC,name"`
	Partitions int       `json:"partitions" col:"PARTITIONS"`
	Copies     int       `json:"copies" col:"REPLICAS"`
	Bytes      Bytes     `json:"bytes" col:"SIZE"` // of the largest copy of each partition; -1 if no broker reports it
	Written    Rate      `json:"writtenPerSecond,omitempty" col:"WRITTEN,drop=1"`
	Protected  bool      `json:"protected,omitempty"` // only set by SelectTopics
	Behind     *Behind   `json:"behind,omitempty" col:"LAG,drop=2"`
	Problems   *Problems `json:"problems,omitempty" col:"PROBLEM,bad,drop=3"`
	Internal   bool      `json:"internal" col:"INTERNAL,wide"`
	ID         string    `json:"id,omitempty" col:"ID,wide"`
}

// LacksLeader reports whether one of the partitions has no leader.
func (t Topic) LacksLeader() bool { return t.Problems != nil && t.Problems.NoLeader > 0 }

// Problems is the number of partitions with problems.
type Problems struct {
	NoLeader  int `json:"noLeader,omitempty"`
	NotInSync int `json:"notInSync,omitempty"` // at least one copy is missing from the ISR
}

// String lists the problems.
func (p *Problems) String() string {
	var all []string
	if p.NoLeader > 0 {
		all = append(all, Plural(p.NoLeader, "partition")+" offline")
	}
	if p.NotInSync > 0 {
		all = append(all, Plural(p.NotInSync, "partition")+" under-replicated")
	}
	return strings.Join(all, ", ")
}

// HeldTopics are topics whose records brokers neither delete nor compact, because the settings are in doubt.
type HeldTopics struct {
	Unknown []string `json:"unknown"` // the settings cannot be read
	Earlier []string `json:"earlier"` // the retention in the metadata store is an earlier one than before
}

// TopicQuery selects topics for a page.
type TopicQuery struct {
	Text       string   `json:"text,omitempty"`       // in the name, in any case; "" for all
	Patterns   []string `json:"patterns,omitempty"`   // the name matches one of them; none for all
	Internal   bool     `json:"internal,omitempty"`   // include internal topics
	First      []string `json:"first,omitempty"`      // names that come first, in this order; the others follow by name
	OnlyFirst  bool     `json:"onlyFirst,omitempty"`  // no others follow
	Incomplete bool     `json:"incomplete,omitempty"` // only topics with a partition that lacks its leader or a copy
	Leaderless bool     `json:"leaderless,omitempty"` // only topics with a partition without a leader
	Protected  bool     `json:"protected,omitempty"`  // only topics that cannot be deleted
	Skip       int      `json:"skip,omitempty"`       // topics to leave out at the beginning
	Limit      int      `json:"limit"`
}

// Matches reports whether the query selects a topic.
func (q *TopicQuery) Matches(name string, internal bool) bool {
	return (q.Internal || !internal) && (q.Text == "" || strings.Contains(strings.ToLower(name), strings.ToLower(q.Text))) &&
		(len(q.Patterns) == 0 || slices.ContainsFunc(q.Patterns, func(p string) bool { return Matches(p, name) }))
}

// SelectsAll reports whether the query only orders the topics, apart from leaving out internal ones.
func (q *TopicQuery) SelectsAll() bool {
	return q.Text == "" && len(q.Patterns) == 0 && !q.OnlyFirst && !q.Incomplete && !q.Leaderless && !q.Protected
}

// Matches reports whether a pattern matches a name: * for any characters, ? for one. Names may have slashes. After a
// mismatch it only returns to the last *, so that no pattern of a client takes exponential time.
func Matches(pattern, name string) bool {
	p, star, retry := 0, -1, 0
	for n := 0; n < len(name); {
		switch {
		case p < len(pattern) && pattern[p] == '*':
			star, retry = p, n
			p++
		case p < len(pattern) && (pattern[p] == '?' || pattern[p] == name[n]):
			p, n = p+1, n+1
		case star >= 0:
			retry++
			p, n = star+1, retry
		default:
			return false
		}
	}
	return strings.Trim(pattern[p:], "*") == ""
}

// TopicSelection is the answer to a TopicQuery.
type TopicSelection struct {
	All     int            `json:"all"`     // topics that the user may see
	Matches int            `json:"matches"` // of these, topics that the query selects
	Topics  SelectedTopics `json:"topics"`  // the first ones, without their sizes
}

// Names returns the names of the topics.
func (s *TopicSelection) Names() []string {
	out := make([]string, len(s.Topics))
	for i, t := range s.Topics {
		out[i] = t.Name
	}
	return out
}

// SelectedTopics is encoded as one text, "name/partitions/copies/noLeader/notInSync/flags/". Hundreds of JSON objects
// would take an eighth of the time of a page. Not even a name that somebody wrote to the store by hand has a slash.
type SelectedTopics []Topic

// MarshalText implements encoding.TextMarshaler.
func (s SelectedTopics) MarshalText() ([]byte, error) {
	text := make([]byte, 0, 40*len(s))
	for _, t := range s {
		var p Problems
		if t.Problems != nil {
			p = *t.Problems
		}
		flags := 0
		if t.Internal {
			flags |= selectedInternal
		}
		if t.Protected {
			flags |= selectedProtected
		}
		text = append(text, t.Name...)
		for _, n := range [...]int{t.Partitions, t.Copies, p.NoLeader, p.NotInSync, flags} {
			text = strconv.AppendInt(append(text, '/'), int64(n), 10)
		}
		text = append(text, '/')
	}
	return text, nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *SelectedTopics) UnmarshalText(text []byte) (err error) {
	var n [5]int
	*s = make(SelectedTopics, bytes.Count(text, []byte("/"))/(1+len(n)))
	rest := string(text)
	for i := range *s {
		t := &(*s)[i]
		t.Name, rest, _ = strings.Cut(rest, "/")
		for j := range n {
			var number string
			number, rest, _ = strings.Cut(rest, "/")
			if n[j], err = strconv.Atoi(number); err != nil {
				return fmt.Errorf("selected topic %q: %w", t.Name, err)
			}
		}
		t.Partitions, t.Copies, t.Bytes, t.Internal, t.Protected = n[0], n[1], -1, n[4]&selectedInternal != 0, n[4]&selectedProtected != 0
		if n[2]+n[3] > 0 {
			t.Problems = &Problems{NoLeader: n[2], NotInSync: n[3]}
		}
	}
	return nil
}

// The flags of a topic in SelectedTopics.
const (
	selectedInternal = 1 << iota
	selectedProtected
)
