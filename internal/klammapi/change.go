package klammapi

import (
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The resources of the audit log. Both take a ChangeQuery.
const (
	QueuedChangesPath = "/audit"       // the entries that wait on a broker
	StoredChangesPath = "/audit/topic" // a ChangePage
)

// Change is a change of the cluster that a client has made or tried to make.
type Change struct {
	At     time.Time `json:"at" col:"TIME"`
	By     string    `json:"by" col:"BY"`            // principal
	From   string    `json:"from" col:"FROM,drop=1"` // address
	Client string    `json:"client,omitempty" col:"CLIENT,drop=2"`
	// What describes the change as a command: "delete topic orders".
	What string `json:"what" col:"WHAT"`
	// Topic is the changed topic; empty if something else was changed.
	Topic string `json:"topic,omitempty"`
	// TopicID is the id that the topic had after the change; empty if it is unknown.
	TopicID string `json:"topicId,omitempty"`
	// Undo is the command that reverses the change; empty if there is none.
	Undo string `json:"undo,omitempty" col:"UNDO,wide,command"`
	// UndoID is the id of the change in `klamm undo list`, if it has an entry.
	UndoID string `json:"undoId,omitempty"`
	// Routine marks a change that a full queue of the audit log drops before others.
	Routine bool `json:"routine,omitempty"`
	// Refused is the reason why the change was not made; empty if it was made.
	Refused string `json:"refused,omitempty" col:"REFUSED"`
	// More is the number of refusals before this one that were not recorded.
	More int `json:"more,omitempty"`

	// Shows and Group determine who may see the change. Brokers do not send them.
	Shows Shown  `json:"-"`
	Group string `json:"-"` // for ShowsOffsets
}

// ChangeKey identifies a change, also after it was stored.
type ChangeKey struct {
	at             int64
	by, from, what string
}

// Key returns the identity of the change.
func (c *Change) Key() ChangeKey { return ChangeKey{c.At.UnixNano(), c.By, c.From, c.What} }

// Shown is the kind of data in a change, besides the name of its topic.
type Shown uint8

// The kinds of data.
const (
	ShowsTopic    Shown = iota // nothing else
	ShowsSettings              // settings of the topic
	ShowsOffsets               // offsets of a group
	ShowsRules                 // access rules
)

// ChangeQuery selects the newest changes.
type ChangeQuery struct {
	Last    int    // their number
	Refused bool   // only refused ones
	Text    string // only those with this text in the user, the origin or the description, in any case
	Before  int64  // the offset before which a ChangePage ends; 0 for LogEnd
}

// Matches reports whether a change passes the filters.
func (q ChangeQuery) Matches(c *Change) bool {
	return (!q.Refused || c.Refused != "") &&
		(q.Text == "" || strings.Contains(strings.ToLower(c.By+" "+c.From+" "+c.Client+" "+c.What+" "+c.Topic), strings.ToLower(q.Text)))
}

// Path returns the path of the request for a resource of the audit log.
func (q ChangeQuery) Path(resource string) string {
	path := resource + "?last=" + strconv.Itoa(q.Last)
	if q.Before > 0 {
		path += "&before=" + strconv.FormatInt(q.Before, 10)
	}
	if q.Refused {
		path += "&refused"
	}
	if q.Text != "" {
		path += "&text=" + url.QueryEscape(q.Text[:min(len(q.Text), textMax)])
	}
	return path
}

// textMax limits the text that a broker compares with each change. The client applies the whole text afterwards.
const textMax = 1000

// ParseChangeQuery is the reverse of Path. A malformed path selects no changes.
func ParseChangeQuery(path string) ChangeQuery {
	_, query, _ := strings.Cut(path, "?")
	values, _ := url.ParseQuery(query)
	last, _ := strconv.Atoi(values.Get("last"))
	before, _ := strconv.ParseInt(values.Get("before"), 10, 64)
	text := values.Get("text")
	return ChangeQuery{Last: last, Refused: values.Has("refused"), Text: text[:min(len(text), textMax)], Before: before}
}

// LogEnd is the offset before which the newest page of the audit topic ends.
const LogEnd int64 = math.MaxInt64

// ChangePage is a part of the audit topic.
type ChangePage struct {
	Changes []Change `json:"changes"` // newest first
	// Earlier is the offset before which the page of earlier records ends; 0 if there is none.
	Earlier int64 `json:"earlier,omitempty"`
	// Written is the time at which the first record of the page was written.
	Written time.Time `json:"written,omitzero"`
	// OnBrokers is set while new entries stay on their brokers: the topic is turned off, or waits for an upgrade.
	OnBrokers bool `json:"onBrokers,omitempty"`
}

// HasAllSince reports whether no earlier page has a change from a time on. The topic is not in the order of the
// changes, because an entry can wait on its broker for long. But each entry is written after its change.
func (p *ChangePage) HasAllSince(t time.Time) bool {
	return p.Earlier == 0 || !p.Written.IsZero() && p.Written.Before(t)
}

// Newest returns the n newest changes, newest first and each once. It modifies its argument.
func Newest(changes []Change, n int) []Change {
	slices.SortStableFunc(changes, func(a, b Change) int { return b.At.Compare(a.At) })
	seen := map[ChangeKey]bool{}
	changes = slices.DeleteFunc(changes, func(c Change) bool {
		isRepeated := seen[c.Key()]
		seen[c.Key()] = true
		return isRepeated
	})
	return changes[:min(len(changes), max(n, 0))]
}
