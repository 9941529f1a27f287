package remains

import (
	"cmp"
	"context"
	"errors"
	"path"

	"klamm/internal/klammapi"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// listJournals finds the topic's entries in the journals of the log dirs. They can be searched until done is called.
func (s *search) listJournals() (done func()) {
	var unread []string
	s.journal, unread, done = commitlog.StoredEntries(s.Logs, s.Topic, s.id)
	s.addUnread(unread, "The journal of the log dir cannot be read. Repeat the search.")
	return done
}

// searchJournals reports the first entry of a partition that has deleted records.
func (s *search) searchJournals(ctx context.Context, partition int32, deleted *filter) error {
	for _, e := range s.journal[partition] {
		f := deleted
		if s.isRenamed(e.TopicID) {
			continue
		} else if e.TopicID != s.id {
			f = s.everything()
		}
		err := e.Scan(func(b record.Batch) error {
			if b.BaseOffset >= f.end() {
				return nil
			}
			return cmp.Or(ctx.Err(), f.visit(b))
		})
		if errors.Is(err, errFound) {
			where := e.File
			if s.ShowsLogDirs {
				where = path.Join(e.LogDir, where)
			}
			s.add(klammapi.InRemoval, where, "The broker removes this file of its journal about every 30 seconds.")
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}
