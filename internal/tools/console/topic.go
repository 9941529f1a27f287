package console

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"klamm/internal/base/shell"
	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/tools/auditlog"
	"klamm/internal/tools/console/fetcher"
	"klamm/internal/tools/console/timeline"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

type topicPage struct {
	*ops.TopicReport
	recordChoice
	scanProgress
	Tab       string
	Brokers   []int32
	Messages  []message
	Hidden    bool // web.mask hides fields
	Settings  []ops.Setting
	Rules     []klammapi.Rule
	Changes   []klammapi.Change
	Written   []float64        // bytes a second, by minute
	Since     time.Time        // of the first of them
	Timeline  *timeline.Counts // nil if the topic is empty
	HidesSome bool             // ACLs may hide groups and changes from the user
	Undoable  bool             // it has deleted records and undo entries
	Reasons   []retentionReason
	Outlook   *ops.Forecast // nil if there is nothing to say
	Schemas   topicSchemas
	Problem   string
	Command   string
}

// retentionReason says why records are still there.
type retentionReason struct{ Text, Scope, Next string }

// message is a record as shown on the page: text, shortened if it is long.
type message struct {
	Time       time.Time
	Partition  int32
	Offset     klammapi.Count
	Key, Value string
	Pretty     string // the value as indented JSON, if it is JSON
	JSON       bool
	Bytes      klammapi.Bytes
	Headers    []string
	Tombstone  bool
	Visibility records.Visibility
	Producer   string // id and epoch of an idempotent producer; "" for others
	Batch      string
	Schema     string
	Again      string // the query that fills the form for a new record with this one; "" if that is not possible
	ReadBy     string // the groups that have read it, and those that have not; "" if unknown
}

const (
	valueShown     = 300       // letters in the table
	valueOpened    = 64 << 10  // letters in an opened record
	openedTogether = 256 << 10 // letters in all opened records of a page; the first ones come first
	headersShown   = 20
)

func topic(r *request) builder {
	name := r.path("topic")
	asked := topicPage{Tab: cmp.Or(r.query("tab"), "messages"), Command: shell.Command("klamm topic describe", name),
		recordChoice: recordChoiceOf(r.url.Query())}
	t := r.beginTraffic()
	outline, err := r.client.TopicOutline(r, name)
	if err != nil {
		return built(nil, err)
	}
	asked.TopicReport = outline
	tab := optional(r, "tab", func() topicPage {
		p := asked
		if err := p.fillTab(r, name); err != nil { // the rest of the page is still shown
			p.Problem = sentence(err)
		}
		return p
	})
	report := begin(r, "report", func() (*ops.TopicReport, error) { return r.client.CompleteTopic(r, *outline) })
	written := optional(r, "timeline", func() (counted *timeline.Counts) {
		if whole, err := report.wait(); err == nil && asked.Tab == "messages" {
			counted, _ = r.session.records.Count(r.part, whole, r.o.Now()) // the page is useful without it
		}
		return counted
	})
	undoable := optional(r, "undo", func() bool {
		whole, err := report.wait()
		return err == nil && hasDeletedRecords(whole) && r.client.Outlook(r.part, name).HasEntries()
	})
	forecast := optional(r, "forecast", func() *ops.Forecast { return r.client.Forecast(r.part, name, outline.Partitions) })
	subjects := optional(r, "schemas", func() topicSchemas { return r.schemasOf(name) })
	return func() (any, error) {
		if err := report.failure(); err != nil {
			return nil, err
		}
		p := tab.or(asked)
		p.TopicReport, p.Timeline, p.Written = report.or(outline), written.value(), t.value().topicWritten[name]
		if len(t.value().Without) > 0 { // the sum would be too low
			p.Written = nil
		}
		p.Undoable, p.HidesSome = undoable.value(), r.session.user != ""
		p.addSchemas(subjects.value())
		if f := forecast.value(); f.IsOfInterest() {
			p.Outlook = f
		}
		p.Since = r.o.Now().Add(-time.Duration(len(p.Written)) * time.Minute)
		if p.addBrokers(); !report.late {
			p.addReaders()
		}
		return p, nil
	}
}

func hasDeletedRecords(t *ops.TopicReport) bool {
	for _, part := range t.Partitions {
		if part.First > 0 {
			return true
		}
	}
	return false
}

// HadRecords reports whether records were deleted, on request or by retention.
func (p topicPage) HadRecords() bool { return hasDeletedRecords(p.TopicReport) }

// LacksOffsets reports whether the offsets of a partition are not known.
func (p topicPage) LacksOffsets() bool {
	return slices.ContainsFunc(p.Partitions, func(part ops.Partition) bool { return part.First < 0 || part.Next < 0 })
}

// Size returns the size of the topic, as far as it is known.
func (p topicPage) Size() string {
	switch {
	case p.Bytes < 0:
		return "unknown"
	case slices.ContainsFunc(p.Partitions, func(part ops.Partition) bool { return part.Bytes < 0 }):
		return "at least " + p.Bytes.String()
	}
	return p.Bytes.String()
}

// KnowsSettings reports whether the report has the settings. They need a permission of their own.
func (p topicPage) KnowsSettings() bool { return p.Keeps != "" }

// ReadBy returns the number of groups that read the topic, as far as it is known.
func (p topicPage) ReadBy() string {
	switch n := len(p.Readers); {
	case n > 0 && p.LacksReaders:
		return "at least " + klammapi.Plural(n, "group")
	case n > 0:
		return klammapi.Plural(n, "group")
	case p.LacksReaders:
		return "unknown"
	case p.HidesSome:
		return "no group that you may see"
	}
	return "no group"
}

// addBrokers lists the brokers with copies.
func (p *topicPage) addBrokers() {
	for _, part := range p.Partitions {
		for _, b := range part.Copies {
			if !slices.Contains(p.Brokers, b) {
				p.Brokers = append(p.Brokers, b)
			}
		}
	}
	slices.Sort(p.Brokers)
}

// addSchemas adds the subjects. Without one, the form would not encode the copy of a decoded record again.
func (p *topicPage) addSchemas(s topicSchemas) {
	p.Schemas, p.Messages = s, slices.Clone(p.Messages)
	for i, m := range p.Messages {
		if m.Schema != "" && len(s.Subjects) == 0 {
			p.Messages[i].Again = ""
		}
	}
}

// addReaders adds the groups that have read each message.
func (p *topicPage) addReaders() {
	p.Messages = slices.Clone(p.Messages)
	for i := range p.Messages {
		p.Messages[i].ReadBy = p.readersOf(p.Messages[i])
	}
}

func (p *topicPage) fillTab(r *request, name string) (err error) {
	switch p.Tab {
	case "messages":
		err = p.readMessages(r, name)
	case "partitions":
		for _, reason := range r.client.RetentionReasons(r, name, p.Partitions) {
			if !ops.IsWithinRetention(reason) {
				scope := ops.RetentionScope(reason, r.o.Now())
				p.Reasons = append(p.Reasons, retentionReason{reason.Text, scope, reason.Next})
			}
		}
	case "settings":
		p.Command = shell.Command("klamm config describe", "topic/"+name)
		together(func() { p.Settings, err = r.client.TopicSettings(r, name) }, func() { p.Changes, _ = r.changesOf(name) })
		own := slices.DeleteFunc(slices.Clone(p.Settings), func(s ops.Setting) bool { return !s.Own() })
		p.Settings = append(own, slices.DeleteFunc(p.Settings, ops.Setting.Own)...)
	case "access":
		p.Command = "klamm acl list"
		var all []klammapi.Rule
		all, err = r.client.Rules(r, "")
		p.Rules = slices.DeleteFunc(all, func(rule klammapi.Rule) bool {
			return rule.Kind != "topic" || rule.Name != "*" && rule.Name != name && !(rule.Prefix && strings.HasPrefix(name, rule.Name))
		})
	case "timeline":
		p.Command = "klamm audit"
		p.Changes, err = r.changesOf(name)
		p.Changes = slices.DeleteFunc(p.Changes, auditlog.ChangesThrottle)
	}
	return err
}

// changesOf returns the changes of a topic, the newest first.
func (r *request) changesOf(topic string) ([]klammapi.Change, error) {
	all, err := r.changes(r, klammapi.ChangeQuery{Last: 5 * rowsShown, Text: topic})
	return slices.DeleteFunc(all, func(c klammapi.Change) bool { return c.Topic != topic }), err
}

// SetBy returns the change that gave a setting its value, or nil if the audit does not have it.
func (p topicPage) SetBy(s ops.Setting) *klammapi.Change {
	for i, c := range p.Changes {
		if s.Own() && c.Refused == "" && strings.HasPrefix(c.What, "set "+s.Key+"="+s.Value+" ") {
			return &p.Changes[i]
		}
	}
	return nil
}

// About describes a setting. It returns "" for one that klamm does not know.
func (topicPage) About(key string) string {
	if d, ok := config.LookupTopic(key); ok {
		return d.Doc
	}
	return ""
}

// HasJSON reports whether all shown values are JSON.
func (p topicPage) HasJSON() bool {
	return len(p.Messages) > 0 && !slices.ContainsFunc(p.Messages, func(m message) bool { return !m.JSON && !m.Tombstone })
}

// isText reports whether bytes are UTF-8 without control characters other than white space.
func isText(b []byte) bool {
	return utf8.Valid(b) && !bytes.ContainsFunc(b, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) })
}

// messageOf returns a record with at most so many letters of its value. For as, see recordChoice.As.
func messageOf(rec *shownRecord, opened int, as string) message {
	m := message{Time: rec.Timestamp, Partition: rec.Partition, Offset: klammapi.Count(rec.Offset), Key: keyText(rec), Value: cut(string(rec.Value), valueShown),
		Bytes: rec.size, Schema: rec.schema, Tombstone: rec.Value == nil, Visibility: fetcher.VisibilityOf(&rec.Record)}
	switch {
	case as == "hex", as == "" && !isText(rec.Value):
		m.Value = fmt.Sprintf("% x", rec.Value[:min(len(rec.Value), valueShown/3)])
		m.Pretty = cut(hex.Dump(rec.Value[:min(len(rec.Value), opened/4)]), opened)
	case as == "" && len(rec.Value) < valueOpened && json.Valid(rec.Value):
		m.JSON, m.Pretty = true, cut(indented(string(rec.Value), opened), opened)
	default:
		m.Pretty = cut(string(rec.Value), opened)
	}
	if rec.ProducerID >= 0 {
		m.Producer = fmt.Sprintf("id %d, epoch %d", rec.ProducerID, rec.ProducerEpoch)
	}
	m.Batch = compressions[rec.Attrs.CompressionType()]
	if rec.Attrs.IsTransactional() {
		m.Batch += ", in a transaction"
	}
	if rec.LeaderEpoch >= 0 {
		m.Batch += fmt.Sprintf(", leader epoch %d", rec.LeaderEpoch)
	}
	for _, h := range rec.Headers[:min(len(rec.Headers), headersShown)] {
		m.Headers = append(m.Headers, headerText(h))
	}
	if more := len(rec.Headers) - headersShown; more > 0 {
		m.Headers = append(m.Headers, fmt.Sprintf("and %d more", more))
	}
	return m
}

// compressions are the names of Kafka's codecs by their number.
var compressions = map[uint8]string{0: "not compressed", 1: "gzip", 2: "snappy", 3: "lz4", 4: "zstd"}

// readersOf names the groups whose committed offset is behind a record, and those that still have to read it.
func (p topicPage) readersOf(m message) string {
	if len(p.Readers) == 0 {
		return p.ReadBy()
	}
	var done, open []string
	for _, r := range p.Readers {
		if r.HasRead(m.Partition, int64(m.Offset)) {
			done = append(done, r.Group)
		} else {
			open = append(open, r.Group)
		}
	}
	text := "no group"
	if len(done) > 0 {
		text = someNames(done)
	} else if p.LacksReaders || p.HidesSome {
		text = "no known group"
	}
	if len(open) > 0 {
		text += "; not yet " + someNames(open)
	}
	return text
}

// timeForm is the form of times in addresses and in inputs.
const timeForm = "2006-01-02T15:04"

// barsMin keeps the bars of a chart narrow.
const barsMin = 30

// drawRecords draws the number of records by time. Each bar is a link to the records from its time on.
func drawRecords(p topicPage) template.HTML {
	t := *p.Timeline
	if missing := barsMin - len(t.Records); missing > 0 { // a young topic
		t.From, t.Records = t.From.Add(-time.Duration(missing)*t.Step), append(make([]int64, missing), t.Records...)
	}
	most := nice(float64(slices.Max(t.Records)))
	width := float64(chartWidth) / float64(len(t.Records))
	var bars, values strings.Builder
	for i, n := range t.Records {
		at := t.From.Add(time.Duration(i) * t.Step).UTC()
		class, height := "c1 soft", float64(n)/most*chartHeight
		if i == len(t.Records)-1 {
			class = "now"
		}
		if n > 0 {
			height = max(height, 1)
		}
		text := at.Format("2 Jan 15:04 MST") + ": " + klammapi.RecordCount{Records: klammapi.Count(n), Exact: t.All.Exact || n == 0}.String()
		fmt.Fprintf(&bars, `<a href="%s" tabindex="-1" aria-label="%s"><rect class="pick" x="%.1f" width="%.1f" height="%d"/><rect class="%s" x="%.1f" y="%.1f" width="%.1f" height="%.1f"/></a>`,
			template.HTMLEscapeString(p.Address(at.Format(timeForm))), text, float64(i)*width, width, chartHeight, class, float64(i)*width, chartHeight-height, width*.82, height)
		if i > 0 {
			values.WriteByte('|')
		}
		values.WriteString(text)
	}
	middle := t.From.Add(time.Duration(len(t.Records)/2) * t.Step)
	form := "15:04"
	if t.Step >= time.Hour {
		form = "2 Jan"
	}
	return template.HTML(fmt.Sprintf(`<figure class="hour records" data-v="%s"><span class="scale">%s</span><svg viewBox="0 0 %d %d" preserveAspectRatio="none" role="group" aria-label="Records by time"><path class="gridline" d="M0 0H%d M0 %d H%d"/>%s</svg><figcaption><span>%s</span><span>%s</span><span>now</span></figcaption></figure>`,
		values.String(), klammapi.Count(most), chartWidth, chartHeight, chartWidth, chartHeight, chartWidth, bars.String(), t.From.UTC().Format(form+" MST"), middle.UTC().Format(form)))
}

// cut returns valid text of at most n characters.
func cut(s string, n int) string {
	s = strings.ToValidUTF8(s[:min(len(s), 4*n)], "�")
	if r := []rune(s); len(r) > n {
		return string(r[:n]) + "…"
	}
	return strings.Clone(s) // s may be the beginning of a large value
}

// colored marks names, texts and numbers of JSON, which may be incomplete. It escapes all text of the record.
func colored(text string) template.HTML {
	var out strings.Builder
	mark := func(tag, s string) { fmt.Fprintf(&out, "<%s>%s</%s>", tag, template.HTMLEscapeString(s), tag) }
	for i := 0; i < len(text); {
		end := i + 1
		switch c := text[i]; {
		case c == '"':
			end = endOfText(text, i)
			if strings.HasPrefix(strings.TrimLeft(text[end:], " "), ":") {
				mark("b", text[i:end])
			} else {
				mark("i", text[i:end])
			}
		case c == '-' || c >= '0' && c <= '9':
			for end < len(text) && strings.IndexByte("0123456789.eE+-", text[end]) >= 0 {
				end++
			}
			mark("u", text[i:end])
		default:
			for end < len(text) && strings.IndexByte(`"-0123456789`, text[end]) < 0 {
				end++
			}
			out.WriteString(template.HTMLEscapeString(text[i:end]))
		}
		i = end
	}
	return template.HTML(out.String())
}
