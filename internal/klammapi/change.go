package klammapi

import (
	"net/url"
	"strconv"
	"strings"
	"time"
)

// LastChanges begins the path of a ChangeQuery.
const LastChanges = "/audit?last="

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
	// Routine marks a change that a full audit log drops before others.
	Routine bool `json:"routine,omitempty"`
	// Refused is the reason why the change was not made; empty if it was made.
	Refused string `json:"refused,omitempty" col:"REFUSED"`
	// More is the number of refusals before this one that were not recorded.
	More int `json:"more,omitempty"`

	// Shows and Group determine who may see the change at the broker that recorded it.
	Shows Shown  `json:"-"`
	Group string `json:"-"` // for ShowsOffsets
}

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
}

// Matches reports whether a change passes the filters.
func (q ChangeQuery) Matches(c *Change) bool {
	return (!q.Refused || c.Refused != "") &&
		(q.Text == "" || strings.Contains(strings.ToLower(c.By+" "+c.From+" "+c.Client+" "+c.What+" "+c.Topic), strings.ToLower(q.Text)))
}

// Path returns the path of the request.
func (q ChangeQuery) Path() string {
	path := LastChanges + strconv.Itoa(q.Last)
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
	text := values.Get("text")
	return ChangeQuery{Last: last, Refused: values.Has("refused"), Text: text[:min(len(text), textMax)]}
}

// AuditTopic is the topic to which brokers write changes with audit.topic.enable.
const AuditTopic = "__klamm_audit"
