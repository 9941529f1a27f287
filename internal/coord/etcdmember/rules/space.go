package rules

import (
	"errors"
	"fmt"
	"slices"
)

// A member gives way below SpaceMin free bytes, and takes changes again from SpaceEnough on.
const (
	SpaceMin    = 2 << 20
	SpaceEnough = 3 << 20
)

// Space describes the disk of a member.
type Space struct {
	Free    int64
	AtQuota bool // its database has almost the largest size
	IsFull  bool // it has the alarm NOSPACE, or has stepped aside and has had too little space since
	IsAside bool
}

// Remedy is what a member does about its Space.
type Remedy string

// The remedies.
const (
	Continue      Remedy = "nothing"
	GiveWay       Remedy = "step aside if it may, or else raise the alarm"
	ClearAlarm    Remedy = "clear the alarm"
	AskForRestart Remedy = "ask for a restart of the broker"
)

// Remedy returns what the member does now.
func (s Space) Remedy() Remedy {
	switch {
	case s.Free < SpaceMin && !s.IsFull && !s.IsAside:
		return GiveWay
	case s.Free < SpaceEnough || !s.IsFull:
		return Continue
	case s.IsAside:
		return AskForRestart
	case s.AtQuota:
		return Continue
	}
	return ClearAlarm
}

// Report is the answer of another member about its disk.
type Report struct {
	Wants    bool  `json:"wants"` // to be defragmented
	Busy     bool  `json:"busy"`  // with that
	HasSpace bool  `json:"hasSpace"`
	Err      error `json:"-"` // if it does not answer
}

// MayStepAside returns an error unless the others can continue without a member: all answer and have space, and their
// voters are a majority. reports are in the order of l.Others(self).
func (l List) MayStepAside(self uint64, reports []Report) error {
	if own, _ := l.ByID(self); own.Learner || !l.HasQuorumWithout(self) {
		return errors.New("the other etcd members do not form a quorum")
	}
	for i, m := range l.Others(self) {
		switch r := reports[i]; {
		case r.Err != nil:
			return fmt.Errorf("etcd member %s does not answer: %w", m, r.Err)
		case !r.HasSpace:
			return fmt.Errorf("etcd member %s has too little space, too", m)
		}
	}
	return nil
}

// MayTakeTurn returns an error if the broker that has stepped aside last still has a member, and is another one.
func (l List) MayTakeTurn(self uint64, last string) error {
	if m, ok := l.Others(self).ByName(last); ok {
		return fmt.Errorf("etcd member %s has already stopped for lack of space", m)
	}
	return nil
}

// Defragments returns the member whose database is next. A member does nothing else meanwhile, so all others must
// answer and be idle, and the leader is last. reports are in the order of l.Others(leader).
func (l List) Defragments(leader uint64, leaderWants bool, reports []Report) (Member, bool) {
	if slices.ContainsFunc(reports, func(r Report) bool { return r.Err != nil || r.Busy }) {
		return Member{}, false
	}
	if i := slices.IndexFunc(reports, func(r Report) bool { return r.Wants }); i >= 0 {
		return l.Others(leader)[i], true
	}
	return l.find(func(m Member) bool { return m.ID == leader && leaderWants })
}
