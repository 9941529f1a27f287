package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
	"klamm/internal/base/textfile"
	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
	"klamm/internal/tools/console/ownbroker"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
	"klamm/internal/tools/recordtext"
	"klamm/internal/tools/schemas"
)

// newRecord is what the form for a new record asks for.
type newRecord struct {
	typed               kgo.Record // with the topic, and the partition or -1
	isRaw               bool
	keyMessage, message string // of Protobuf schemas
}

func recordForm(r *request, f *form) planner {
	topic := r.path("topic")
	f.Title, f.Back = "Produce a record to "+topic, topicAddress(topic)
	text := recordFields{
		key:     f.add(field{Name: "key", Label: "Key", Hint: "It chooses the partition."}),
		value:   f.add(field{Name: "value", Label: "Value", Kind: textField, Rows: 7}),
		headers: f.add(field{Name: "headers", Label: "Headers", Kind: textField, Rows: 2, Placeholder: "source=test"}),
	}
	partition := f.add(field{Name: "partition", Label: "Partition", Placeholder: "by the key", IsRare: true})
	text.tombstone = f.add(field{Name: "tombstone", Label: "Tombstone", Kind: tickField, IsRare: true,
		Hint: "A record without a value, which deletes its key from a compacted topic."})
	text.escapes = f.add(field{Name: "escapes", Label: "Key, value and headers have escapes", Kind: tickField, IsRare: true,
		Hint: escapesHint})
	asked, choices := newRecord{}, f.addSchemaFields(r.schemasOf(topic))
	return func(r *request) (_ *change.Plan, err error) {
		if !text.value.isTyped && !text.tombstone.IsOn() {
			return nil, nil
		}
		if asked.typed, err = text.record(); err != nil {
			return nil, err
		}
		if asked.typed.Topic, asked.typed.Partition = topic, -1; partition.text() != "" {
			n, err := textfile.Int(partition.text(), 32)
			if err != nil || n < 0 {
				return nil, badInput("", "%q is not the number of a partition", cut(partition.text(), valueShown))
			}
			asked.typed.Partition = int32(n)
		}
		if err := choices(&asked); err != nil {
			return nil, err
		}
		return r.planRecord(f, asked)
	}
}

// addSchemaFields adds the fields that the subjects of a topic call for. It returns the function that reads them.
func (f *form) addSchemaFields(known topicSchemas) func(*newRecord) error {
	var subjects []string
	for _, s := range known.Subjects {
		subjects = append(subjects, s.Subject)
	}
	message := func(name, part string) *field {
		x := f.add(field{Name: name, Label: part + " message", Placeholder: "The first one of the schema"})
		isProtobuf := func(s topicSubject) bool { return s.Part == part && s.IsProtobuf }
		if x.Value == "" && !slices.ContainsFunc(known.Subjects, isProtobuf) {
			f.remove(x)
		}
		return x
	}
	keyMessage, valueMessage := message("key-message", "Key"), message("message", "Value")
	isRaw := f.add(field{Name: "raw", Label: "Write it as it is typed, without a schema", Kind: tickField, IsRare: true})
	isJSON := f.add(field{Name: "json", Label: "The value must be JSON, like those of the topic",
		Kind: tickField, IsRare: true})
	if len(subjects) > 0 {
		isRaw.IsRare, isRaw.Hint = false, "Otherwise klamm encodes the JSON by "+strings.Join(subjects, " and ")+"."
	}
	return func(n *newRecord) error {
		n.isRaw, n.keyMessage, n.message = isRaw.IsOn(), keyMessage.text(), valueMessage.text()
		if isJSON.IsOn() && n.typed.Value != nil {
			if err := textfile.JSON("", string(n.typed.Value), new(any)); err != nil {
				return badInput("", "the value is not JSON: %v", err)
			}
		}
		return nil
	}
}

// compose makes a new record like those of its topic: it converts its JSON by their schemas, unless the form says
// otherwise, and finds the partition and the bytes of its key.
func (r *request) compose(n newRecord) (out records.Composed, _ error) {
	meter := r.session.newMeter()
	defer meter.Close()
	rec := new(n.typed)
	request := records.ComposeRequest{Read: records.Read{Topic: rec.Topic}, Partition: rec.Partition}
	if r.session.readWithin(meter, &request.Read); !n.isRaw {
		request.Registry = r.registryOf(r.session)
		request.Key.Message, request.Value.Message = n.keyMessage, n.message
	}
	c, err := records.NewComposer(r, r, r.client, request) // only for those who may describe the topic, and so its schemas
	if err != nil {
		return out, err
	}
	if c.Usual(schemas.KeyPart) != nil || c.Usual(schemas.ValuePart) != nil || schemas.MayNameType(rec.Value) {
		if err := cover(r, meter, (len(rec.Key)+len(rec.Value))*schemas.DocumentCost, 1); err != nil {
			return out, err
		}
	}
	out, err = c.Compose(r, records.Draft{Record: rec})
	if _, isMisfit := errors.AsType[*records.Misfit](err); !isMisfit {
		return out, err
	}
	refusal := &ops.Error{Kind: ops.Usage, Text: err.Error()}
	if ambiguity, ok := errors.AsType[*schemas.Ambiguity](err); ok {
		refusal.Next = ambiguity.Advice(schemas.Dialect.AsMember)
	}
	return out, refusal
}

// checkRecord refuses a record that the brokers would refuse.
func (r *request) checkRecord(rec *kgo.Record) error {
	if err := records.CheckWrite(r, r.client, rec.Topic, rec.Partition); err != nil || rec.Key != nil {
		return err
	}
	settings, _ := r.client.TopicSettings(r, rec.Topic) // without the permission, the brokers decide
	compacts := func(s ops.Setting) bool { return s.Key == "cleanup.policy" && strings.Contains(s.Value, "compact") }
	if slices.ContainsFunc(settings, compacts) {
		return badInput("Give it a key.", "topic %s is compacted, so it refuses a record without a key", rec.Topic)
	}
	return nil
}

// planRecord plans to produce a record. Its bytes and its partition are fixed.
func (r *request) planRecord(f *form, n newRecord) (*change.Plan, error) {
	topic := n.typed.Topic
	same, err := change.SameTopics(r, r.client, topic)
	if err := cmp.Or(err, r.checkRecord(&n.typed)); err != nil {
		return nil, err
	}
	who, err := ownbroker.Of(r.client).Principal(r)
	if err != nil {
		return nil, err
	}
	composed, err := r.compose(n)
	if err != nil {
		return nil, err
	}
	how := ", chosen by the key"
	switch {
	case n.typed.Partition >= 0:
		how = ""
	case composed.Partition < 0:
		count, err := r.client.PartitionCount(r, topic)
		if err != nil {
			return nil, err
		}
		composed.Partition, how = rand.Int32N(int32(count)), ", chosen at random"
	}
	all := append([]*kgo.Record{composed.Record}, composed.Others...)
	var partitions []string
	for _, rec := range all {
		rec.Context, partitions = nil, append(partitions, fmt.Sprint(rec.Partition)) // the context is that of this request
	}
	if len(all) == 1 {
		n.typed.Partition = composed.Partition
	}
	p := &change.Plan{Question: "Produce this record to " + topic + "?", Verb: "Produce", Command: n.command(),
		Effect: "This cannot be undone. Consumers can read the record at once.",
		Facts:  append([]change.Fact{{Label: "Partition", Text: strings.Join(partitions, ", ") + how}}, n.facts(composed)...)}
	if n.isRaw {
		p.Warnings = append(p.Warnings, "The record is written without a schema. Consumers that expect one will fail on it.")
	}
	p.Assume(same)
	p.Apply = func(ctx context.Context, c *ops.Client, result *change.Result) error {
		return produce(ctx, c, all, result)
	}
	f.After = func(r *request, result *change.Result, err error) { r.auditRecords(who, topic, result, err) }
	return p, nil
}

func (n newRecord) facts(composed records.Composed) []change.Fact {
	var facts []change.Fact
	add := func(label, text string) { facts = append(facts, change.Fact{Label: label, Text: text}) }
	add("Key", bytesText(n.typed.Key, "none", valueShown))
	add("Value", bytesText(n.typed.Value, "none: it is a tombstone", valueOpened))
	if composed.Value != nil {
		add("Size of the value", klammapi.Bytes(len(composed.Value)).String())
	}
	if composed.KeyEncoder != nil {
		add("Key schema", composed.KeyEncoder.String())
	}
	if composed.ValueEncoder != nil {
		add("Value schema", composed.ValueEncoder.String())
	}
	for _, h := range n.typed.Headers[:min(len(n.typed.Headers), headersShown)] {
		add("Header", cut(typedHeader(h, needsEscapes(h)), valueShown))
	}
	if more := len(n.typed.Headers) - headersShown; more > 0 {
		add("Not shown", klammapi.Plural(more, "header"))
	}
	return facts
}

func bytesText(b []byte, null string, most int) string {
	switch {
	case b == nil:
		return null
	case len(b) == 0:
		return "empty"
	case !isPlain(b):
		return cut(escaped(b[:min(len(b), 4*most)], true), most)
	}
	return cut(string(b), most)
}

// command returns the command that writes the same record.
func (n newRecord) command() string {
	rec, args := n.typed, []any{n.typed.Topic}
	if rec.Partition >= 0 {
		args = append(args, shell.Option("--partition", rec.Partition))
	}
	if n.isRaw {
		args = append(args, shell.Option("--raw"))
	}
	if n.keyMessage != "" {
		args = append(args, shell.Option("--key-message", n.keyMessage))
	}
	if n.message != "" {
		args = append(args, shell.Option("--message", n.message))
	}
	if !isPlain(rec.Key) || !isPlain(rec.Value) || slices.ContainsFunc(rec.Headers, needsEscapes) {
		line := strings.TrimSuffix(string(recordtext.AppendJSON(nil, recordtext.Record{Record: &rec})), "\n")
		args = append(args, shell.Option("--input", "json"))
		return shell.Command("printf %s", line) + " | " + shell.Command("klamm produce", args...)
	}
	if rec.Key != nil {
		args = append(args, shell.Option("--key", string(rec.Key)))
	}
	for _, h := range rec.Headers {
		args = append(args, shell.Option("--header", typedHeader(h, false)))
	}
	if rec.Value == nil {
		return shell.Command("klamm produce", append(args, shell.Option("--tombstone"))...)
	}
	return shell.Command("klamm produce", append(args, string(rec.Value))...)
}

// produce writes records to their partitions. The Data of the result has those that were written.
func produce(ctx context.Context, c *ops.Client, all []*kgo.Record, result *change.Result) error {
	p, err := records.NewProducer(ctx, c, all[0].Topic, all[0].Partition)
	if err != nil {
		return err
	}
	defer p.Close(ctx) // each record has its outcome by then
	var written []*kgo.Record
	for _, rec := range all {
		outcome := make(chan error, 1)
		p.Produce(ctx, rec, func(_ *kgo.Record, err error) { outcome <- err })
		if err := <-outcome; err != nil {
			return err
		}
		written = append(written, rec)
		result.Data, result.Text = written, strings.TrimSpace(fmt.Sprintf("%s Written to partition %d at offset %s.",
			result.Text, rec.Partition, klammapi.Count(rec.Offset)))
	}
	return nil
}

// auditRecords records what produce has done, without keys, values and headers. Brokers do not audit records, so the
// console does, with the principal that its broker names.
func (r *request) auditRecords(who, topic string, result *change.Result, err error) {
	audit := func(c klammapi.Change) {
		c.Topic, c.At, c.By, c.From, c.Client = topic, r.o.Now(), who, r.from, "console for "+r.from
		if r.o.Audit != nil {
			r.o.Audit(c)
		}
	}
	written, _ := result.Data.([]*kgo.Record)
	for _, rec := range written {
		audit(klammapi.Change{What: fmt.Sprintf("produce a record at offset %d of partition %d of topic %s",
			rec.Offset, rec.Partition, topic)})
	}
	switch {
	case ops.Denied.Is(err):
		audit(klammapi.Change{What: "produce a record to topic " + topic, Refused: "the ACLs do not allow it"})
	case err != nil: // after a timeout the record may be in the log
		audit(klammapi.Change{What: "produce a record, which no broker has confirmed, to topic " + topic})
	}
}
