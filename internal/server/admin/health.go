package admin

import (
	"fmt"
	"slices"

	"klamm/internal/broker/lifecycle"
	"klamm/internal/klammapi"
	"klamm/internal/storage/commitlog"
)

// Health is the state of a broker for /readyz.
type Health struct {
	Problem string // why clients can't work; "" if they can
	Next    string // the next step of the person who reads the problem
	Notes   []Note // additional lines for a broker that is ready
}

// Note is a line of /readyz.
type Note struct {
	Text string
	// WithoutNames replaces a text that names topics, for clients that may not DESCRIBE the cluster.
	WithoutNames string
}

// Health returns the answer to readiness probes.
func (s *Server) Health() Health {
	if v := s.Volumes.Hung(); v != nil {
		return Health{Problem: "the disk of " + v.Name() + " hangs: no write completes",
			Next: "check the device, its free space and the kernel's log; the broker returns by itself"}
	}
	h, certificates := Health{}, s.Security().Certificates
	if h.Problem, h.Next = s.Presence.Problem(); h.Problem != "" {
		return h.Blaming(certificates)
	}
	if c := s.closedToClients(certificates); c != nil {
		return Health{Problem: "no client can connect: " + c.String(), Next: renew}
	}
	h.Notes = slices.Concat(s.volumeNotes(), certificateNotes(certificates))
	for _, limit := range s.Limits() {
		if limit.Reached {
			h.Notes = append(h.Notes, Note{Text: fmt.Sprintf("limit reached: %s (%s)", limit.Effect, limit.Name)})
		}
	}
	if n := s.Leftovers.Kept(); n > 0 {
		h.Notes = append(h.Notes, Note{Text: fmt.Sprintf(
			"this broker has %s that the cluster metadata does not assign to it: see its log and %s",
			klammapi.Plural(int(n), "log"), lifecycle.RestoreHelp)})
	}
	if broken := s.Logs.Broken(); len(broken) > 0 {
		text := klammapi.PluralWith(len(broken), "partition", "is", "are") + " offline on this broker because of file errors"
		h.Notes = append(h.Notes, Note{Text: fmt.Sprintf("%s, for example %s: see its log", text, broken[0]), WithoutNames: text + ": see its log"})
	}
	h.Notes = append(h.Notes, lossNotes(s.Logs.SetAside())...)
	h.Notes = append(h.Notes, heldNotes(s.Held())...)
	if rules := s.Rules; rules != nil && rules.UnknownPatterns() > 0 {
		h.Notes = append(h.Notes, Note{Text: "some ACLs cannot be read, so only super users may use their resources: see the broker's log"})
	}
	if store := s.Coordination.Status(); store.SteppedAside {
		h.Notes = append(h.Notes, Note{Text: "the etcd member of this broker has stopped, because the disk of " +
			"etcd.data.dir was almost full. etcd tolerates one failure less until you free some space and restart the broker"})
	} else if store.Full && store.Place != klammapi.StoreHere {
		h.Notes = append(h.Notes, Note{Text: "etcd is full (alarm NOSPACE): clients can produce and consume, but the cluster metadata cannot change; see klamm doctor"})
	} else if store.Full {
		h.Notes = append(h.Notes, Note{Text: "the disk of etcd.data.dir is almost full: clients can produce and consume, but the cluster metadata cannot change until you free some space"})
	}
	for _, p := range s.Controller.Problems() {
		h.Notes = append(h.Notes, Note{Text: "problem: " + p.String(), WithoutNames: "problem: the controller cannot complete an operation; see its log"})
	}
	return h
}

// lossNotes names the last partition that has led without some of its segments.
func lossNotes(aside []*commitlog.SetAside) []Note {
	for _, a := range slices.Backward(aside) {
		if a.Lost() {
			const text, next = "records are lost because segment files were missing", ": see klamm doctor"
			return []Note{{Text: fmt.Sprintf("%s, most recently in %s%s", text, a.TopicPartition(), next), WithoutNames: text + next}}
		}
	}
	return nil
}

// heldNotes names the topics that keep all their records because their settings are in doubt, see settings.Held.
func heldNotes(unknown, earlier []string) (out []Note) {
	if len(unknown) > 0 {
		text := klammapi.Plural(len(unknown), "topic") +
			" with retention and compaction paused, because the settings cannot be read"
		out = append(out, Note{Text: fmt.Sprintf("%s, for example %s: see the broker's log", text, unknown[0]), WithoutNames: text + ": see the broker's log"})
	}
	if len(earlier) > 0 {
		text := klammapi.Plural(len(earlier), "topic") +
			" with retention and compaction paused, because the retention has reverted to an older version"
		next := ": set it again with klamm topic alter "
		out = append(out, Note{Text: text + ", for example " + earlier[0] + next + earlier[0] + " retention.ms=...", WithoutNames: text + next + "TOPIC retention.ms=..."})
	}
	return out
}
