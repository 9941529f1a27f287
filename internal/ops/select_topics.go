package ops

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"klamm/internal/klammapi"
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

// TopicSelection is the answer to a TopicQuery.
type TopicSelection struct {
	All     int     `json:"all"`     // topics that the user may see
	Matches int     `json:"matches"` // of these, topics that the query selects
	Topics  []Topic `json:"topics"`  // the first ones, without their sizes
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
