package whole

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/klammapi/finding"
)

// resetTime is enough for the members of a group to give up their positions in a log that has lost its end.
const resetTime = 30 * time.Second

// latestPromise says which records a group with auto.offset.reset=latest must get: those that are sent to a partition
// after the group has committed there. An offset that may have left the log ends the promise until the next commit.
type latestPromise struct {
	mu       sync.Mutex
	since    map[int32]time.Time // by partition
	lapsedAt time.Time           // only the commit of a later record counts
}

// begin promises the records that are sent to a partition from now on, unless earlier ones are promised.
func (p *latestPromise) begin(partition int32, sentAt time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, has := p.since[partition]; has || !sentAt.After(p.lapsedAt) {
		return
	}
	if p.since == nil {
		p.since = map[int32]time.Time{}
	}
	p.since[partition] = time.Now()
}

// lapse ends the promise. Commits only renew it for the records that are sent after a further time.
func (p *latestPromise) lapse(further time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.since = nil
	if until := time.Now().Add(further); until.After(p.lapsedAt) {
		p.lapsedAt = until
	}
}

func (p *latestPromise) covers(e *entry) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	since, has := p.since[e.at.partition]
	return has && e.sentAt.After(since)
}

// noteLatestCommit is called when the group with latest has committed records.
func (t *topic) noteLatestCommit(records []*kgo.Record) {
	for _, r := range records {
		t.ledger.change(func(e *entry) { t.latest.begin(r.Partition, e.sentAt) }, r)
	}
}

// lapseLatest follows the recovery from a fault that may have taken the ends of logs.
func (w *world) lapseLatest() {
	for _, t := range w.allTopics() {
		t.latest.lapse(resetTime)
	}
}

// explainsByLatest reports whether a finding is true of a group with auto.offset.reset=latest. If records after its
// offset were deleted, it goes to the log end, and commits nothing until a further record comes.
func (w *world) explainsByLatest(f finding.Finding) (may bool) {
	for _, t := range w.allTopics() {
		if f.Code == "group-missed-records" && f.Subject == "group "+t.group(latestGroup) {
			t.ledger.each(func(e *entry) {
				// An undo cannot bring back hidden records that a power cut of all replicas has taken.
				isGone := e.fate == deleted || e.wasHidden && e.fate == doubtful
				may = may || isGone && !e.readBy[latestGroup]
			})
		}
	}
	return may
}
