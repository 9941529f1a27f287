package undo

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// The default retention also changes without a request for that: a broker starts with another file, or one is forgotten
// whose defaults have kept records on all. Both take effect when the broker's node in the metadata store is
// replaced, and that node is all that remembers the former values. So the entry comes before that write. After a crash
// in between, the next attempt finds the same difference.

// BeforeStart makes the entry for a broker whose file keeps less than at its last start. It must return before the
// broker replaces its node, and before its first retention check. The result is for the audit log, and nil without an
// entry. Of the Options it needs Log, Broker, Store, Config, Logs, Versions and Retention.
func BeforeStart(ctx context.Context, o Options) (*klammapi.Change, error) {
	last, err := coord.ReadKlammBroker(ctx, o.Store, o.Broker)
	if err != nil || last.Forgotten {
		return nil, err
	}
	s, by := &Service{o: o, journal: journal{store: o.Store}}, fmt.Sprint("broker ", o.Broker)
	return s.saveUnasked(WithRequest(ctx, &Request{By: by}), "start "+by, o.Config.ShortenedSince(last.Shared))
}

// Forget is coord.ForgetKlammBroker with an entry, if the defaults of the broker keep more than those of others.
func (s *Service) Forget(ctx context.Context, id cluster.BrokerID) error {
	change, err := s.saveUnasked(ctx, fmt.Sprint("forget broker ", id), s.o.Config.ShortenedWithout(id))
	if err != nil {
		return err
	}
	if change != nil {
		s.o.Audit(*change)
	}
	return coord.Retry(ctx, func() error { return coord.ForgetKlammBroker(ctx, s.o.Store, id) })
}

// saveUnasked makes an entry of the defaults for all brokers. No stored setting has the new values, so its undo only
// stores the former ones if the files still keep less by then; see restored.
func (s *Service) saveUnasked(ctx context.Context, cause string, less config.Shortening) (*klammapi.Change, error) {
	if len(less.Changes) == 0 || !s.Keeps() {
		return nil, nil
	}
	var words []string
	for _, c := range less.Changes {
		words = append(words, fmt.Sprintf("%s from %s to %s", c.Key, c.Was, c.Now))
	}
	e := s.newEntry(ctx, coord.UndoSettings, cause+", which changes "+strings.Join(words, ", "), s.o.Retention())
	e.Unasked, e.Former, e.Before, e.After = true, &less.Former, map[string]*string{}, map[string]*string{}
	for _, c := range less.Changes {
		if c.Key == config.HistoryKey {
			e.FormerHistoryMs, _ = strconv.ParseInt(c.Was, 10, 64) // config has written it
		} else {
			e.Before[c.Key], e.After[c.Key] = &c.Was, &c.Now
		}
	}
	c := &change{subject: defaultsSubject(coord.DefaultEntity), entry: e}
	if s.save(ctx, c); c.err != nil {
		return nil, fmt.Errorf("write the undo entry for a shorter default retention: %w", c.err)
	}
	s.o.Log.Warn("the default retention became shorter. If that is a mistake, undo it in time",
		"change", e.What, "undo", Command(c.entry.ID), "until", time.UnixMilli(e.UntilMs).UTC())
	r := RequestOf(ctx)
	return &klammapi.Change{At: time.Now(), By: r.By, From: r.From, Client: r.Client, What: e.What,
		Undo: Command(c.entry.ID), UndoID: c.entry.ID}, nil
}

// FormerHistory returns the longest bucket.history.ms that an entry keeps in force, or Forever if that is unknown.
func (s *Service) FormerHistory() (longest time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	found, err := s.journal.load(ctx, defaultsSubject(coord.DefaultEntity))
	if err != nil || found[0].damage != nil {
		return config.Forever
	}
	for _, e := range found[0].Entries {
		if !e.HasEnded() {
			longest = max(longest, time.Duration(min(e.FormerHistoryMs, config.Forever.Milliseconds()))*time.Millisecond)
		}
	}
	return longest
}

// Unasked returns the latest change that nobody has asked for, if data depends on its undo. Only the controller's
// broker reports it, as of the last upkeep. The Service may be nil.
func (s *Service) Unasked(c Caller) *klammapi.UndoEntry {
	if s == nil || !s.o.IsController() {
		return nil
	}
	for _, of := range s.journal.known().defaults {
		for _, e := range slices.Backward(of.entries()) {
			if e.Unasked && e.State == coord.UndoApplied && e.FormerHistoryMs == 0 {
				break // a rolling restart has made the earlier ones for the same change
			}
			if e.Unasked && e.State == coord.UndoOpen && s.sees(c, e) && s.isAtStake(e) {
				return new(s.describe(c, e))
			}
		}
	}
	return nil
}

// isAtStake reports whether an entry has hidden records, or holds up a compaction or the expiry of restore points.
func (s *Service) isAtStake(e entry) bool {
	b := s.o.Config.Broker()
	return e.Parts > 0 || e.Former != nil && b.RetentionOf(nil).CompactsMore(*e.Former) ||
		e.FormerHistoryMs > b.Bucket.History.Milliseconds()
}
