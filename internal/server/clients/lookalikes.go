package clients

import (
	"slices"
	"strings"
	"sync"
	"time"

	"klamm/internal/broker/metadata"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// autoCreatedMax limits the topics that a broker remembers, and so the comparisons of names for one report.
const autoCreatedMax = 100

// autoCreations has the topics that this broker has lately created because a client asked for them.
type autoCreations struct {
	mu     sync.Mutex
	topics []autoCreation // oldest first
}

type autoCreation struct {
	name string
	at   moment

	// The first report sets these, so that a creation does not wait for a pass over all topics.
	isCompared bool
	id         cluster.TopicID
	near       string // the topic whose name may have been meant; "" for none
}

// NoteAutoCreation notes a topic that was created because a client asked for it.
func (g *Registry) NoteAutoCreation(topic string) {
	a := &g.autoCreations
	a.mu.Lock()
	defer a.mu.Unlock()
	a.topics = slices.DeleteFunc(a.topics, func(c autoCreation) bool { return c.name == topic })
	a.topics = append(a.topics, autoCreation{name: topic, at: g.momentOf(time.Now())})
	a.topics = slices.Delete(a.topics, 0, max(len(a.topics)-autoCreatedMax, 0))
}

// lookalikes returns the auto-created topics that nearly have the name of another one, if the viewer sees both.
func (g *Registry) lookalikes(v Viewer, now moment) (out []klammapi.Lookalike) {
	a := &g.autoCreations
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range a.topics {
		c, image := &a.topics[i], g.o.Topics.Image()
		t, exists := image.Topic(c.name)
		if !exists || now.since(c.at) > keptFor {
			continue
		}
		if !c.isCompared {
			c.isCompared, c.id, c.near = true, t.ID, meantBy(c.name, image)
		}
		if _, has := image.Topic(c.near); has && t.ID == c.id && v.SeesTopic(c.name) && v.SeesTopic(c.near) {
			out = append(out, klammapi.Lookalike{Topic: c.name, Near: c.near, Age: now.ageOf(c.at)})
		}
	}
	return out
}

func meantBy(name string, image *metadata.Image) string {
	for _, other := range image.TopicNames() {
		if isSlip(name, other) {
			return other
		}
	}
	return ""
}

// slipMin is the length from which a name may be a slip. Most shorter names are one letter from each other.
const slipMin = 4

// isSlip reports whether name looks like a typing mistake for other: one letter is added, missing or wrong, or two have
// changed places. Names that differ in a digit are numbered on purpose. It is linear, because it runs for each topic.
func isSlip(name, other string) bool {
	if max(len(name), len(other)) < slipMin || name == other {
		return false
	}
	for name != "" && other != "" && name[0] == other[0] {
		name, other = name[1:], other[1:]
	}
	for name != "" && other != "" && name[len(name)-1] == other[len(other)-1] {
		name, other = name[:len(name)-1], other[:len(other)-1]
	}
	isSwapped := len(name) == 2 && len(other) == 2 && name[0] == other[1] && name[1] == other[0]
	return (isSwapped || len(name) <= 1 && len(other) <= 1) && !strings.ContainsAny(name+other, "0123456789")
}

// usesAny reports whether a client writes or reads one of the topics.
func usesAny(r *klammapi.ClientReport, topics []klammapi.Lookalike) bool {
	return slices.ContainsFunc(topics, func(l klammapi.Lookalike) bool {
		return slices.Contains(r.Writes, l.Topic) || slices.Contains(r.Reads, l.Topic)
	})
}
