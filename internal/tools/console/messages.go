package console

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/console/fetcher"
	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/filter"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

const (
	messagesShown = 50
	// A search runs in steps, because other pages wait for its turn. A step ends when it has both checked stepRecords
	// and taken stepTime, or at filterTime.
	stepRecords = 5000
	stepTime    = 250 * time.Millisecond
	filterTime  = 3 * time.Second
)

// recordChoice is the choice of records on the page of a topic, as in its address.
type recordChoice struct {
	Filter    string
	Key       string // "" for any; its parameter is haskey, because key fills the form for a new record
	Until     string // a time; "" for none
	From      string // newest, oldest, or a time
	Offset    string // the first one in each partition; "" for none
	Part      string // the partition; "" for all
	As        string // "text" or "hex" shows all values so; "" guesses
	Committed string // not "" for only the records that consumers with read_committed get
}

func recordChoiceOf(q url.Values) recordChoice {
	c := recordChoice{From: cmp.Or(cmp.Or(q["from"]...), "newest"), Offset: strings.TrimSpace(q.Get("offset")), Part: q.Get("partition"), As: q.Get("as")}
	c.Committed, c.Until = q.Get("committed"), q.Get("until")
	// Spaces come along with a pasted text. In quotes they count, and the page shows such a key in quotes.
	c.Filter, c.Key = strings.TrimSpace(q.Get("filter")), strings.TrimSpace(q.Get("haskey"))
	if c.Offset != "" && c.From == "newest" {
		c.From = "oldest"
	}
	return c
}

func (c recordChoice) parameters() map[string]string {
	return map[string]string{"filter": c.Filter, "from": c.From, "offset": c.Offset, "partition": c.Part, "as": c.As,
		"committed": c.Committed, "haskey": c.Key, "until": c.Until}
}

// filter returns the filter for the chosen text, key and end time.
func (c recordChoice) filter() (_ *filter.Matcher, err error) {
	s := filter.Search{Text: c.Filter, Bounded: true}
	if c.Key != "" {
		s.Key = []byte(c.Key)
	}
	if c.Until != "" {
		if s.Until, err = parseFormTime(c.Until); err != nil {
			return nil, err
		}
	}
	return filter.Parse(s)
}

// selects reports whether a record is a chosen one.
func (c recordChoice) selects(filter *filter.Matcher, rec *kgo.Record) bool {
	return (c.Committed == "" || fetcher.VisibilityOf(rec) == records.Visible) && filter.Matches(rec)
}

// IsFiltered reports whether the user looks for certain records.
func (c recordChoice) IsFiltered() bool { return c.Filter != "" || c.Key != "" || c.Until != "" }

// IsSearch reports whether a page may have to pass over many records.
func (c recordChoice) IsSearch() bool { return c.IsFiltered() || c.Committed != "" }

func parseFormTime(text string) (time.Time, error) {
	at, err := time.Parse(timeForm, text)
	if err != nil {
		return at, &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("%q is not a time", text), Next: "Write a time such as 2026-12-17T14:30."}
	}
	return at, nil
}

// partition returns the chosen partition, or -1 for all.
func (c recordChoice) partition() (int32, error) {
	if c.Part == "" {
		return -1, nil
	}
	id, err := strconv.ParseUint(c.Part, 10, 31)
	if err != nil {
		return 0, &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("%q is not the number of a partition", c.Part),
			Next: "Choose one from the list."}
	}
	return int32(id), nil
}

// scan returns the scan for the chosen records, without a meter.
func (c recordChoice) scan(topic string) (*records.Scan, error) {
	partition, err := c.partition()
	if err != nil {
		return nil, err
	}
	s := &records.Scan{Read: records.Read{Topic: topic, Partition: partition, Offset: -1}, Backward: c.From == "newest"}
	if c.Offset != "" {
		offset, err := strconv.ParseUint(strings.ReplaceAll(c.Offset, ",", ""), 10, 63) // the table shows commas
		if err != nil {
			return nil, &ops.Error{Kind: ops.Usage, Text: fmt.Sprintf("%q is not an offset", c.Offset), Next: "Write a number such as 1200."}
		}
		s.Read.Offset = int64(offset)
	}
	if c.From != "newest" && c.From != "oldest" {
		at, err := parseFormTime(c.From)
		if err != nil {
			return nil, err
		}
		s.Read.Since = at
	}
	return s, nil
}

// command returns the command that reads the records of a scan.
func (c recordChoice) command(s *records.Scan, until time.Time) string {
	args := []any{s.Read.Topic}
	if s.Backward && c.Filter == "" {
		args = append(args, shell.Option("--last", messagesShown))
	}
	if !s.Read.Since.IsZero() {
		args = append(args, shell.Option("--since", s.Read.Since.Format(time.RFC3339)))
	} else if s.Read.Offset >= 0 {
		args = append(args, shell.Option("--offset", s.Read.Offset))
	}
	if !until.IsZero() {
		args = append(args, shell.Option("--until", until.Format(time.RFC3339)))
	}
	if c.Key != "" {
		args = append(args, shell.Option("--key", c.Key))
	}
	if c.Filter != "" {
		args = append(args, shell.Option("--filter", c.Filter))
	}
	if s.Read.Partition >= 0 {
		args = append(args, shell.Option("--partition", s.Read.Partition))
	}
	if c.Committed != "" {
		args = append(args, shell.Option("--read-committed"))
	}
	return shell.Command("klamm consume", args...)
}

// scanProgress is how far the pages of a choice have come, including the present one.
type scanProgress struct {
	Checked, Found int
	Percent        int      // of the offsets
	Continued      bool     // this is not the first page
	Next           string   // the address of the next page; "" at the end
	Searching      bool     // the time has ended before the page was full
	Unread         string   // names the partitions that could not be read; "" for none
	Doubts         []string // what the filter has probably misunderstood
}

// placesText returns the places of a scan for an address: the offsets in the order of the partitions, between dots.
func placesText(at map[int32]int64, partitions int) string {
	all := make([]string, partitions)
	for p := range all {
		if offset, ok := at[int32(p)]; ok {
			all[p] = strconv.FormatInt(offset, 10)
		}
	}
	return strings.Join(all, ".")
}

func parsePlaces(text string, partitions int) (map[int32]int64, error) {
	at := map[int32]int64{}
	for p, field := range strings.SplitN(text, ".", partitions) {
		if field == "" {
			continue
		}
		offset, err := strconv.ParseUint(field, 10, 63)
		if err != nil {
			return nil, &ops.Error{Kind: ops.Usage, Text: "this link does not match the partitions of the topic",
				Next: "Begin again with Newest or Oldest."}
		}
		at[int32(p)] = int64(offset)
	}
	return at, nil
}

// readMessages reads one page of records, or one step of a search.
func (p *topicPage) readMessages(r *request, topic string) error {
	scan, err := p.scan(topic)
	if err != nil {
		return err
	}
	filter, err := p.filter()
	if err != nil {
		p.Command = p.command(scan, time.Time{}) // it may evaluate what the console does not
		return err
	}
	p.Command = p.command(scan, filter.Until)
	if scan.At, err = parsePlaces(r.query("at"), len(p.Partitions)); err != nil {
		return err
	}
	if p.Continued = len(scan.At) > 0; p.Continued {
		p.Checked, _ = strconv.Atoi(r.query("checked")) // they are only shown
		p.Found, _ = strconv.Atoi(r.query("found"))
		filter.Recall(r.query("seen"))
	}
	hidden, meter := r.hiddenFields(r, r.session, topic), r.session.newMeter()
	defer meter.Close()
	p.Hidden, scan.Read.Outline = hidden != nil, p.TopicReport
	r.session.readWithin(meter, &scan.Read)
	began, before, room := time.Now(), p.Checked, openedTogether
	goesOn := func() bool {
		took := time.Since(began)
		stepEnds := p.IsSearch() && (took >= filterTime || took >= stepTime && p.Checked-before >= stepRecords)
		return len(p.Messages) < messagesShown && !stepEnds && meter.Err() == nil
	}
	if p.IsSearch() {
		scan.Expected = stepRecords
		scan.Unwanted = p.unwanted(r, filter, meter, hidden)
		scan.PassedOver = func(records int) bool {
			p.Checked += records
			return goesOn()
		}
	}
	err = scan.Run(r, r.client, func(rec *kgo.Record) bool {
		shown := r.decode(r, r.session, meter, rec, hidden, p.As)
		defer meter.Release(shown.memory)
		if p.Checked++; p.selects(filter, &shown.Record) {
			m := messageOf(shown, max(min(valueOpened, room), valueShown), p.As)
			if r.o.Changes && !p.Hidden && !shown.undecoded {
				m.Again = againOf(shown.forForm())
			}
			room -= len(m.Pretty)
			p.Messages, p.Found = append(p.Messages, m), p.Found+1
		}
		return goesOn()
	})
	if err = cmp.Or(err, meter.Err()); err != nil {
		return err
	}
	p.Unread, p.Doubts = unreadText(scan.Skipped), filter.Doubts()
	if scan.Left > 0 {
		next := p.parameters()
		next["at"], next["checked"], next["found"] = placesText(scan.At, len(p.Partitions)), strconv.Itoa(p.Checked), strconv.Itoa(p.Found)
		if p.IsFiltered() {
			next["seen"] = filter.Learned()
		}
		p.Next, p.Searching = topicAddress(topic)+"?"+queryOf(next), len(p.Messages) < messagesShown
		p.Percent = min(int(100*float64(scan.All-scan.Left)/float64(scan.All)), 99)
	}
	return nil
}

// unwanted returns Scan.Unwanted for one step of a search. It leaves the further records unjudged when it has seen
// enough matches for a page, or when the step is over, because a scan cannot stop in the middle of a window.
func (c recordChoice) unwanted(r *request, filter *filter.Matcher, meter *memory.Meter, hidden hiddenFields) func(*kgo.Record) bool {
	began, matches := time.Now(), 0
	return func(rec *kgo.Record) bool {
		if matches >= messagesShown || time.Since(began) >= filterTime {
			return false
		}
		if !r.isWithoutRegistry() || hidden != nil {
			shown := r.decode(r, r.session, meter, rec, hidden, c.As)
			defer meter.Release(shown.memory)
			rec = &shown.Record
		}
		if !c.selects(filter, rec) && meter.Err() == nil {
			return true
		}
		matches++
		return false
	}
}

func unreadText(partitions []int32) string {
	if len(partitions) == 0 {
		return ""
	}
	names := make([]string, len(partitions))
	for i, p := range partitions {
		names[i] = fmt.Sprint(p)
	}
	return "no leader answers for " + klammapi.Plural(len(names), "partition") + ": " + someNames(names)
}

// Address returns the address of the first page with another start.
func (p topicPage) Address(from string) string {
	all := p.parameters()
	all["from"], all["offset"] = from, ""
	return topicAddress(p.Name) + "?" + queryOf(all)
}

// First returns the address of the first page.
func (p topicPage) First() string { return topicAddress(p.Name) + "?" + queryOf(p.parameters()) }

// Download returns the address of the file with the records of all pages.
func (p topicPage) Download() string {
	return "/topics/" + p.Name + "/download?" + queryOf(p.parameters())
}

// isStill reports whether a page must not be updated. That would repeat a search, or move the rows of a later page.
func (p topicPage) isStill() bool { return p.Tab == "messages" && (p.IsSearch() || p.Continued) }
