package kafkatool

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

var topicsCommand = tool{name: "kafka-topics.sh", does: "create, delete, describe and change topics", options: topicsOptionTable,
	notes: topicsNotes, check: checkTopicsOptions, report: reportTopicsError,
	run: func(c *call) error { return (&topicsTool{c, c.client()}).run() }}

// requester sends a request to the right broker and returns the answer. *kgo.Client implements it.
type requester interface {
	Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
}

// topicsTool is one run of the tool.
type topicsTool struct {
	*call
	brokers requester
}

func (t *topicsTool) run() error {
	actions := map[string]func() error{"create": t.create, "alter": t.alter, "delete": t.delete, "list": t.list, "describe": t.describe}
	return t.withDeletions(actions[t.oneOf(topicsActions...)])
}

// reportTopicsError prints an error once for people, and once as a line of the log.
func reportTopicsError(c *call, err error) {
	f := asFailure(err)
	c.printf("Error while executing topic command : %s\n", f.message)
	c.errorf("[%s] ERROR %s: %s\n (org.apache.kafka.tools.TopicCommand)\n", c.now().Format(logTime), f.class, f.message)
}

// ask sends a request. name is that of the call in Java's admin client.
func ask[R kmsg.Response](t *topicsTool, name string, req kmsg.Request) (R, error) {
	var none R
	ctx, cancel := context.WithTimeout(t, t.timeout)
	defer cancel()
	resp, err := t.brokers.Request(ctx, req)
	if tooOld(err) {
		return none, refused(cluster.UnsupportedVersion, nil)
	}
	if err != nil {
		return none, unanswered(name, err)
	}
	r, ok := resp.(R)
	if !ok {
		return none, fmt.Errorf("%s was answered with a %T", name, resp)
	}
	return r, nil
}

// allTopics lists the topics of the cluster, sorted by name.
func (t *topicsTool) allTopics() ([]kmsg.MetadataResponseTopic, error) {
	resp, err := ask[*kmsg.MetadataResponse](t, "listTopics", kmsg.NewPtrMetadataRequest())
	if err != nil {
		return nil, err
	}
	topics := slices.DeleteFunc(resp.Topics, func(m kmsg.MetadataResponseTopic) bool { return m.Topic == nil })
	slices.SortFunc(topics, func(a, b kmsg.MetadataResponseTopic) int { return strings.Compare(*a.Topic, *b.Topic) })
	return topics, nil
}

// matching returns the topics that match --topic, which is a list of expressions. Without it, all topics match.
func (t *topicsTool) matching() ([]string, error) {
	all, err := t.allTopics()
	if err != nil {
		return nil, err
	}
	include, err := t.topicFilter()
	if err != nil {
		return nil, err
	}
	var names []string
	for _, m := range all {
		internal := cluster.IsInternalTopic(*m.Topic)
		if include.MatchString(*m.Topic) && !(internal && t.has("exclude-internal")) {
			names = append(names, *m.Topic)
		}
	}
	return names, nil
}

// matchingOrFail is like matching, but returns an error if no topic matches, unless --if-exists is set.
func (t *topicsTool) matchingOrFail() ([]string, error) {
	names, err := t.matching()
	if err == nil && len(names) == 0 && t.value("topic") != "" && !t.has("if-exists") {
		name := t.value("topic")
		if keepsMistakes(t.stdout) {
			name = "Optional[" + name + "]"
		}
		err = illegalArgument("Topic '%s' does not exist as expected", name)
	}
	return names, err
}

func (t *topicsTool) list() error {
	names, err := t.matching()
	if err != nil {
		return err
	}
	fmt.Fprintln(t.stdout, strings.Join(names, "\n"))
	return nil
}

const collisionWarning = "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. " +
	"To avoid issues it is best to use either, but not both."

func (t *topicsTool) create() error {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = t.value("topic")
	topic.NumPartitions, topic.ReplicationFactor = -1, -1
	assignment, err := t.assignment()
	if err != nil {
		return err
	}
	if topic.Configs, err = t.configs(); err != nil {
		return err
	}
	if strings.ContainsAny(topic.Topic, "._") {
		fmt.Fprintln(t.stdout, collisionWarning)
	}
	if rf := t.number("replication-factor", 0); t.has("replication-factor") {
		if rf < 1 || rf > 1<<15-1 {
			return illegalArgument("The replication factor must be between 1 and 32767 inclusive")
		}
		topic.ReplicationFactor = int16(rf)
	}
	if n := t.number("partitions", 0); t.has("partitions") {
		if n < 1 {
			return illegalArgument("The partitions must be greater than 0")
		}
		topic.NumPartitions = int32(n)
	}
	if topic.Topic == "" {
		return &failure{class: kafkaError("InvalidTopicException"), message: "The given topic name '' cannot be represented in a request."}
	}
	for i, replicas := range assignment {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics, req.TimeoutMillis = []kmsg.CreateTopicsRequestTopic{topic}, t.requestTimeoutMs()
	resp, err := ask[*kmsg.CreateTopicsResponse](t, "createTopics", req)
	if err != nil {
		return err
	}
	for _, r := range resp.Topics {
		code := cluster.ErrorCode(r.ErrorCode)
		if code == cluster.TopicAlreadyExists && t.has("if-not-exists") {
			return nil
		}
		if code != cluster.None {
			return refused(code, r.ErrorMessage)
		}
	}
	fmt.Fprintf(t.stdout, "Created topic %s.\n", topic.Topic)
	return nil
}

func (t *topicsTool) alter() error {
	assignment, err := t.assignment()
	if err != nil {
		return err
	}
	names, err := t.matchingOrFail()
	if err != nil || len(names) == 0 {
		return err
	}
	partitions, err := t.partitionCounts(names)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.TimeoutMillis = t.requestTimeoutMs()
	for _, name := range names {
		topic := kmsg.NewCreatePartitionsRequestTopic()
		topic.Topic = name
		topic.Count = int32(t.number("partitions", 0))
		// The option describes the whole topic, so skip the partitions that exist.
		for i := partitions[name]; i < len(assignment); i++ {
			topic.Assignment = append(topic.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: assignment[i]})
		}
		req.Topics = append(req.Topics, topic)
	}
	resp, err := ask[*kmsg.CreatePartitionsResponse](t, "createPartitions", req)
	if err != nil {
		return err
	}
	for _, r := range resp.Topics {
		if code := cluster.ErrorCode(r.ErrorCode); code != cluster.None {
			return refused(code, r.ErrorMessage)
		}
	}
	return nil
}

// partitionCounts returns the number of partitions of each topic.
func (t *topicsTool) partitionCounts(names []string) (map[string]int, error) {
	topics, err := t.metadataOf(names)
	counts := map[string]int{}
	for _, m := range topics {
		counts[*m.Topic] = len(m.Partitions)
	}
	return counts, err
}

func (t *topicsTool) delete() error {
	names, err := t.matchingOrFail()
	if err != nil || len(names) == 0 {
		return err
	}
	isPattern := len(names) > 1 || names[0] != t.value("topic")
	asked := isPattern && !t.has("force") && t.interactive
	if asked && !t.confirmed(names) {
		fmt.Fprintln(t.stderr, "Nothing was deleted.")
		return exit(1)
	}
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis, req.TopicNames = t.requestTimeoutMs(), names
	for _, name := range names {
		topic := kmsg.NewDeleteTopicsRequestTopic()
		topic.Topic = kmsg.StringPtr(name)
		req.Topics = append(req.Topics, topic)
	}
	resp, err := ask[*kmsg.DeleteTopicsResponse](t, "deleteTopics", req)
	if err != nil {
		return err
	}
	for _, r := range resp.Topics {
		switch code := cluster.ErrorCode(r.ErrorCode); {
		case code == cluster.PolicyViolation && r.Topic != nil && t.onlyMatchesInternal(*r.Topic):
			fmt.Fprintf(t.stderr, "The internal topic %s stays, because it is protected.\n", *r.Topic)
			names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == *r.Topic })
		case code != cluster.None:
			return refused(code, r.ErrorMessage)
		}
	}
	if asked && len(names) > 0 {
		fmt.Fprintf(t.stderr, "Deleted %s.\n", strings.Join(names[:min(namesShown, len(names))], ", ")+more(len(names)-namesShown))
	}
	return nil
}

// onlyMatchesInternal reports whether a topic is an internal one that --topic does not name. Scripts reset a cluster
// with '.*', and mean the users' topics.
func (t *topicsTool) onlyMatchesInternal(topic string) bool {
	return cluster.IsInternalTopic(topic) && !strings.Contains(t.value("topic"), topic)
}

// more returns the text for the names that a list omits.
func more(n int) string {
	if n <= 0 {
		return ""
	}
	return fmt.Sprintf(" and %d more", n)
}

const namesShown = 20

// confirmed prints the matching topics and asks for confirmation. Kafka's tool deletes them without a question.
func (t *topicsTool) confirmed(names []string) bool {
	matches, question := fmt.Sprintf("%d topics", len(names)), "Delete all of them?"
	if len(names) == 1 {
		matches, question = "1 topic", "Delete it?"
	}
	fmt.Fprintf(t.stderr, "'%s' matches %s:\n", t.value("topic"), matches)
	for _, name := range names[:min(namesShown, len(names))] {
		fmt.Fprintf(t.stderr, "  %s\n", name)
	}
	if left := more(len(names) - namesShown); left != "" {
		fmt.Fprintf(t.stderr, "  ...%s\n", left)
	}
	fmt.Fprint(t.stderr, question+" [y/N] ")
	answer, _ := t.stdin.ReadString('\n')
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return true
	}
	return false
}
