package ops

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/protocol/klammapi"
)

// TopicQuery selects topics for a page.
type TopicQuery struct {
	Text       string   `json:"text,omitempty"`       // in the name, in any case; "" for all
	Patterns   []string `json:"patterns,omitempty"`   // the name matches one of them; none for all
	Internal   bool     `json:"internal,omitempty"`   // include internal topics
	First      []string `json:"first,omitempty"`      // names that come first, in this order; the others follow by name
	OnlyFirst  bool     `json:"onlyFirst,omitempty"`  // no others follow
	Incomplete bool     `json:"incomplete,omitempty"` // only topics with a partition that lacks its leader or a copy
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
	return q.Text == "" && len(q.Patterns) == 0 && !q.OnlyFirst && !q.Incomplete
}

// TopicSelection is the answer to a TopicQuery.
type TopicSelection struct {
	All     int            `json:"all"`     // topics that the user may see
	Matches int            `json:"matches"` // of these, topics that the query selects
	Topics  SelectedTopics `json:"topics"`  // the first ones, without their sizes
}

// SelectedTopics is encoded as one text, "name/partitions/copies/noLeader/notInSync/flags/". Hundreds of JSON objects
// would take an eighth of the time of a page. Not even a name that somebody wrote to the store by hand has a slash.
type SelectedTopics []Topic

// The flags of a topic in SelectedTopics.
const (
	selectedInternal = 1 << iota
	selectedProtected
)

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

// Names returns the names of the topics.
func (s *TopicSelection) Names() []string {
	out := make([]string, len(s.Topics))
	for i, t := range s.Topics {
		out[i] = t.Name
	}
	return out
}

// SelectTopics lets the broker of the console select topics. So a page costs the same in a large cluster.
func (c *Client) SelectTopics(ctx context.Context, q TopicQuery) (*TopicSelection, error) {
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	out := &TopicSelection{}
	return out, c.askSeed(ctx, &klammapi.Request{Path: "/topics", Body: body}, out)
}
