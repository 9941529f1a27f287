package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"klamm/internal/klammapi"
)

// TopicUse shows whether a topic is still needed. People see it before they delete the topic.
type TopicUse struct {
	*TopicReport
	Stored    klammapi.RecordCount
	LastWrite time.Time        // zero if there is no record, or if it is not known
	Rules     int              // ACLs that name only this topic
	Silent    klammapi.Brokers // the report lacks their records, writers and groups
}

// Records returns the number of offsets between the start and the end of all partitions.
func (t *TopicReport) Records() (n klammapi.Count) {
	for _, p := range t.Partitions {
		n += max(p.Next-p.First, 0)
	}
	return n
}

// TopicUse reports on the use of a topic. It leaves out the parts that the user may not see.
func (c *Client) TopicUse(ctx context.Context, name string) (*TopicUse, error) {
	u, began := &TopicUse{}, time.Now()
	var err error
	var all sync.WaitGroup
	brief, cancel := c.Conn.Soon(ctx)
	defer cancel()
	all.Go(func() { u.TopicReport, err = c.Topic(ctx, name) })
	all.Go(func() {
		rules, _ := c.Rules(brief, "")
		u.Rules = len(slices.DeleteFunc(rules, func(r klammapi.Rule) bool { return r.Kind != "topic" || r.Prefix || r.Name != name }))
	})
	all.Go(func() {
		newest, _ := c.Conn.Admin.ListMaxTimestampOffsets(brief, name)
		newest.Each(func(o kadm.ListedOffset) {
			if at := time.UnixMilli(o.Timestamp); o.Err == nil && o.Timestamp > 0 && at.After(u.LastWrite) {
				u.LastWrite = at
			}
		})
	})
	all.Wait()
	if err != nil {
		return nil, err
	}
	c.countUse(ctx, u)
	u.Silent = c.Conn.Silent(began)
	if len(u.Writers) > 0 { // clients choose the timestamps of records
		u.LastWrite = u.Writers[0].At
	}
	return u, nil
}

// countUse counts the records of a topic, and takes the transaction markers out of the lags of its groups.
func (c *Client) countUse(ctx context.Context, u *TopicUse) {
	var stored []klammapi.OffsetRange
	for _, p := range u.Partitions {
		stored = append(stored,
			klammapi.OffsetRange{Topic: u.Name, Partition: p.Partition, From: int64(max(p.First, 0)), To: int64(p.Next)})
	}
	unread := make([][]klammapi.OffsetRange, min(len(u.Readers), rangesCounted/max(len(stored), 1)))
	for i := range unread {
		unread[i] = slices.Clone(stored)
		for j, all := range stored {
			next, _ := committedIn(u.Readers[i].commits, all.Partition)
			unread[i][j].From = max(next, all.From)
		}
	}
	counts := c.CountEach(ctx, append(slices.Concat(unread...), stored...))
	u.Stored = counts.Sum(stored...)
	if !u.counted() {
		return
	}
	for i, ranges := range unread {
		u.Readers[i].Behind = min(u.Readers[i].Behind, counts.Sum(ranges...).Records)
	}
	slices.SortStableFunc(u.Readers, func(a, b Reader) int { return cmp.Compare(b.Behind, a.Behind) })
}

// counted reports whether Records includes all partitions.
func (t *TopicReport) counted() bool {
	return !slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.First < 0 || p.Next < 0 })
}

// Written describes the last write, and the clients that write.
func (u *TopicUse) Written(now time.Time) string {
	switch {
	case u.LastWrite.IsZero() && u.Records() == 0 && u.counted():
		return "no records"
	case u.LastWrite.IsZero():
		return "not known"
	}
	text := klammapi.Age(max(now.Sub(u.LastWrite).Milliseconds(), 1)).String() + " ago"
	var names []string
	for _, w := range u.Writers {
		names = append(names, WriterName(w))
	}
	if len(names) > 0 {
		text += ", by " + strings.Join(names, ", ")
	}
	return text
}

// ReadBy describes the groups of the topic.
func (u *TopicUse) ReadBy() string {
	switch {
	case len(u.Readers) == 0 && len(u.Silent) > 0:
		return "no known group"
	case len(u.Readers) == 0 && u.LacksReaders:
		return "not known, because some groups cannot be read"
	case len(u.Readers) == 0:
		return "no group"
	}
	active := len(slices.DeleteFunc(slices.Clone(u.Readers), func(r Reader) bool { return r.Members == 0 }))
	text := fmt.Sprintf("%s, %d with members", klammapi.Plural(len(u.Readers), "group"), active)
	if furthest := u.Readers[0]; furthest.Behind > 0 {
		text += fmt.Sprintf("; %s has %s still to read", furthest.Group, klammapi.Plural(int(furthest.Behind), "record"))
	}
	return text
}

// Gap returns a sentence about the parts that the report lacks, or "" if it is complete.
func (u *TopicUse) Gap() string {
	switch {
	case len(u.Silent) > 0:
		return "No answer from " + u.Silent.Named() + ". There may be more records, writers and groups."
	case !u.counted():
		return "Some partitions have not reported their records. There may be more records and writers."
	case u.LacksReaders && len(u.Readers) > 0: // without any, ReadBy reports it
		return "Some groups cannot be read now. There may be more consumers."
	}
	return ""
}

// ForTruncation is ForRecords for DeleteRecords, which ends the earlier entries if it is final.
func (o Outlook) ForTruncation() string {
	if o.On && o.Kept == 0 && len(o.before) > 0 {
		return o.ForRecords() + " The topic's earlier changes become final, too."
	}
	return o.ForRecords()
}
