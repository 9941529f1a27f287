package connect

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/recent"
)

// Only its keys prove that a topic is a status topic, and no fetch returns keys without values. But a worker does not
// start unless its config topic has exactly one partition. So a search only opens topics with more, and DefaultTopic.

// probesMax limits the topics without "status" in their names that a search opens.
const probesMax = 50

// found is the result of a search.
type found struct {
	groups []string // of the workers that ran
	topics []string // status topics, and those that have such a name but cannot be read
	single []string // have such a name, but only one partition
	empty  int      // have such a name, but no record
}

// Searches remembers which topics are status topics. The zero value is ready, and it is safe for concurrent use.
type Searches struct{ last recent.Answer[found] }

const searchLife = 30 * time.Second

// recentSearch uses a search again while the same groups of workers run, and its topics exist.
func (l *look) recentSearch(ctx context.Context) (found, error) {
	search := func() (found, error) { return l.search(ctx) }
	if l.Searches == nil {
		return search()
	}
	f, err := l.Searches.last.Get(searchLife, search)
	isGone := func(topic string) bool { return ops.NotFound.Is(l.topic(ctx, topic).err) }
	if err == nil && (!slices.Equal(f.groups, unexplained(l.groups, nil)) || slices.ContainsFunc(f.topics, isGone)) {
		l.Searches.last.Forget()
		f, err = l.Searches.last.Get(searchLife, search)
	}
	if len(f.groups)+len(f.topics) == 0 { // the first status topic shows at once
		l.Searches.last.Forget()
	}
	return f, err
}

func namesStatus(topic string) bool { return strings.Contains(strings.ToLower(topic), "status") }

// namesConfigs reports whether a name is that of a config topic. In config-sync-status, the last word decides.
func namesConfigs(topic string) bool {
	topic = strings.ToLower(topic)
	return strings.LastIndex(topic, "config") > strings.LastIndex(topic, "status")
}

// search opens the compacted topics with "status" in their names. While workers run whose topic it has not found, it
// goes on with other compacted topics.
func (l *look) search(ctx context.Context) (f found, err error) {
	partitions, err := l.Client.PartitionCounts(ctx)
	if err != nil {
		return f, err
	}
	f.groups = unexplained(l.groups, nil)
	var named, others []string
	for _, name := range slices.Sorted(maps.Keys(partitions)) {
		switch {
		case name == DefaultTopic:
		case namesConfigs(name), strings.HasSuffix(name, "-changelog"):
		case namesStatus(name) && partitions[name] == 1:
			f.single = append(f.single, name)
		case namesStatus(name):
			named = append(named, name)
		case partitions[name] > 1:
			others = append(others, name)
		}
	}
	policies, err := l.Client.CleanupPolicies(ctx, named)
	if err != nil {
		return f, err
	}
	named = slices.DeleteFunc(named, func(name string) bool { return cmp.Or(policies[name], "compact") != "compact" })
	if _, exists := partitions[DefaultTopic]; exists {
		named = slices.Insert(named, 0, DefaultTopic)
	}
	var clusters []klammapi.ConnectCluster
	var unread []string
	for _, name := range named {
		switch o := l.topic(ctx, name); {
		case o.isNo:
		case o.isStatus || name == DefaultTopic:
			f.topics, clusters = append(f.topics, name), append(clusters, o.cluster)
		case o.err != nil:
			unread = append(unread, name)
		default:
			f.empty++
		}
	}
	if len(unexplained(l.groups, clusters)) > 0 {
		if policies, err = l.Client.CleanupPolicies(ctx, others); err != nil {
			return f, err
		}
		others = slices.DeleteFunc(others, func(name string) bool { return policies[name] != "compact" })
	}
	for _, name := range others[:min(len(others), probesMax)] {
		if len(unexplained(l.groups, clusters)) == 0 {
			break
		}
		if o := l.topic(ctx, name); o.isStatus {
			f.topics, clusters = append(f.topics, name), append(clusters, o.cluster)
		}
	}
	// An application's order-status is no gap in the list, unless a status topic is missing.
	isMissing := len(unexplained(l.groups, clusters)) > 0
	for _, name := range unread {
		if isMissing || strings.Contains(name, "connect") || strings.HasPrefix(name, "mm2-status.") {
			f.topics = append(f.topics, name)
		}
	}
	if f.topics == nil && f.empty == 0 { // the list of topics lacks those that the user may not describe
		if _, err := l.Client.TopicDetail(ctx, DefaultTopic); ops.Denied.Is(err) {
			f.topics = []string{DefaultTopic}
		}
	}
	return f, l.Client.Conn.Failed("look for status topics", ctx.Err())
}

// lacking describes the groups of workers whose status topics were not found. A topic without connectors names no
// worker, so it may be that of any group.
func (f found) lacking(groups []klammapi.Group, clusters []klammapi.ConnectCluster) []string {
	names, unnamed := unexplained(groups, clusters), f.empty
	for _, c := range clusters {
		if len(c.Connectors) == 0 {
			unnamed++
		}
	}
	if len(names) <= unnamed {
		return nil
	}
	text := fmt.Sprintf("No status topic that you may read names the workers of group %s.", klammapi.Some(names))
	if len(f.single) > 0 {
		text += fmt.Sprintf(" A topic with one partition may be a config topic, so it is only read if you name it: %s.",
			klammapi.Some(f.single))
	}
	return []string{text + " Name their status.storage.topic: klamm connect list --status-topic TOPIC"}
}
