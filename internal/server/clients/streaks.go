package clients

import (
	"slices"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
)

// This file follows the refusals that a retry may cure. What matters about them is how long they go on.

const (
	streaksMax     = 4
	streakBytesMax = 1200 // of all streaks of a row
	streakBytes    = 256  // of one, without its texts
	// streakKept is the longest pause in a streak. Kubernetes lets an application that crashes in a loop wait for up to
	// five minutes.
	streakKept = 6 * time.Minute
)

// An attempt is what a client has tried. Only the success of an equal one shows that its refusal has ended, because one
// partition of a topic can fail beside others that work.
type attempt struct {
	resource, subject string // as in klammapi.SymptomKey
	request           string
	partition         int32
}

// A refusal is a failed attempt.
type refusal struct {
	attempt
	cause              klammapi.Cause
	code, detail, host string
	inSync, minInSync  int32
	byID               bool          // as in occurrence
	needs              acl.Operation // as in registry.Target, if the ACLs have denied it

	// A refusal holds while no other broker can have served the client. Either none would, or this broker has the
	// partition led for as long as that is in the same epoch.
	isFinal bool
	led     cluster.TopicPartition
	epoch   cluster.LeaderEpoch
	// misled identifies the connection if the client was only sent to another broker. That happens once to each instance
	// of an application, whenever it next uses a partition that has moved.
	misled uint64
}

// A streak is a series of refusals for one resource. It follows one attempt for as long as the client repeats that, and
// has the details of its last refusal.
type streak struct {
	refusal
	count       int64
	first, last moment
	succeeded   moment // the last time at which another attempt at the resource has worked
}

// isSilent reports whether the client has stopped repeating the attempt.
func (s *streak) isSilent(now moment) bool { return now.since(s.last) > klammapi.RetryGap }

// isOver reports whether the client has gone on without the attempt, or has gone.
func (s *streak) isOver(now moment) bool {
	return s.isSilent(s.succeeded) || now.since(s.last) > symptomLasts
}

func (s *streak) bytes() int { return streakBytes + len(s.subject) + len(s.detail) + len(s.request) }

// holds reports whether the client of a refusal cannot have succeeded at another broker since.
func (g *Registry) holds(r *refusal) bool {
	if r.led.Topic == "" {
		return r.isFinal
	}
	p, exists := g.o.Topics.Image().Partition(r.led)
	return exists && p.LeaderEpoch == r.epoch
}

// leading returns a refusal that holds for a partition's present epoch, if no other broker leads that.
func (g *Registry) leading(r refusal, tp cluster.TopicPartition) refusal {
	p, exists := g.o.Topics.Image().Partition(tp)
	if exists && (p.Leader == g.o.Broker || p.Leader == cluster.NoBroker) {
		r.led, r.epoch = tp, p.LeaderEpoch
	}
	return r
}

type streaks []*streak

func (list streaks) find(resource, subject string) *streak {
	for _, s := range list {
		if s.subject == subject && s.resource == resource {
			return s
		}
	}
	return nil
}

// addRefusal counts a refusal.
func (s *seen) addRefusal(r refusal, now moment, holds func(*refusal) bool) {
	s.streaks.add(r, now, holds)
	s.trimSymptoms(nil)
}

func (list *streaks) add(r refusal, now moment, holds func(*refusal) bool) {
	r.subject, r.detail = clip(r.subject, nameMax), clip(r.detail, detailMax)
	s := list.find(r.resource, r.subject)
	switch {
	case s == nil:
		s = &streak{refusal: r, first: now}
		if !list.makeRoom(s.bytes(), now, holds) {
			return
		}
		*list = append(*list, s)
	case s.isSilent(now):
		// A producer that restarts chooses another partition for its first record.
		isSame := s.attempt == r.attempt || s.succeeded == 0
		if !isSame || !holds(&s.refusal) || now.since(s.last) > streakKept {
			*s = streak{first: now}
		}
	case s.attempt != r.attempt, s.misled != 0 && r.misled != 0 && s.misled != r.misled:
		s.count++
		return
	case r.cause == klammapi.OtherRefusal && s.cause != r.cause && s.misled == 0:
		r = s.refusal // the batches behind a refused one are out of order
	}
	s.refusal, s.count, s.last = r, s.count+1, max(s.last, now)
	if len(*list) > 1 && list.bytes() > streakBytesMax {
		s.detail = ""
	}
}

func (list streaks) bytes() (sum int) {
	for _, s := range list {
		sum += s.bytes()
	}
	return sum
}

// makeRoom removes silent streaks until a new one fits, and reports whether it does. The oldest that holds stays
// longest, so that a client that fails at more topics than fit has one that lasts.
func (list *streaks) makeRoom(bytes int, now moment, holds func(*refusal) bool) bool {
	isFull := func() bool { return len(*list) >= streaksMax || list.bytes()+bytes > streakBytesMax }
	if isFull() {
		*list = slices.DeleteFunc(*list, func(s *streak) bool {
			return s.isOver(now) || s.isSilent(now) && !holds(&s.refusal)
		})
	}
	for i := len(*list) - 1; i > 0 && isFull(); i-- {
		if (*list)[i].isSilent(now) {
			*list = slices.Delete(*list, i, i+1)
		}
	}
	return !isFull()
}

// succeed notes an attempt that has worked.
func (list *streaks) succeed(a attempt, now moment) {
	a.subject = clip(a.subject, nameMax)
	if s := list.find(a.resource, a.subject); s != nil {
		s.succeeded = max(s.succeeded, now)
	}
	*list = slices.DeleteFunc(*list, func(s *streak) bool { return s.attempt == a || now.since(s.last) > streakKept })
}

// reportStreaks returns the streaks of a row that are current, or that one at another broker may continue.
func (g *Registry) reportStreaks(r *row, v Viewer, now moment) (all []klammapi.Streak) {
	for _, s := range r.streaks {
		holds := g.holds(&s.refusal)
		if s.isOver(now) || !holds && s.isSilent(now) && s.last.since(s.first) < time.Second {
			continue
		}
		out := klammapi.Streak{Code: s.code, Holds: holds, Partition: s.partition, InSync: int(s.inSync),
			MinInSync: int(s.minInSync)}
		out.Symptom = klammapi.Symptom{Count: s.count, First: now.ageOf(s.first), Last: now.ageOf(s.last),
			Hosts: []string{s.host}, Detail: s.detail, SymptomKey: klammapi.SymptomKey{Kind: klammapi.Refused,
				Cause: s.cause, Resource: s.resource, Subject: s.subject, Operation: s.request}}
		if s.isOfRegistry() && !g.explainRegistry(r.key, s, &out) {
			continue
		}
		if out.Symptom = v.restrict(r.key, out.Symptom, s.byID); out.Subject == "" {
			out.Topic = ""
		}
		all = append(all, out)
	}
	return all
}
