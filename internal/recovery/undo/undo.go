// Package undo keeps what a request destroys, so that it can be undone for the trash's time: records that a change of
// settings or DeleteRecords removes, committed offsets, ACLs and schemas. docs/internals/undo.md has the
// rules.
package undo

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"strings"
	"sync"
	"time"

	"klamm/internal/base/loglevel"
	"klamm/internal/broker/lag"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/registry"
	"klamm/internal/broker/replica"
	"klamm/internal/broker/settings"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/authorizer"
	"klamm/internal/storage/commitlog"
)

// storeTimeout limits the wait for the store where records or a client wait for the result.
const storeTimeout = 3 * time.Second

// Replicas is the part of replica.Manager that a Service uses.
type Replicas interface {
	Leads(cluster.TopicPartition) bool
	InSync(cluster.TopicPartition) []cluster.BrokerID
	StartMoved(cluster.TopicPartition)
	Sync(context.Context, ...cluster.TopicPartition) error
	CheckDeleteRecords(replica.DeleteRecordsPartition) (*commitlog.Log, int64, cluster.ErrorCode)
}

// Options configure a Service. All fields except ACLs are required.
type Options struct {
	Log      *slog.Logger
	Broker   cluster.BrokerID
	Store    coord.Store
	Config   *config.Dynamic
	Settings *settings.Follower
	Topics   *metadata.Cache
	Logs     *commitlog.Manager
	Replicas Replicas
	Groups   lag.Reader
	ACLs     *authorizer.Authorizer
	// Versions must not block. Entries are only made if all brokers run klamm.
	Versions func() coord.Versions
	// Retention returns the time of the trash. Locked is log.trash.locked.
	Retention func() time.Duration
	Locked    bool
	// EndSince returns the lowest end at which a partition has continued since a time of day, if it has lost its end.
	EndSince     func(id cluster.TopicID, partition int32, ms int64) (end int64, lost bool)
	IsController func() bool
	Audit        func(klammapi.Change)
	// RestoreSchemas undoes deletions in the schema registry.
	RestoreSchemas func(ctx context.Context, subject string, deletions []byte, dryRun bool) (registry.Restored, error)
}

// Service makes, applies and ends undo entries. It is safe for concurrent use.
type Service struct {
	o          Options
	journal    journal
	committers *committers
	startedMs  int64
	// starts is held for reading from the note of a log's start until that has risen, and for writing while an undo
	// lowers starts. Otherwise an entry could note a start that has fallen since.
	starts sync.RWMutex

	mu        sync.Mutex                       // guards the fields below
	reloaded  view                             // the entries for which the settings were last read again
	removals  map[commitlog.EarlyRemoval]int64 // the time of each that the entries do not know yet
	protected map[cluster.TopicID]bool         // the protected topics, as last read from the store
	writeErr  error                            // of the last attempt to hide records or to give them up
	writtenAt time.Time
}

// New returns a Service, which becomes the Keeper of the logs.
func New(o Options) *Service {
	s := &Service{o: o, journal: journal{store: o.Store}, committers: newCommitters(), startedMs: time.Now().UnixMilli(),
		removals: map[commitlog.EarlyRemoval]int64{}, protected: map[cluster.TopicID]bool{}}
	o.Logs.Retainer().SetKeeper(s)
	return s
}

// now returns the time for entries, which other brokers compare with their clocks.
func (s *Service) now() time.Time { return s.o.Logs.Clock().Now() }

// earliest returns the time by which entries expire. A clock that is ahead must not call a change final while its
// records are still there.
func (s *Service) earliest() time.Time { return time.UnixMilli(s.o.Logs.AgeMillis()) }

func (s *Service) isOn() bool { return s.o.Versions().OnlyKlamm() }

// whyOff returns the reason why no entries are made, or "".
func (s *Service) whyOff() string {
	if s.isOn() {
		return ""
	}
	return cmp.Or(s.o.Versions().Require(coord.MinVersion, "An undo").Message, "An undo needs klamm on all brokers.")
}

// Keeps reports whether changes of offsets and ACLs get entries. The Service may be nil.
func (s *Service) Keeps() bool { return s != nil && s.isOn() && s.o.Retention() > 0 }

// Request is the client behind a change. It collects the entries that the change gets, for the audit log.
type Request struct {
	By, From, Client string
	Conn             uint64

	mu       sync.Mutex
	outcomes map[Target]Outcome
}

// Target is the topic or the group that a request changes. It is zero for ACLs and the settings of brokers.
type Target struct{ Topic, Group string }

// Outcome is what a request has done to a Target.
type Outcome struct {
	ID string // of the entry, if it has one
	// Routine is set for a repeated change. Silent is set if nothing has changed, or only what Kafka Streams cleans up.
	Routine, Silent bool
}

// Outcome returns what the request has done to a target.
func (r *Request) Outcome(t Target) Outcome {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.outcomes[t]
}

func (r *Request) note(t Target, o Outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.outcomes == nil {
		r.outcomes = map[Target]Outcome{}
	}
	r.outcomes[t] = o
}

type requestKey struct{}

// WithRequest returns a context whose changes belong to a request.
func WithRequest(ctx context.Context, r *Request) context.Context {
	return context.WithValue(ctx, requestKey{}, r)
}

// RequestOf returns the request of a context, or an empty one.
func RequestOf(ctx context.Context) *Request {
	r, _ := ctx.Value(requestKey{}).(*Request)
	return cmp.Or(r, &Request{})
}

// Command returns the command that applies an entry.
func Command(id string) string { return klammapi.UndoApplyCommand(id) }

// textMax limits the bytes of each text in an entry.
const textMax = 300

// newID returns an id that begins with a letter, so that no tool takes it for a number.
func newID() string { return "u" + strings.ToLower(rand.Text()[:9]) }

// newEntry returns an entry for the request of a context.
func (s *Service) newEntry(ctx context.Context, kind coord.UndoKind, what string, kept time.Duration) coord.UndoEntry {
	r, now := RequestOf(ctx), s.now().UnixMilli()
	return coord.UndoEntry{
		ID: newID(), Kind: kind, State: coord.UndoOpen,
		AtMs: now, LastMs: now, UntilMs: now + kept.Milliseconds(),
		By: loglevel.Clip(r.By, textMax), Client: loglevel.Clip(r.Client, textMax), What: loglevel.Clip(what, 2*textMax),
	}
}

// change is a new entry with its items.
type change struct {
	subject *subject // only its name and header count
	target  Target
	entry   coord.UndoEntry
	items   []coord.UndoItem

	check coord.Op // set by save: it holds while nobody else writes the subject
	err   error
}

// save writes changes of different subjects. A change that joins an earlier entry gets the id of that.
func (s *Service) save(ctx context.Context, changes ...*change) {
	subjects, parts := make([]*subject, len(changes)), make([][][]coord.UndoItem, len(changes))
	for i, c := range changes {
		subjects[i], parts[i] = c.subject, split(c.items)
	}
	ids := make([]string, len(changes))
	results := s.journal.update(ctx, subjects, func(i int, d *draft) error {
		e := d.admit(changes[i].entry)
		ids[i] = e.ID
		d.attach(e, parts[i][0])
		return nil
	})
	for i, c := range changes {
		if c.check, c.err = results[i].check, results[i].err; c.err == nil {
			c.err = s.journal.attach(ctx, c.subject, ids[i], parts[i][1:])
		}
		if c.err == nil {
			RequestOf(ctx).note(c.target, Outcome{ID: ids[i], Routine: ids[i] != c.entry.ID && c.entry.Kind == coord.UndoRecords})
			c.entry.ID = ids[i]
		}
	}
}
