package clients

import (
	"slices"
	"strings"
	"time"

	"klamm/internal/base/quota"
	"klamm/internal/klammapi"
	"klamm/internal/security/acl"
)

const (
	// symptomLasts is the time after its last occurrence at which a symptom ends.
	symptomLasts = 5 * time.Minute

	symptomsMax     = 8
	symptomBytesMax = 2000 // of all symptoms and streaks of a row
	symptomBytes    = 320  // of one, without its texts
	detailMax       = 300
	recordsMax      = 1 << 50 // clients can invent them, and the sum over all brokers must not overflow

	// Healthy clients leave their group or are fenced now and then, and one event can hit all instances at once. So these
	// symptoms only count after some episodes. Occurrences within episodeGap are one episode.
	episodesMin = 3
	episodesFor = 10 * time.Minute
	episodeGap  = 5 * time.Second

	// A deployment can fence each static member of a group once. So a symptom only counts one group.instance.id, and turns
	// to another when that one has not been fenced for instanceFor.
	instanceFor = 2 * time.Minute
)

// An occurrence is one failure of a client.
type occurrence struct {
	klammapi.SymptomKey
	host, detail, wanted string
	// looking is set for a request that only looks for a leader or a coordinator, and byID for one that has not named its
	// topic, so that its sender may not know the name.
	looking, byID bool

	// The other fields tell whether the cause still exists.
	operation acl.Operation    // that was denied
	resource  acl.ResourceType // likewise
	size      int64            // of a rejected batch, or the number of records given up
	limits    topicLimits      // by which it was rejected
	quota     quota.Kind       // that has throttled
	rate      float64          // its limit
	clientID  string           // as the client has sent it, because quotas go by that

	certificates uint64 // the fingerprint of those of the listener
}

// A symptom is a series of occurrences with the same key. It has the details of the last one.
type symptom struct {
	occurrence
	otherHost   string // the last one before host
	count       int64
	first, last moment
	episodes    [episodesMin]moment // the starts of the last ones, the oldest first
}

func (s *symptom) needsEpisodes() bool {
	return s.Kind == klammapi.LeavesGroup || s.Kind == klammapi.Fenced
}

// isOver reports whether a further occurrence would begin a new series.
func (s *symptom) isOver(now moment) bool {
	if s.needsEpisodes() {
		return now.since(s.last) > episodesFor
	}
	return now.since(s.last) > symptomLasts
}

// isReported reports whether a symptom is recent, and frequent enough.
func (s *symptom) isReported(now moment) bool {
	oldest, newest := s.episodes[0], s.episodes[episodesMin-1]
	return now.since(s.last) <= symptomLasts && (!s.needsEpisodes() || oldest != 0 && newest.since(oldest) <= episodesFor)
}

func (s *symptom) bytes() int {
	return symptomBytes + len(s.Subject) + len(s.detail) + len(s.wanted) + len(s.clientID)
}

type symptoms []*symptom

// addSymptom counts an occurrence.
func (s *seen) addSymptom(o occurrence, now moment) { s.trimSymptoms(s.symptoms.add(o, now)) }

// trimSymptoms removes the symptoms that have occurred least often, until the others fit beside the streaks. So a
// client that is denied ever new names keeps the problem that it has all the time.
func (s *seen) trimSymptoms(except *symptom) {
	for s.symptoms.isLargerThan(symptomBytesMax - s.streaks.bytes()) {
		s.symptoms.removeRarest(except)
	}
}

// add counts an occurrence, and returns its symptom.
func (list *symptoms) add(o occurrence, now moment) *symptom {
	o.Subject, o.detail = clip(o.Subject, nameMax), clip(o.detail, detailMax)
	*list = slices.DeleteFunc(*list, func(s *symptom) bool { return s.isOver(now) })
	at := slices.IndexFunc(*list, func(s *symptom) bool { return s.SymptomKey == o.SymptomKey })
	if at < 0 {
		at, *list = len(*list), append(*list, &symptom{first: now})
	}
	s := (*list)[at]
	if s.Kind == klammapi.Fenced && s.detail != o.detail {
		if now.since(s.last) < instanceFor {
			return s
		}
		*s = symptom{first: now}
	}
	if s.host != o.host {
		s.otherHost = s.host
	}
	if o.Kind == klammapi.GivesUp {
		o.size = min(o.size+s.size, recordsMax)
	} else if s.limits == o.limits {
		o.size = max(o.size, s.size)
	}
	o.looking, o.byID = o.looking && (s.looking || s.count == 0), o.byID && (s.byID || s.count == 0)
	s.occurrence, s.count, s.last = o, s.count+1, max(s.last, now)
	if newest := s.episodes[episodesMin-1]; newest == 0 || now.since(newest) >= episodeGap {
		copy(s.episodes[:], s.episodes[1:])
		s.episodes[episodesMin-1] = now
	}
	return s
}

func (list symptoms) isLargerThan(most int) bool {
	bytes := 0
	for _, s := range list {
		bytes += s.bytes()
	}
	return len(list) > symptomsMax || len(list) > 1 && bytes > most
}

func (list *symptoms) removeRarest(except *symptom) {
	var rarest *symptom
	for _, s := range *list {
		if s != except && (rarest == nil || s.count < rarest.count) {
			rarest = s
		}
	}
	*list = slices.DeleteFunc(*list, func(s *symptom) bool { return s == rarest })
}

// clip returns valid text of at most some bytes, and an ellipsis. It keeps no memory of a longer one.
func clip(text string, most int) string {
	if len(text) > most {
		return strings.ToValidUTF8(strings.Clone(text[:most]), "") + "…"
	}
	return strings.ToValidUTF8(text, "?")
}
