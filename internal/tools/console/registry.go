package console

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/tools/ops"
)

// registryOf returns the schema registry that a session uses. The cluster's own one may be off.
func (s *Server) registryOf(se *session) *ops.Registry { return cmp.Or(s.registry, se.registry) }

// registryProbe knows whether the cluster's own schema registry is on.
type registryProbe struct {
	on, off atomic.Bool
	at      atomic.Pointer[time.Time] // of the last question that has ended
}

// probeEvery is how soon the console notices that brokers have been started with a registry, or without it.
const probeEvery = 30 * time.Second

// hasRegistry reports whether a schema registry is known to be there.
func (s *Server) hasRegistry() bool { return s.registry != nil || s.builtIn.on.Load() }

// isWithoutRegistry reports whether there is known to be none.
func (s *Server) isWithoutRegistry() bool { return s.builtIn.off.Load() }

// beginProbe asks whether the cluster's own registry is on, unless a page has just done so.
func (r *request) beginProbe() {
	if at := r.builtIn.at.Load(); r.registry != nil || at != nil && time.Since(*at) < probeEvery {
		return
	}
	begin(r, "registry", func() (bool, error) {
		on, err := r.session.registry.IsOn(r.part)
		if err == nil {
			r.builtIn.on.Store(on)
			r.builtIn.off.Store(!on)
		}
		if r.Err() == nil { // a registry that is slow must not delay every page
			r.builtIn.at.Store(new(time.Now()))
		}
		return on, err
	})
}

// visibleSubjects returns the subjects that the user may see. Another registry only knows the console's login. So under
// ACLs, people see the subjects of the topics that they may describe.
func (r *request) visibleSubjects() ([]string, error) {
	names, err := r.registryOf(r.session).SubjectNames(r)
	if err != nil || !r.guardsSubjects() {
		return names, err
	}
	topics, err := r.client.TopicNames(r)
	slices.Sort(topics)
	return slices.DeleteFunc(names, func(subject string) bool {
		topic, _ := ops.TopicOfSubject(subject)
		_, found := slices.BinarySearch(topics, topic)
		return !found
	}), err
}

// guardsSubjects reports whether the console must apply the ACLs to subjects, because the registry cannot.
func (s *Server) guardsSubjects() bool { return s.registry != nil && s.o.HasACLs }

// topicSchemas are the subjects of a topic.
type topicSchemas struct {
	Subjects []topicSubject
	Unknown  bool // the registry has not answered
}

type topicSubject struct {
	Part       string // Key or Value
	Subject    string
	IsProtobuf bool
}

// schemasOf returns the subjects of a topic that the user may describe.
func (r *request) schemasOf(topic string) topicSchemas {
	ask := func() (s topicSchemas) {
		for _, part := range []topicSubject{
			{Part: "Key", Subject: topic + "-key"},
			{Part: "Value", Subject: topic + "-value"},
		} {
			latest, err := r.registryOf(r.session).LatestOf(r.part, part.Subject)
			s.Unknown = s.Unknown || err != nil
			if latest != nil {
				part.IsProtobuf = latest.Type == "PROTOBUF"
				s.Subjects = append(s.Subjects, part)
			}
		}
		return s
	}
	switch {
	case r.isWithoutRegistry():
		return topicSchemas{}
	case r.registry == nil:
		return ask()
	}
	return r.session.schemas.get(topic, ask)
}

// schemasKept is how long the updates of a topic's page do not ask another registry again.
const schemasKept = time.Minute

// recentSchemas has the subjects of the topic that a session has opened last.
type recentSchemas struct {
	mu    sync.Mutex
	topic string
	at    time.Time
	found topicSchemas
}

func (c *recentSchemas) get(topic string, ask func() topicSchemas) topicSchemas {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.topic != topic || time.Since(c.at) > schemasKept {
		c.topic, c.found = topic, ask()
		c.at = time.Now()
	}
	return c.found
}
