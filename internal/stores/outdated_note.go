package stores

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/config"
	"klamm/internal/coord/etcdmember"
	"klamm/internal/coord/migrate/move"
	"klamm/internal/coord/migrate/mover"
)

// The members can change, and change back while a broker is away. Its etcd.cluster is then right without an edit, and
// its note names only former members. So a broker that reaches none of them also asks the members in its file. Their
// addresses may belong to another etcd by now, even to a restored backup of this cluster. So they only count if they
// have the fingerprint that the broker has noted.

// askFileEvery is the time for which a broker only waits for the noted members, and its pause between two questions.
const askFileEvery = 2 * time.Second

var errOutdatedNote = errors.New("the noted etcd members have left")

// isOutdated reports whether the members in the broker's file prove that no other noted one is left in their etcd.
func (o Owner) isOutdated(ctx context.Context, noted config.Etcd, fingerprint string) bool {
	if fingerprint == "" || len(o.inFile) == 0 || slices.Equal(noted.Cluster, o.inFile) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, membersTimeout)
	defer cancel()
	inFile := noted
	inFile.Cluster = o.inFile
	m, err := OpenMembership(ctx, inFile, slog.New(slog.DiscardHandler))
	if err != nil {
		return false
	}
	defer func() { _ = m.Close() }() // nothing was changed
	if found, err := m.Fingerprint(ctx); err != nil || found != fingerprint {
		return false
	}
	listed, err := m.Entries(ctx)
	isNoted := func(entry etcdmember.MemberInfo) bool {
		return slices.ContainsFunc(noted.Cluster, func(m config.EtcdMember) bool {
			return m.ID != o.Config.ID && m.Addr == entry.Addr && isEntryOf(entry, m)
		})
	}
	if err != nil || slices.ContainsFunc(listed, isNoted) {
		return false
	}
	o.Log.Info("the etcd members that this broker has last seen have left, so it uses those of its etcd.cluster",
		"last_seen", settingOf(noted.Cluster))
	return true
}

// startAgent connects to the store in the note. It begins again with the configuration if that note is outdated.
func (s *Host) startAgent(ctx context.Context, note move.Note) (*mover.Agent, error) {
	o := mover.Options{Host: s, Configured: placeOf(s.from.Config), Note: note, Log: s.from.Log}
	note = note.Under(o.Configured)
	noted, err := configAt(s.from.Config, note.Here)
	if err != nil || note.Fingerprint == "" {
		return mover.Start(ctx, o)
	}
	first, cancel := context.WithCancelCause(ctx)
	var asking sync.WaitGroup
	asking.Go(func() {
		owner := s.from.Owner
		owner.inFile = s.from.Config.Etcd.Cluster
		for wait.Sleep(first, askFileEvery) {
			if owner.isOutdated(first, noted.Etcd, note.Fingerprint) {
				cancel(errOutdatedNote)
			}
		}
	})
	agent, err := mover.Start(first, o)
	cancel(nil)
	asking.Wait()
	if err == nil || context.Cause(first) != errOutdatedNote {
		return agent, err
	}
	o.Note.Outdated = nil // as after an edit
	return mover.Start(ctx, o)
}
