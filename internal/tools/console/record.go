package console

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/console/ownbroker"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
	"klamm/internal/tools/schemas"
)

const recordPath = "/topics/{topic}/record"

// recordOf reads the form for a new record. It has a header on each line.
func recordOf(form url.Values) (*kgo.Record, error) {
	rec := &kgo.Record{Value: []byte(lineEnds.Replace(form.Get("value")))}
	if key := form.Get("key"); key != "" {
		rec.Key = []byte(key)
	}
	if form.Get("json") != "" {
		if err := json.Unmarshal(rec.Value, new(json.RawMessage)); err != nil {
			return nil, fmt.Errorf("the value is not JSON: %w", err)
		}
	}
	for line := range strings.Lines(form.Get("headers")) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		name, value, ok := strings.Cut(line, "=")
		if !ok {
			return nil, fmt.Errorf("the header %q is not NAME=VALUE", cut(line, valueShown))
		}
		rec.Headers = append(rec.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return rec, nil
}

// compose makes a new record like those of its topic: it converts its JSON by their schemas, unless the form says
// otherwise, and finds the partition and the bytes of its key. partition is -1 if none is chosen yet.
func (r *request) compose(rec *kgo.Record, form url.Values, partition int32) (out records.Composed, _ error) {
	meter := r.session.newMeter()
	defer meter.Close()
	request := records.ComposeRequest{Read: records.Read{Topic: r.path("topic")}, Partition: partition}
	if r.session.readWithin(meter, &request.Read); form.Get("raw") == "" {
		request.Registry = r.registryOf(r.session)
		request.Key.Message, request.Value.Message = form.Get("key-message"), form.Get("message")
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

// enterRecord stores the form of a new record for its preview. An address is too short for a record, and browsers and
// proxies keep addresses.
func enterRecord(r *request, form url.Values) (string, string, error) {
	rec, err := recordOf(form)
	if err != nil {
		return "", "", err
	}
	text := form.Encode()
	if len(text) > draftMax {
		return "", "", errors.New("this record is too large for a page. Write it with klamm produce")
	}
	if _, err := r.compose(rec, form, -1); err != nil {
		return "", "", err
	}
	return "", r.url.EscapedPath() + "?draft=" + r.session.drafts.add(text), nil
}

// draftedForm returns a form that enterRecord has stored, or nil.
func (se *session) draftedForm(key string) url.Values {
	form, err := url.ParseQuery(se.drafts.get(key))
	if err != nil || len(form) == 0 {
		return nil
	}
	return form
}

func previewRecord(r *request) (any, error) {
	name, form := r.path("topic"), r.session.draftedForm(r.query("draft"))
	if form == nil {
		return nil, &ops.Error{Kind: ops.NotFound, Text: "this record is no longer known", Next: "Enter it again on the page of the topic."}
	}
	rec, err := recordOf(form)
	if err != nil {
		return nil, err
	}
	count, err := r.client.PartitionCount(r, name)
	if err != nil {
		return nil, err
	}
	typed := *rec
	composed, err := r.compose(rec, form, -1)
	if err != nil {
		return nil, err
	}
	key, where := "none", ""
	if rec.Key != nil {
		key = cut(string(typed.Key), valueShown)
		form.Set("partition", fmt.Sprint(rec.Partition))
		where = form.Get("partition") + ", chosen by the key"
	} else {
		form.Set("partition", strconv.Itoa(rand.IntN(count)))
		where = form.Get("partition") + ", chosen at random"
	}
	p := preview{Title: "Produce this record to " + name + "?", Lead: "This cannot be undone. Consumers can read the record at once.",
		Facts:   []fact{{"Partition", where}, {"Key", key}, {"Value", cut(string(typed.Value), valueOpened)}, {"Size of the value", klammapi.Bytes(len(rec.Value)).String()}},
		Command: produceCommand(name, form),
		Back:    topicAddress(name) + "?draft=" + r.query("draft"), Button: "Produce", Action: "/topics/" + url.PathEscape(name) + "/produce", Fields: form}
	if composed.KeyEncoder != nil {
		p.Facts = append(p.Facts, fact{"Key schema", composed.KeyEncoder.String()})
	}
	if composed.ValueEncoder != nil {
		p.Facts = append(p.Facts, fact{"Value schema", composed.ValueEncoder.String()})
	}
	if form.Get("raw") != "" {
		p.Warnings = append(p.Warnings, "The record is written without a schema. Consumers that expect one will fail on it.")
	}
	for _, h := range rec.Headers[:min(len(rec.Headers), headersShown)] {
		p.Facts = append(p.Facts, fact{"Header", cut(h.Key+"="+string(h.Value), valueShown)})
	}
	if more := len(rec.Headers) - headersShown; more > 0 {
		p.Facts = append(p.Facts, fact{"Not shown", klammapi.Plural(more, "header")})
	}
	return p, nil
}

// produceCommand returns the command that writes records with the schemas that a form has chosen.
func produceCommand(topic string, form url.Values) string {
	if form.Get("raw") != "" {
		return shell.Command("klamm produce", topic, shell.Option("--raw"))
	}
	args := []any{topic}
	for _, field := range []string{"key-message", "message"} {
		if name := form.Get(field); name != "" {
			args = append(args, shell.Option("--"+field, name))
		}
	}
	return shell.Command("klamm produce", args...)
}

// produce writes a record. Brokers do not audit records, so the console does, with the principal that its broker names.
func produce(r *request, form url.Values) (string, string, error) {
	name := r.path("topic")
	rec, err := recordOf(form)
	if err != nil {
		return "", "", err
	}
	if rec.Partition = -1; form.Has("partition") {
		n, err := strconv.ParseUint(form.Get("partition"), 10, 31)
		if err != nil {
			return "", "", fmt.Errorf("%q is not the number of a partition", cut(form.Get("partition"), valueShown))
		}
		rec.Partition = int32(n)
	}
	if _, err := r.compose(rec, form, rec.Partition); err != nil {
		return "", "", err
	}
	who, err := ownbroker.Of(r.client).Principal(r)
	if err != nil {
		return "", "", err
	}
	p, err := records.NewProducer(r, r.client, name, rec.Partition)
	if err != nil {
		return "", "", err
	}
	outcome := make(chan error, 1)
	p.Produce(r, rec, func(_ *kgo.Record, err error) { outcome <- err })
	err = <-outcome
	_ = p.Close(r) // the only record has its outcome
	if r.o.Audit != nil {
		c := writingOf(name, rec, err)
		c.At, c.By, c.From, c.Client = r.o.Now(), who, r.from, "console for "+r.from
		r.o.Audit(c)
	}
	return fmt.Sprintf("Written to partition %d at offset %s.", rec.Partition, klammapi.Count(rec.Offset)), topicAddress(name), err
}

// writingOf describes the outcome of a record for the audit, without its key, value and headers.
func writingOf(topic string, rec *kgo.Record, err error) klammapi.Change {
	c := klammapi.Change{What: "produce a record to topic " + topic, Topic: topic}
	switch {
	case err == nil:
		c.What = fmt.Sprintf("produce a record at offset %d of partition %d of topic %s", rec.Offset, rec.Partition, topic)
	case ops.Denied.Is(err):
		c.Refused = "the ACLs do not allow it"
	default: // after a timeout the record may be in the log
		c.What = "produce a record, which no broker has confirmed, to topic " + topic
	}
	return c
}
