// Package connect shows Kafka Connect from what its workers keep in the cluster: their status topics and their groups.
// It calls no worker, and does not read the config topics, which have passwords.
package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

// DefaultTopic is the status topic in Kafka's example of a worker's file.
const DefaultTopic = "connect-status"

// NoneFound is the sentence for a search without a result.
const NoneFound = "No status topic of Kafka Connect is among the topics that you have the permission to see."

// Reader reads status topics with the permissions of its client.
type Reader struct {
	Client *ops.Client
	// Fetcher and Meter are as in records.Read.
	Fetcher records.Fetcher
	Meter   records.Meter
	// Mask returns a function that changes each record of a topic before it is parsed. It may be nil.
	Mask func(topic string) func(*kgo.Record)
	// Searches keeps the result of a search for a while. It may be nil.
	Searches *Searches
}

// HasWorkers reports whether one of the groups is that of running workers.
func HasWorkers(groups []klammapi.Group) bool {
	return slices.ContainsFunc(groups, func(g klammapi.Group) bool { return g.Connect && g.Members > 0 })
}

// Examine returns the connectors for the doctor. Without a sign of Connect it only asks for the names of the topics.
func Examine(ctx context.Context, c *ops.Client, groups []klammapi.Group) klammapi.Connect {
	if !HasWorkers(groups) {
		if names, _ := c.TopicNames(ctx); !slices.Contains(names, DefaultTopic) {
			return klammapi.Connect{}
		}
	}
	all, _ := Reader{Client: c}.Read(ctx, groups, "") // Unknown has the reason
	return all
}

// Read returns the connectors of one status topic, or of all that it finds if topic is "". groups are all groups that
// the user sees, or nil if they are not known. If a topic cannot be read, it returns the others and the first error,
// and Unknown describes all errors.
func (r Reader) Read(ctx context.Context, groups []klammapi.Group, topic string) (klammapi.Connect, error) {
	l := &look{Reader: r, groups: groups, read: map[string]outcome{}}
	l.noOthers = sync.OnceValue(func() bool { return groups != nil && r.Client.SeesAllGroups(ctx) })
	var f found
	var first error
	if topic == "" {
		f, first = l.recentSearch(ctx)
	} else {
		f.topics = []string{topic}
	}
	all := klammapi.Connect{Clusters: []klammapi.ConnectCluster{}}
	if first != nil {
		all.Unknown = []string{sentence(first)}
	}
	for _, name := range f.topics {
		o := l.topic(ctx, name)
		if o.err != nil {
			first = cmp.Or(first, o.err)
			all.Unknown = append(all.Unknown, sentence(r.Client.ExplainRefusal(ctx, o.err)))
			continue
		}
		all.Clusters = append(all.Clusters, o.cluster)
		if o.invalid > 0 {
			all.Unknown = append(all.Unknown, fmt.Sprintf("Topic %s has %s whose status cannot be parsed.", name,
				klammapi.Plural(o.invalid, "record")))
		}
	}
	if topic == "" && first == nil {
		all.Unknown = append(all.Unknown, f.lacking(groups, all.Clusters)...)
	}
	return all, first
}

// sentence returns an error as whole sentences, or with a command at the end.
func sentence(err error) string {
	text := err.Error()
	if e, ok := err.(*ops.Error); !ok || e.Next == "" {
		text += "."
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// look is one call of Read.
type look struct {
	Reader
	groups   []klammapi.Group
	noOthers func() bool
	read     map[string]outcome
}

// outcome is the result of reading a topic.
type outcome struct {
	cluster        klammapi.ConnectCluster
	invalid        int
	isStatus, isNo bool // its first record says so; neither if there is none
	err            error
}

// topic reads a topic once. It stops at the first record if that is not a status.
func (l *look) topic(ctx context.Context, name string) outcome {
	o, ok := l.read[name]
	if !ok {
		o = l.readTopic(ctx, name)
		l.read[name] = o
	}
	return o
}

func (l *look) readTopic(ctx context.Context, name string) (o outcome) {
	if o.err = l.checkReadable(ctx, name); o.err != nil {
		return o
	}
	mask := func(*kgo.Record) {}
	if l.Mask != nil {
		mask = l.Mask(name)
	}
	var s statuses
	var stopped error
	counted := 0
	read := records.Read{Topic: name, Partition: -1, Offset: -1, Fetcher: l.Fetcher, Meter: l.Meter,
		Skipped: func(p int32) {
			stopped = &ops.Error{Text: fmt.Sprintf("could not read topic %s: the leader of partition %d does not answer", name, p),
				Next: "See its leaders: " + shell.Command("klamm partition list", name)}
		}}
	err := records.Consume(ctx, l.Client, read, func(rec *kgo.Record) bool {
		key := string(rec.Key)
		if o.isStatus = o.isStatus || isStatusKey(key); !o.isStatus {
			o.isNo, stopped = true, notStatusTopic(name, "its keys do not begin with status-")
			return false
		}
		mask(rec)
		s.add(key, rec.Value, rec.Timestamp)
		if more := s.bytes - counted; l.Meter != nil && more > 0 {
			counted, stopped = s.bytes, cmp.Or(stopped, l.Meter.Reserve(ctx, more))
		}
		return stopped == nil
	})
	if o.err = cmp.Or(err, stopped); o.err == nil {
		o.cluster, o.invalid = clusterOf(name, s.connectors(), l.groups, l.noOthers), s.invalid
	}
	return o
}

// checkReadable returns an error for a config topic, and for one without the permission. A refused fetch would make
// klamm a failing client.
func (l *look) checkReadable(ctx context.Context, name string) error {
	detail, err := l.Client.TopicDetail(ctx, name)
	needs := &klammapi.Rule{Operation: "read", Kind: "topic", Name: name}
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed): // it may not exist
		return ops.NotPermitted("look for a status topic "+name, needs, err)
	case err == nil && !ops.Allows(detail, "read"):
		return ops.NotPermitted("read topic "+name, needs, nil)
	case err == nil && len(detail.Partitions) == 1 && namesConfigs(name):
		return notStatusTopic(name, "it looks like a config topic, which has passwords")
	}
	return err
}

func notStatusTopic(name, why string) error {
	return &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("topic %s is not a status topic of Kafka Connect: %s", name, why),
		Next: "Name the topic of status.storage.topic in the workers' file."}
}

// Named returns only the connectors with a name, which several clusters may have.
func Named(all klammapi.Connect, name string) (klammapi.Connect, error) {
	only := klammapi.Connect{Unknown: all.Unknown}
	var names []string
	for _, cluster := range all.Clusters {
		for i, c := range cluster.Connectors {
			if names = append(names, c.Name); c.Name == name {
				one := cluster
				one.Connectors = cluster.Connectors[i : i+1]
				only.Clusters = append(only.Clusters, one)
			}
		}
	}
	switch {
	case only.Clusters != nil:
		return only, nil
	case len(all.Unknown) > 0:
		return only, &ops.Error{Text: fmt.Sprintf("no connector %q was found", name), Next: strings.Join(all.Unknown, " ")}
	}
	return only, ops.MissingConnector(name, names)
}
