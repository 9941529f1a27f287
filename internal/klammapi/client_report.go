package klammapi

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/protocol/cluster"
)

// ClientsPath returns a ClientsPage for a ClientsQuery.
const ClientsPath = "/clients"

// ClientsQuery asks a broker for a page of its clients.
type ClientsQuery struct {
	After    string `json:"after,omitempty"`    // the Next of the last page
	Troubled bool   `json:"troubled,omitempty"` // only those that may have a problem
}

// ClientsPage has clients in the order of their keys.
type ClientsPage struct {
	Clients []ClientReport `json:"clients"`
	Next    string         `json:"next,omitempty"` // empty on the last page
	Known   Age            `json:"knownMs"`        // how far back the broker knows its clients
	// OnlyOwn is set if the ACLs only allow the viewer to see the clients of its own principal.
	OnlyOwn bool `json:"onlyOwn,omitempty"`
	// HasStreaks is not set by the brokers of 0.6.0, which do not report them.
	HasStreaks bool `json:"hasStreaks,omitempty"`
	// Lookalikes are those that this broker has created. Each page has them.
	Lookalikes []Lookalike `json:"lookalikes,omitempty"`
}

// A Lookalike is a topic that was auto-created in the last day, with a name that is one letter from another topic's.
type Lookalike struct {
	Topic string `json:"topic"`
	Near  string `json:"near"`
	Age   Age    `json:"ageMs"`
}

// ClientKey identifies an application.
type ClientKey struct {
	// Principal is empty if the login has failed, unless it named a user that exists.
	Principal string `json:"principal"`
	// Address stands for an anonymous client, and for one whose login has failed. It is a network for IPv6.
	Address string `json:"address,omitempty"`
	// ID is the client id, with * for the parts that differ between instances.
	ID string `json:"clientId"`
}

// SortKey returns a text that orders keys, and differs for each.
func (k ClientKey) SortKey() string { return k.Principal + "\x00" + k.Address + "\x00" + k.ID }

// User returns the name of the user for commands, or "" if the client has none.
func (k ClientKey) User() string {
	if k.Principal == cluster.AnonymousPrincipal {
		return ""
	}
	return strings.TrimPrefix(k.Principal, "User:")
}

// ShortName returns a name for `klamm client describe`, which other clients may have, too.
func (k ClientKey) ShortName() string {
	if k.IsOfRegistry() {
		return cmp.Or(k.User(), k.Address)
	}
	return cmp.Or(k.ID, k.User(), k.Address)
}

// IsOfRegistry reports whether the key stands for clients of the schema registry.
func (k ClientKey) IsOfRegistry() bool { return k.ID == RegistryClientID }

// Name returns the application in words: "'till-*' of user shop". Names are quoted as in commands, so that none passes
// for a part of the sentence.
func (k ClientKey) Name() string {
	name := "a client"
	if k.IsOfRegistry() {
		name = "a client of the schema registry"
	} else if k.ID != "" {
		name = shell.Word(k.ID)
	}
	if k.User() != "" && k.IsOfRegistry() {
		name += " with user " + shell.Word(k.User())
	} else if k.User() != "" {
		name += " of user " + shell.Word(k.User())
	}
	if k.Address != "" {
		name += " at " + k.Address
	}
	return name
}

// ClientActivity is what an application does. Its lists have the latest names, sorted.
type ClientActivity struct {
	Hosts     []string `json:"hosts"`
	Listeners []string `json:"listeners"`
	Software  []string `json:"software"` // with its version, as the client reports it
	Groups    []string `json:"groups"`
	Writes    []string `json:"writes"` // topics
	Reads     []string `json:"reads"`
	// MoreTopics is set if it uses more topics than the lists have room for.
	MoreTopics  bool  `json:"moreTopics,omitempty"`
	Connections int   `json:"connections"` // that are open
	FirstSeen   Age   `json:"firstSeenMs"`
	LastSeen    Age   `json:"lastSeenMs"`
	In          Bytes `json:"bytesInPerSecond"` // of records in the last minute
	Out         Bytes `json:"bytesOutPerSecond"`
	// Reported is empty unless the client pushes metrics.
	Reported Reported `json:"reportedByClient,omitempty"`
}

// Seen returns the times and the connections in words.
func (a ClientActivity) Seen() string {
	return fmt.Sprintf("first %s, last %s; %s open", a.FirstSeen.ago(), a.LastSeen.ago(), Plural(a.Connections, "connection"))
}

func (a Age) ago() string {
	if a.Duration() < time.Second {
		return "just now"
	}
	return a.String() + " ago"
}

// A ClientReport is what one broker has seen of an application. Its times are ages, so that clocks do not matter. An
// age of 0 means never.
type ClientReport struct {
	ClientKey
	ClientActivity
	Symptoms []Symptom `json:"symptoms,omitempty"`
	Streaks  []Streak  `json:"streaks,omitempty"`
	// Connected is the age of the last connection that has passed TLS and SASL.
	Connected Age `json:"connectedMs,omitempty"`
	// Worked is the age of the last request that does more than look for brokers.
	Worked  Age      `json:"workedMs,omitempty"`
	Lookups *Lookups `json:"lookups,omitempty"`
}

// IsIdle reports whether the client has only looked for brokers in the last ten minutes.
func (r *ClientReport) IsIdle() bool { return r.Worked == 0 || r.Worked.Duration() >= 10*time.Minute }

// Lookups are the responses of the last two minutes that have named leaders or a coordinator to a client, which has not
// used this broker since.
type Lookups struct {
	Ages       []Age  `json:"agesMs"` // a few seconds apart
	Listener   string `json:"listener"`
	Advertised string `json:"advertised"` // an address in the last response
}

// ProblemKind is a kind of problem of a client. It is also the label of its metric.
type ProblemKind string

// The kinds, in the order in which a client meets them.
const (
	WrongProtocol   ProblemKind = "wrong-protocol"
	LoginFailed     ProblemKind = "login-failed"
	Denied          ProblemKind = "denied"
	TopicMissing    ProblemKind = "topic-missing"
	TopicMisspelt   ProblemKind = "topic-misspelt"
	Unreachable     ProblemKind = "unreachable"
	Rejected        ProblemKind = "rejected"
	Refused         ProblemKind = "refused"
	RegistryRefuses ProblemKind = "registry-refuses"
	GivesUp         ProblemKind = "gives-up"
	Fenced          ProblemKind = "fenced"
	LeavesGroup     ProblemKind = "leaves-group"
	StalePosition   ProblemKind = "stale-position"
	Throttled       ProblemKind = "throttled"
)

// ProblemKinds returns all kinds in that order.
func ProblemKinds() []ProblemKind {
	return []ProblemKind{WrongProtocol, LoginFailed, Denied, TopicMissing, TopicMisspelt, Unreachable, Rejected,
		Refused, RegistryRefuses, GivesUp, Fenced, LeavesGroup, StalePosition, Throttled}
}

// Cause tells the problems of a kind apart. It is also the problem in a few words.
type Cause string

// The causes.
const (
	UsesTLS             Cause = "uses TLS"
	LacksTLS            Cause = "no TLS"
	UsesSASL            Cause = "uses SASL"
	LacksSASL           Cause = "no SASL"
	CertificateRefused  Cause = "certificate refused" // that of the client
	CertificateDistrust Cause = "distrusts the broker"
	HandshakeFailed     Cause = "TLS fails"

	WrongPassword  Cause = "wrong password"
	UnknownUser    Cause = "unknown user"
	WrongMechanism Cause = "wrong mechanism"
	LoginRefused   Cause = "login refused" // a token or a ticket, or a malformed exchange

	TooLarge     Cause = "batch too large"
	LacksKey     Cause = "record without key"
	LacksSchema  Cause = "record without registered schema"
	BadTimestamp Cause = "bad timestamp"
	BadBatch     Cause = "invalid batch"

	LeavesAndReturns Cause = "leaves its group"
	Removed          Cause = "loses its group"

	DeniedByACLs  Cause = "denied"
	NoSuchTopic   Cause = "topic missing"
	MayBeMisspelt Cause = "topic may be misspelt"
	MayNotReach   Cause = "may not reach the brokers"
	FencedByOther Cause = "fenced"
	AboveItsQuota Cause = "throttled"

	GivesUpRecords Cause = "gives up records"
	CommitsRefused Cause = "commits refused"
)

// SymptomKey identifies a symptom of a client.
type SymptomKey struct {
	Kind  ProblemKind `json:"kind"`
	Cause Cause       `json:"cause"`
	// Resource is the kind of Subject: a key of ResourceKinds, "listener", "instance" or "quota".
	Resource string `json:"resource,omitempty"`
	// Subject is a name, or Kafka's key of a quota. It is empty if the viewer may not describe it.
	Subject   string `json:"subject,omitempty"`
	Operation string `json:"operation,omitempty"` // that was denied, as in commands
}

// A Symptom is a failure that a broker has seen in the last minutes. finding.JudgeClients decides whether it is a
// problem.
type Symptom struct {
	SymptomKey
	Count int64    `json:"count"`
	First Age      `json:"firstMs"`
	Last  Age      `json:"lastMs"`
	Hosts []string `json:"hosts,omitempty"` // the last two
	// Detail is the broker's reason, or for a member that leaves its own one.
	Detail string `json:"detail,omitempty"`
	// Wanted is what would work: the listener's security.protocol, or mechanisms. If only the user or the
	// password is wrong, it is the mechanism that the client has used.
	Wanted string `json:"wanted,omitempty"`
	// Expired describes a certificate of the listener for which every client refuses it.
	Expired string `json:"expired,omitempty"`
	// Value is the size of the largest rejected batch.
	Value int64 `json:"value,omitempty"`
	// Records is the number of those that the client has given up, by its own report.
	Records int64 `json:"records,omitempty"`
	// Setting and Limit are the setting of a topic that rejects, and its value. For a quota, Setting is the client as in
	// `klamm quota set`.
	Setting string  `json:"setting,omitempty"`
	Limit   float64 `json:"limit,omitempty"`
	// Denies is the ACL that denies. It is nil if none allows, or if the viewer may not see ACLs.
	Denies *Rule `json:"denies,omitempty"`
	// Blocked is set if an ACL denies, and Looking if the denied request only looked for a leader or a coordinator.
	Blocked bool `json:"blocked,omitempty"`
	Looking bool `json:"looking,omitempty"`
}

// A Client is an application, as all brokers together have seen it.
type Client struct {
	ClientKey
	ClientActivity
	Problems []Problem `json:"problems"` // in the order of their kinds
	// Recent has the refusals that have not lasted long enough to be a problem, and were not followed by a success.
	Recent []Problem `json:"recentRefusals,omitempty"`
	// Suspected has the refusals of the schema registry for its user and one of its hosts. They may concern another
	// application, because the registry gets no client id.
	Suspected []Problem `json:"suspectedRefusals,omitempty"`
}

// A Problem is a reason why a client does not work.
type Problem struct {
	SymptomKey
	Count int64      `json:"count"`
	First Age        `json:"firstMs"`
	Last  Age        `json:"lastMs"`
	What  string     `json:"what"`
	Next  []NextStep `json:"next"` // alternatives
}

// When returns how often and when it has happened: "214 times in 12 min, last 3 s ago".
func (p Problem) When() string {
	last := p.Last.ago()
	if p.Count == 1 {
		return "once, " + last
	}
	return fmt.Sprintf("%d times in %s, last %s", p.Count, Duration(max((p.First-p.Last).Duration(), time.Second)), last)
}

// A NextStep is a sentence, a command, or a sentence that leads to a command.
type NextStep struct {
	Text    string `json:"text,omitempty"`
	Command string `json:"command,omitempty"`
}

// String returns the step as one line.
func (s NextStep) String() string { return strings.TrimSpace(s.Text + " " + s.Command) }

// Clients has the applications of a cluster.
type Clients struct {
	Clients []Client `json:"clients"` // those with a problem first
	// Known is how far back all brokers that have responded know their clients.
	Known Age `json:"knownMs"`
	// Silent has the brokers that have not responded, and Unaware those that do not report clients: Kafka's, and those
	// before 0.6.0.
	Silent  Brokers `json:"silentBrokers,omitempty"`
	Unaware Brokers `json:"brokersWithoutReports,omitempty"`
	Older   Brokers `json:"brokersWithoutRefusals,omitempty"` // those of 0.6.0, which report no lasting refusals
	OnlyOwn bool    `json:"onlyOwn,omitempty"`
}

// IsComplete reports whether every broker has reported all kinds of problems.
func (c Clients) IsComplete() bool { return len(c.Silent)+len(c.Unaware)+len(c.Older) == 0 }
