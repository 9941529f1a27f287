package streams

import (
	"strings"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/epochs"
	"klamm/internal/protocol/cluster"
)

// Errand is work that needs the metadata store, or the rights of a client. A group gives it to one heartbeat at a
// time, whose handler does it and sends a Report.
type Errand struct {
	// It has one of these lists, which must not be changed.
	Create  []InternalTopic
	LookFor []Doubted

	hash int64 // of its plan
}

// Doubted is a topic of a group that may be in the trash.
type Doubted struct {
	Name string
	// Present is the id that the name has in the metadata, and Former that of the group's topic. Either may be zero.
	Present, Former cluster.TopicID
}

// Report has the outcome of an Errand. Result: group.ErrorResult.
type Report struct {
	group.KindEvent
	Token   group.Token
	Group   string
	Errand  *Errand
	Failure string // why topics were not created; "" if all exist now
	// InTrash has the deleted topics whose names are free, or belong to auto-created topics.
	InTrash []string
	// IsUnsettled is set if the store cannot tell yet, or is ahead of the metadata.
	IsUnsettled bool
}

// GroupID implements group.Request.
func (e Report) GroupID() string { return e.Group }

// WithToken implements group.Request.
func (e Report) WithToken(t group.Token) group.Request { e.Token = t; return e }

// ReplyToken implements group.KindRequest.
func (e Report) ReplyToken() group.Token { return e.Token }

// Refusal implements group.KindRequest.
func (e Report) Refusal(code cluster.ErrorCode) any { return group.ErrorResult{Err: code} }

// errands is the state of a group's errands.
type errands struct {
	errandAt   group.Time // of the next one
	errandHash int64      // of the plan that they are for
	refusal    string     // the Failure of the last one
}

const (
	// createdMax limits the topics of one errand, and so the time for which it delays its heartbeat.
	createdMax = 200
	// refusalMax limits the length of a Failure, which can quote the client's settings.
	refusalMax = 2000
)

// nextErrand returns an errand if one is due. After a refusal, or without a report, that is two heartbeats later.
func (g *Group) nextErrand() *Errand {
	p := g.plan
	if p.hash != g.errandHash || p.missing == nil && p.doubted == nil {
		g.errands = errands{errandHash: p.hash}
	}
	if p.missing == nil && p.doubted == nil || g.Now() < g.errandAt {
		return nil
	}
	g.errandAt = g.Now() + 2*group.Time(g.settings().HeartbeatIntervalMs)
	return &Errand{Create: p.missing[:min(len(p.missing), createdMax)], LookFor: p.doubted, hash: p.hash}
}

// errandSoon leaves the metadata a moment before the next errand.
func (g *Group) errandSoon() { g.errandAt = min(g.errandAt, g.Now()+epochs.WaitingIntervalMs) }

func (k *kind) takeReport(e *Report) group.ErrorResult {
	g := k.find(e.Group)
	if g == nil || len(g.Members) == 0 {
		return group.ErrorResult{Err: cluster.GroupIDNotFound}
	}
	if e.Errand.LookFor != nil {
		g.takeLook(e)
		return group.ErrorResult{}
	}
	g.refusal = strings.Clone(strings.ToValidUTF8(e.Failure[:min(len(e.Failure), refusalMax)], ""))
	if e.Failure == "" {
		g.errandSoon()
	}
	return group.ErrorResult{}
}

// With returns the status with the Failure of a Report, if that explains it.
func (s Status) With(failure string) Status {
	if s.Code == MissingInternalTopics && failure != "" {
		missing, _, _ := strings.Cut(s.Detail, "; ")
		s.Detail = missing + "; " + failure
	}
	return s
}
