package kafkatool

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/protocol/cluster"
)

var topicsCommand = tool{name: "kafka-topics.sh", does: "create, delete, describe and change topics", options: topicsOptionTable, main: runTopics}

func runTopics(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	t := &topicsTool{stdin: stdin, stdout: stdout, stderr: stderr, now: time.Now}
	if f, ok := stdin.(*os.File); ok {
		t.interactive = isTerminal(f)
	}
	return t.main(ctx, args)
}

// isTerminal reports whether f is a terminal. The null device is a character device, too, but not a terminal.
func isTerminal(f *os.File) bool {
	st, err := f.Stat()
	if err != nil || st.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err != nil || !os.SameFile(st, null)
}

// requester sends a request to the right broker and returns the answer. *kgo.Client implements it.
type requester interface {
	Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
}

// topicsTool is one run of the tool.
type topicsTool struct {
	stdin          io.Reader
	stdout, stderr io.Writer
	interactive    bool // a person can answer questions
	now            func() time.Time

	opts    *topicsOptions
	brokers requester
}

func (t *topicsTool) main(ctx context.Context, args []string) int {
	opts, err := parseTopicsOptions(args)
	var usage *usageError
	switch {
	case errors.As(err, &usage):
		fmt.Fprintf(t.stderr, "%s\n\n%s", usage.message, topicsHelp())
		if t.interactive { // the first line has scrolled away
			fmt.Fprintf(t.stderr, "\n%s\n", usage.message)
		}
		return 1
	case err != nil:
		fmt.Fprintln(t.stderr, err)
		return 1
	case opts.has("help"):
		fmt.Fprint(t.stdout, topicsHelp())
		return 0
	case opts.has("version"):
		fmt.Fprintln(t.stdout, kafkaVersion)
		return 0
	}
	client, timeout, err := connect(opts, t.noteUnreachable)
	if err != nil {
		fmt.Fprintln(t.stderr, err)
		return 1
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	t.opts, t.brokers = opts, client
	return t.run(ctx)
}

// noteUnreachable prints the reason for the wait, if a person uses the tool. Scripts get no text, as from Kafka's tool.
func (t *topicsTool) noteUnreachable(addr string, err error) {
	if t.interactive {
		fmt.Fprintf(t.stderr, "%s cannot be reached yet (%v); retrying\n", addr, err)
	}
}

// run executes the command. It prints an error like Kafka's tool: once for people, and once as a line of the log.
func (t *topicsTool) run(ctx context.Context) int {
	actions := map[string]func(context.Context) error{
		"create": t.create, "alter": t.alter, "delete": t.delete, "list": t.list, "describe": t.describe,
	}
	err := actions[t.opts.action](ctx)
	var code exit
	if err == nil || errors.As(err, &code) {
		return int(code)
	}
	f := asFailure(err)
	fmt.Fprintf(t.stdout, "Error while executing topic command : %s\n", f.message)
	fmt.Fprintf(t.stderr, "[%s] ERROR %s: %s\n (org.apache.kafka.tools.TopicCommand)\n", t.now().Format("2006-01-02 15:04:05,000"), f.class, f.message)
	if f.cause != nil {
		fmt.Fprintf(t.stderr, "cause: %v\n", f.cause)
	}
	return 1
}

// call sends a request.
func ask[R kmsg.Response](ctx context.Context, brokers requester, name string, req kmsg.Request) (R, error) {
	var none R
	resp, err := brokers.Request(ctx, req)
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
func (t *topicsTool) allTopics(ctx context.Context) ([]kmsg.MetadataResponseTopic, error) {
	resp, err := ask[*kmsg.MetadataResponse](ctx, t.brokers, "listTopics", kmsg.NewPtrMetadataRequest())
	if err != nil {
		return nil, err
	}
	topics := slices.DeleteFunc(resp.Topics, func(m kmsg.MetadataResponseTopic) bool { return m.Topic == nil })
	slices.SortFunc(topics, func(a, b kmsg.MetadataResponseTopic) int { return strings.Compare(*a.Topic, *b.Topic) })
	return topics, nil
}

// matching returns the topics that match --topic, which is a list of expressions. Without it, all topics match.
func (t *topicsTool) matching(ctx context.Context) ([]string, error) {
	all, err := t.allTopics(ctx)
	if err != nil {
		return nil, err
	}
	include, err := t.opts.includeList()
	if err != nil {
		return nil, err
	}
	var names []string
	for _, m := range all {
		internal := slices.Contains(internalTopics, *m.Topic)
		if include(*m.Topic) && !(internal && t.opts.has("exclude-internal")) {
			names = append(names, *m.Topic)
		}
	}
	return names, nil
}

// matchingOrFail is like matching, but returns an error if no topic matches, unless --if-exists is set.
func (t *topicsTool) matchingOrFail(ctx context.Context) ([]string, error) {
	names, err := t.matching(ctx)
	if err == nil && len(names) == 0 && t.opts.value("topic") != "" && !t.opts.has("if-exists") {
		name := t.opts.value("topic")
		if keepsMistakes(t.stdout) {
			name = "Optional[" + name + "]"
		}
		err = illegalArgument("Topic '%s' does not exist as expected", name)
	}
	return names, err
}

func (t *topicsTool) list(ctx context.Context) error {
	names, err := t.matching(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintln(t.stdout, strings.Join(names, "\n"))
	return nil
}

const collisionWarning = "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. " +
	"To avoid issues it is best to use either, but not both."

func (t *topicsTool) create(ctx context.Context) error {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = t.opts.value("topic")
	topic.NumPartitions, topic.ReplicationFactor = -1, -1
	assignment, err := t.opts.assignment()
	if err != nil {
		return err
	}
	if topic.Configs, err = t.opts.configs(); err != nil {
		return err
	}
	if strings.ContainsAny(topic.Topic, "._") {
		fmt.Fprintln(t.stdout, collisionWarning)
	}
	if rf, ok := t.opts.number("replication-factor"); ok {
		if rf < 1 || rf > 1<<15-1 {
			return illegalArgument("The replication factor must be between 1 and 32767 inclusive")
		}
		topic.ReplicationFactor = int16(rf)
	}
	if n, ok := t.opts.number("partitions"); ok {
		if n < 1 {
			return illegalArgument("The partitions must be greater than 0")
		}
		topic.NumPartitions = n
	}
	if topic.Topic == "" {
		return &failure{class: kafkaError("InvalidTopicException"), message: "The given topic name '' cannot be represented in a request."}
	}
	for i, replicas := range assignment {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics, req.TimeoutMillis = []kmsg.CreateTopicsRequestTopic{topic}, t.opts.requestTimeoutMs
	resp, err := ask[*kmsg.CreateTopicsResponse](ctx, t.brokers, "createTopics", req)
	if err != nil {
		return err
	}
	for _, r := range resp.Topics {
		code := cluster.ErrorCode(r.ErrorCode)
		if code == cluster.TopicAlreadyExists && t.opts.has("if-not-exists") {
			return nil
		}
		if code != cluster.None {
			return refused(code, r.ErrorMessage)
		}
	}
	fmt.Fprintf(t.stdout, "Created topic %s.\n", topic.Topic)
	return nil
}

func (t *topicsTool) alter(ctx context.Context) error {
	assignment, err := t.opts.assignment()
	if err != nil {
		return err
	}
	names, err := t.matchingOrFail(ctx)
	if err != nil || len(names) == 0 {
		return err
	}
	partitions, err := t.partitionCounts(ctx, names)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.TimeoutMillis = t.opts.requestTimeoutMs
	for _, name := range names {
		topic := kmsg.NewCreatePartitionsRequestTopic()
		topic.Topic = name
		topic.Count, _ = t.opts.number("partitions")
		// The option describes the whole topic, so skip the partitions that exist.
		for i := partitions[name]; i < len(assignment); i++ {
			topic.Assignment = append(topic.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: assignment[i]})
		}
		req.Topics = append(req.Topics, topic)
	}
	resp, err := ask[*kmsg.CreatePartitionsResponse](ctx, t.brokers, "createPartitions", req)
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
func (t *topicsTool) partitionCounts(ctx context.Context, names []string) (map[string]int, error) {
	topics, err := t.metadataOf(ctx, names)
	counts := map[string]int{}
	for _, m := range topics {
		counts[*m.Topic] = len(m.Partitions)
	}
	return counts, err
}

func (t *topicsTool) delete(ctx context.Context) error {
	names, err := t.matchingOrFail(ctx)
	if err != nil || len(names) == 0 {
		return err
	}
	isPattern := len(names) > 1 || names[0] != t.opts.value("topic")
	asked := isPattern && !t.opts.has("force") && t.interactive
	if asked && !t.confirmed(names) {
		fmt.Fprintln(t.stderr, "Nothing was deleted.")
		return exit(1)
	}
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis, req.TopicNames = t.opts.requestTimeoutMs, names
	for _, name := range names {
		topic := kmsg.NewDeleteTopicsRequestTopic()
		topic.Topic = kmsg.StringPtr(name)
		req.Topics = append(req.Topics, topic)
	}
	resp, err := ask[*kmsg.DeleteTopicsResponse](ctx, t.brokers, "deleteTopics", req)
	if err != nil {
		return err
	}
	for _, r := range resp.Topics {
		if code := cluster.ErrorCode(r.ErrorCode); code != cluster.None {
			return refused(code, r.ErrorMessage)
		}
	}
	if asked {
		fmt.Fprintf(t.stderr, "Deleted %s.\n", strings.Join(names[:min(namesShown, len(names))], ", ")+more(len(names)-namesShown))
	}
	return nil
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
	fmt.Fprintf(t.stderr, "'%s' matches %s:\n", t.opts.value("topic"), matches)
	for _, name := range names[:min(namesShown, len(names))] {
		fmt.Fprintf(t.stderr, "  %s\n", name)
	}
	if left := more(len(names) - namesShown); left != "" {
		fmt.Fprintf(t.stderr, "  ...%s\n", left)
	}
	fmt.Fprint(t.stderr, question+" [y/N] ")
	answer, _ := bufio.NewReader(t.stdin).ReadString('\n')
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return true
	}
	return false
}
