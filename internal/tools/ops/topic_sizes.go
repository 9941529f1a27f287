package ops

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"klamm/internal/protocol/klammapi"
)

// TopicSize is the size of one copy of a topic, or of some of its partitions.
type TopicSize struct {
	Name  string
	Bytes Bytes
}

// TopicSizes is encoded as one text, "name=bytes,". A JSON object with thousands of keys takes milliseconds to decode.
type TopicSizes []TopicSize

// Add adds to the size of a topic. The calls for one topic must follow each other.
func (s TopicSizes) Add(name string, n Bytes) TopicSizes {
	if len(s) == 0 || s[len(s)-1].Name != name {
		return append(s, TopicSize{name, n})
	}
	s[len(s)-1].Bytes += n
	return s
}

// MarshalText implements encoding.TextMarshaler.
func (s TopicSizes) MarshalText() ([]byte, error) {
	text := make([]byte, 0, 32*len(s))
	for _, t := range s {
		text = append(append(text, t.Name...), '=')
		text = append(strconv.AppendInt(text, int64(t.Bytes), 10), ',')
	}
	return text, nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *TopicSizes) UnmarshalText(text []byte) error {
	*s = make(TopicSizes, 0, bytes.Count(text, []byte(",")))
	for rest := string(text); rest != ""; {
		var name, number string
		name, rest, _ = strings.Cut(rest, "=")
		number, rest, _ = strings.Cut(rest, ",")
		n, err := strconv.ParseInt(number, 10, 64)
		if err != nil {
			return fmt.Errorf("size of topic %q: %w", name, err)
		}
		*s = append(*s, TopicSize{name, Bytes(n)})
	}
	return nil
}

// Names returns the names of the topics.
func (s TopicSizes) Names() []string {
	names := make([]string, len(s))
	for i, t := range s {
		names[i] = t.Name
	}
	return names
}

// LargestTopics returns all topics with records, the largest first.
func (c *Client) LargestTopics(ctx context.Context) TopicSizes {
	total, complete := c.ledSizes(ctx)
	if !complete { // brokers of Apache Kafka list all their logs instead
		sizes := c.sizes(ctx, nil)
		total = slices.DeleteFunc(total, func(t TopicSize) bool { return sizes.total(t.Name) > 0 })
		for name := range sizes {
			if n := sizes.total(name); n > 0 {
				total = total.Add(name, n)
			}
		}
	}
	slices.SortFunc(total, func(a, b TopicSize) int {
		if a.Bytes != b.Bytes {
			return cmp.Compare(b.Bytes, a.Bytes)
		}
		return strings.Compare(a.Name, b.Name)
	})
	return total
}

// ledSizes adds up the sizes of topics that their leaders report. complete is set if all brokers have answered.
func (c *Client) ledSizes(ctx context.Context) (total TopicSizes, complete bool) {
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return nil, false
	}
	var answers []TopicSizes
	var mu sync.Mutex
	c.askEach(ctx, cluster.Brokers, klammapi.Request{Path: "/sizes"}, func(_ int32, answer func(any) error) {
		var some TopicSizes
		if answer(&some) == nil {
			mu.Lock()
			defer mu.Unlock()
			answers = append(answers, some)
		}
	})
	if complete = len(answers) == len(cluster.Brokers); len(answers) == 1 {
		return answers[0], complete
	}
	parts := slices.Concat(answers...)
	slices.SortFunc(parts, func(a, b TopicSize) int { return strings.Compare(a.Name, b.Name) })
	total = parts[:0]
	for _, p := range parts {
		total = total.Add(p.Name, p.Bytes)
	}
	return total, complete
}
