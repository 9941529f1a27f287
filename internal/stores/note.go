package stores

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"klamm/internal/base/vfs"
	"klamm/internal/config"
	"klamm/internal/coord/migrate/move"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/logfile"
)

// readNote returns the newest note about moves in a broker's log dirs, or the zero value. Without it, the broker learns
// the way from the store in its configuration.
func readNote(c *config.Broker, log *slog.Logger) (newest move.Note, _ error) {
	for _, dir := range c.LogDirs {
		path := filepath.Join(dir, logfile.Engine)
		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := logfile.CheckVersion(path, data); err != nil {
			return move.Note{}, err
		}
		var n move.Note
		if err == nil {
			err = json.Unmarshal(data, &n)
		}
		if err != nil {
			log.Warn("cannot read the note about the metadata store, ignoring it", "file", path, "err", err)
		} else if n.Serial > newest.Serial {
			newest = n
		}
	}
	return newest, nil
}

// writeNote writes the note to all log dirs. It only fails if none has it.
func writeNote(dirs []commitlog.DirSpec, n move.Note) error {
	data, err := json.Marshal(n)
	if err != nil {
		return err
	}
	var errs []error
	for _, d := range dirs {
		if err = d.Err; err == nil {
			err = writePrivate(d.FS, logfile.Engine, data)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("write %s: %w", filepath.Join(d.Path, logfile.Engine), err))
		}
	}
	if len(errs) < len(dirs) {
		return nil
	}
	return errors.Join(errs...)
}

// writePrivate replaces a file durably. Only its owner can read it, because it may have a password.
func writePrivate(dir vfs.FS, name string, data []byte) error {
	f, err := dir.OpenFile(name+".tmp", os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(append(data, '\n'), 0)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := dir.Rename(name+".tmp", name); err != nil {
		return err
	}
	return dir.SyncDir(".")
}

// AtItsStore returns a broker's configuration with the store that the broker uses. After `klamm engine move` that is
// the one in the note in its log dirs, until the configuration names another than the one that was left.
func AtItsStore(c *config.Broker) (*config.Broker, error) {
	note, err := readNote(c, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	return configAt(c, note.Under(placeOf(c)).Here)
}
