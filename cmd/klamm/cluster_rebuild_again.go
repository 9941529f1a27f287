package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"klamm/internal/base/vfs"
	"klamm/internal/coord/migrate"
	"klamm/internal/recovery/restore"
	"klamm/internal/storage/archive"
	"klamm/internal/storage/logfile"
	"klamm/internal/stores"
	"klamm/internal/tools/cli"
)

// This file repeats `klamm cluster restore URL` on a broker that has begun to download, and has never served.

// earlierAttempt returns the note that all used log dirs have. usedDir is the first one without it.
func (c *stateCommand) earlierAttempt() (attempt *restore.RebuildAttempt, usedDir string) {
	for _, dir := range c.config.LogDirs {
		err := inUsedLogDir(dir, func(fsys vfs.FS) error {
			a, found := restore.ReadAttempt(fsys)
			if !found {
				return fs.ErrNotExist
			}
			attempt = &a
			return nil
		})
		if err != nil {
			return nil, dir
		}
	}
	return attempt, ""
}

// inUsedLogDir calls do if a broker has started with the log dir.
func inUsedLogDir(dir string, do func(vfs.FS) error) error {
	if _, err := os.Stat(filepath.Join(dir, logfile.Meta)); err != nil {
		return nil
	}
	fsys, err := vfs.OpenOS(dir)
	if err != nil {
		return err
	}
	return errors.Join(do(fsys), fsys.Close())
}

// continueAttempt keeps the point, the brokers and the downloads. It changes the URL, and adds --skip-damaged.
func (c *stateCommand) continueAttempt(ctx context.Context, r restore.Rebuilding, a restore.RebuildAttempt) (err error) {
	if c.rebuild.at.IsZero() {
		r.Point, err = archive.Load(ctx, r.Bucket, a.Point)
	} else {
		r.Point, err = restore.NewestPoint(ctx, r.Bucket, c.rebuild.at)
	}
	if archive.IsLost(err) || err == nil && r.Point.Key != a.Point {
		return errors.Join(err, fmt.Errorf("the broker has begun to download the restore point of %s. For another one, "+
			"empty the log dirs and the metadata store of all brokers", cli.PointTime(a.Point.Time())))
	}
	if err != nil {
		return err
	}
	c.outcome.Point = a.Point.Time()
	fmt.Fprintf(c.stdout, "The broker has begun to download the restore point of %s. "+
		"That restore is resumed, on the same brokers.\n", cli.PointTime(a.Point.Time()))
	r.SkipDamaged = r.SkipDamaged || a.SkipDamaged
	a.URL, a.SkipDamaged = r.URL, r.SkipDamaged
	notes, err := r.CheckObjects(ctx)
	c.say(notes)
	if err != nil || c.dryRun {
		return err
	}
	if err := c.replaceAttempt(ctx, r, a); err != nil {
		return err
	}
	fmt.Fprintln(c.stdout, "Start the broker. Run this command on each broker that has not finished its download.")
	return nil
}

// replaceAttempt also fills the etcd of a single broker again, if somebody has moved it away.
func (c *stateCommand) replaceAttempt(ctx context.Context, r restore.Rebuilding, a restore.RebuildAttempt) error {
	lacksStore := c.hasOwnStore() && !stores.HoldsEtcd(c.config.EtcdDataDir)
	for _, dir := range c.config.LogDirs {
		err := inUsedLogDir(dir, func(fsys vfs.FS) error {
			lock, err := fsys.Lock(logfile.Lock)
			if err != nil {
				return fmt.Errorf("%w; stop the broker first", err)
			}
			if lacksStore {
				err = fsys.RemoveAll(logfile.Store) // the broker would take the new store for an older one
			}
			return errors.Join(err, a.Write(fsys), lock.Close())
		})
		if err != nil {
			return err
		}
	}
	if !lacksStore {
		return nil
	}
	r.Disks = nil
	plan, err := r.Plan(ctx)
	if err != nil {
		return err
	}
	return c.writeState(ctx, func(migrate.Tree) (migrate.Tree, error) { return plan.State.Tree, nil })
}
