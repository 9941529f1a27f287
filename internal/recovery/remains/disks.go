package remains

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"klamm/internal/base/shell"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/logfile"
)

func (s *search) listDirs() {
	dirs, unread := commitlog.StoredDirs(s.Logs, s.Topic, s.id)
	s.dirs = map[int32][]commitlog.StoredDir{}
	for _, d := range dirs {
		if !s.isRenamed(d.ID) {
			s.dirs[d.Partition] = append(s.dirs[d.Partition], d)
		}
	}
	s.addUnread(unread, "The log dir is offline. Repair it, or wipe its disk, and restart the broker.")
}

// addUnread reports log dirs that could not be searched.
func (s *search) addUnread(dirs []string, next string) {
	for _, dir := range dirs {
		if !s.ShowsLogDirs {
			dir = "a log dir"
		}
		s.add(klammapi.InUnknown, dir, next)
	}
}

func (s *search) searchDirs(ctx context.Context, partition int32, deleted *filter) error {
	for _, d := range s.dirs[partition] {
		place, err := s.placeOf(ctx, d)
		if err != nil {
			return err
		}
		// A rewrite can replace a segment that is listed and not read yet. Only a later list has its former file.
		for _, ofDeleted := range []bool{false, true} {
			files, err := d.Files()
			if err != nil {
				return err
			}
			files = slices.DeleteFunc(files, func(f commitlog.StoredFile) bool { return f.Deleted != ofDeleted })
			if err := s.searchFiles(ctx, d, place, files, deleted); err != nil {
				return err
			}
		}
	}
	return nil
}

// searchFiles reports the first of a directory's files that has deleted records, and all that were set aside.
func (s *search) searchFiles(ctx context.Context, d commitlog.StoredDir, ofDir klammapi.Place,
	files []commitlog.StoredFile, deleted *filter) error {
	found := false
	for _, file := range files {
		place, where, f := ofDir, d.Name, deleted
		switch {
		case found && !file.Aside:
			continue
		case ofDir != klammapi.InLog:
		case file.Aside:
			place, where = klammapi.InSetAside, path.Dir(file.Path)
		case file.Deleted:
			place, where = klammapi.InRemoval, file.Path
		default:
			where = file.Path
		}
		if file.Aside || place == klammapi.InStray || d.ID != s.id {
			f = s.everything() // the log may have other records at these offsets
		}
		if s.ShowsLogDirs {
			where = path.Join(d.LogDir, where)
		}
		switch err := scanFile(ctx, file, f); {
		case err == nil:
		case isOvertaken(err) || place == klammapi.InLog && !errors.Is(err, errFound):
			return err
		default: // damaged bytes may have records, too
			found = found || !file.Aside
			s.add(place, where, s.nextStep(place, d))
		}
	}
	return nil
}

func scanFile(ctx context.Context, file commitlog.StoredFile, f *filter) error {
	if file.Base >= f.end() {
		return nil
	}
	err := file.Scan(func(b record.Batch) error {
		if b.BaseOffset >= f.end() {
			return errBeyond
		}
		return cmp.Or(ctx.Err(), f.visit(b))
	})
	if errors.Is(err, errBeyond) || file.Deleted && isOvertaken(err) {
		return nil
	}
	return err
}

func (s *search) placeOf(ctx context.Context, d commitlog.StoredDir) (klammapi.Place, error) {
	switch {
	case d.Suffix == logfile.DeleteDirSuffix:
		nodes, err := coord.ReadTrashNodes(ctx, s.Store, d.ID.String())
		if len(nodes) > 0 && nodes[0].RestoredAs == "" {
			return klammapi.InTrash, nil
		}
		return klammapi.InRemoval, err
	case d.Log == nil || !s.isReplica(d.Log):
		return klammapi.InStray, nil
	case d.Suffix == logfile.FutureDirSuffix:
		return klammapi.InMove, nil
	}
	return klammapi.InLog, nil
}

func (s *search) nextStep(place klammapi.Place, d commitlog.StoredDir) string {
	switch place {
	case klammapi.InRemoval:
		return "The files go after log.segment.delete.delay.ms or file.delete.delay.ms. If they stay, see: klamm doctor"
	case klammapi.InMove:
		return "The replica is moving to this log dir. A purge reaches it when the move has ended."
	case klammapi.InSetAside:
		return "A recovery has cut these records off, and keeps them for a week. Look at them with klamm log dump, " +
			"and remove the directory."
	case klammapi.InStray:
		return "No online replica uses the directory, and it may have the only copy of records. Before you remove it, " +
			"see: klamm doctor"
	case klammapi.InTrash:
		return "The deleted topic can be restored. Purge it: " + shell.Command("klamm trash purge", d.ID.String())
	}
	switch reason := s.Logs.Retainer().Erasing(d.Log); {
	case s.Leads(d.Log.TopicPartition()) && d.Log.LogStartOffset() < s.purgedBelow(d.Log):
		return fmt.Sprintf("Consumers can read %s below offset %d, up to which it was purged. Look at these records, "+
			"and delete them again. See: klamm topic truncate --help", d.Log.TopicPartition(), s.purgedBelow(d.Log))
	case reason != "":
		return "The last purge is not finished: " + reason + ". You may also repeat it: " + s.purgeCommand()
	case s.Key == nil:
		return "Purge the deleted records: " + s.purgeCommand()
	case d.Log.Config().Compact:
		return "The key needs a tombstone in this partition, and then a purge: " + s.purgeCommand()
	}
	return "The topic is not compacted, so a record only goes with all earlier ones. See: klamm topic truncate --help"
}
