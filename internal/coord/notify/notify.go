// Package notify reads change notifications: sequential nodes below a root that report changes of configs, ACLs or
// tokens. Kafka: ZkNodeChangeNotificationListener.
package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/coord"
)

// PurgeAge is the time after which a notification is deleted.
const PurgeAge = 15 * time.Minute

const (
	// retryPause is the pause after a pass that could not read the store or some of the changes. It doubles up to
	// retryPauseMax.
	retryPause    = time.Second
	retryPauseMax = 30 * time.Second
	// lookEvery is the longest time between two passes. If a consumer reads nothing for PurgeAge, it may miss
	// notifications that other brokers have deleted.
	lookEvery = PurgeAge / 3
	// purgeEvery is the shortest time between two searches for old notifications.
	purgeEvery = time.Minute
	// If the engine does not name the new notifications, a pass lists all of them. With more than fewNotifications it
	// waits for further changes first, so that a long series of changes does not keep a processor of every broker busy.
	fewNotifications     = 500
	pausePerNotification = 50 * time.Microsecond
)

// Consumer handles the notifications below one root, in the order of their numbers, on one goroutine.
type Consumer struct {
	Root string
	// Handle handles one notification. It must read the current state of the changed object, because intermediate
	// states may be lost. If the store does not answer or rejects the request, Handle is called again until it
	// succeeds. Any other error means that the notification is malformed. It is logged and skipped.
	Handle func(ctx context.Context, data []byte) error
	// OnStart applies the current state of all objects. It may be nil. It is called after the existing notifications
	// were handled at the start, and again if notifications may have been missed.
	OnStart func(ctx context.Context) error
	Log     *slog.Logger
	// Failures records the background tasks that fail. It may be nil.
	Failures *background.Failures

	// purges has the time when this consumer first saw each existing notification. Their numbers do not tell whether one
	// is new: they begin again when the root was created again, or the store was restored to an earlier state.
	purges map[string]time.Time
	owed   []notification // notifications to handle again, one for each content
	change int64          // the store's newest change that was seen, if it numbers them
	listed time.Time      // when all notifications were last listed; zero if the next pass must list them
	purged time.Time      // of the last search for old notifications
	// switches counts the changes of the store's engine that were noticed.
	switches int64
}

// notification is a node that describes a change.
type notification struct{ path, data string }

// Run handles notifications until the context ends or the store is closed. It returns nil if the context ends.
func (c *Consumer) Run(ctx context.Context, s coord.Store) error {
	c.purges, c.switches = map[string]time.Time{}, coord.SwitchesOf(s)
	w := s.NewWatcher()
	w.Add(c.Root, coord.WatchChildren)
	wake := wait.NewSignal() // at most one pending pass
	pump := make(chan error, 1)
	var pumping sync.WaitGroup
	pumping.Go(func() { pump <- forward(ctx, w, wake) })
	defer pumping.Wait()
	defer w.Close()

	started := false
	var looked time.Time // time of the last pass that read everything
	pause := retryPause
	for {
		if c.switched(s) || started && time.Since(looked) > PurgeAge {
			started = false
		}
		next := lookEvery
		changed, named := w.TakeChildren(c.Root)
		err := c.pass(ctx, s, changed, named && started && time.Since(c.listed) < lookEvery)
		if err != nil {
			c.listed = time.Time{}
		}
		if c.wentBack(s) {
			// A restored store lacks changes that this broker has applied. All brokers must agree with the store again.
			c.Log.Warn("the metadata store is at an earlier state than before, reading all settings again", "root", c.Root)
			started, c.listed = false, time.Time{}
		}
		if err == nil && !started && c.OnStart != nil {
			if err = c.OnStart(ctx); err != nil {
				err = fmt.Errorf("apply current state: %w", err)
			}
		}
		c.Failures.Note(readTask.Of(c.Root, ""), err)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, coord.ErrClosed):
			return err
		case err != nil:
			c.Log.Warn("cannot read change notifications, retrying; this broker applies no changes of settings until then", "root", c.Root, "err", err)
			next = retryPause
		default:
			started, looked = true, time.Now()
		}
		if len(c.owed) == 0 {
			pause = retryPause
		} else {
			next = min(next, pause)
			pause = min(2*pause, retryPauseMax)
		}
		timer := time.NewTimer(next)
		select {
		case <-wake:
		case <-timer.C:
		case err := <-pump:
			timer.Stop()
			return err
		}
		timer.Stop()
		if n := len(c.purges); n > fewNotifications && !named {
			wait.Sleep(ctx, min(time.Duration(n)*pausePerNotification, retryPause)) // the next pass notices an ended context
		}
	}
}

// wentBack reports whether the store was restored to an earlier state since the last call.
func (c *Consumer) wentBack(s coord.Store) bool {
	before := c.change
	c.change = coord.LastChangeOf(s)
	return c.change < before && coord.SwitchesOf(s) == c.switches
}

// switched reports whether the store has got another engine since the last call. The new one lacks the notifications
// that were not handled yet, and uses their names again. Its watches report an event, so another pass follows.
func (c *Consumer) switched(s coord.Store) bool {
	before := c.switches
	if c.switches = coord.SwitchesOf(s); c.switches == before {
		return false
	}
	clear(c.purges)
	c.change = 0
	return true
}

// forward sets wake for each event of the watcher, until the context ends or the watcher is closed.
func forward(ctx context.Context, w coord.Watcher, wake wait.Signal) error {
	for {
		if _, err := w.Next(ctx); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		wake.Set()
	}
}

// list returns the paths of the notifications that are new, and forgets those that are gone.
func (c *Consumer) list(ctx context.Context, s coord.Store) ([]string, error) {
	names, err := s.Children(ctx, c.Root)
	if err != nil && !errors.Is(err, coord.ErrNoNode) {
		return nil, fmt.Errorf("list notifications: %w", err)
	}
	paths := c.pathsOf(names)
	listed := make(map[string]bool, len(paths))
	for _, path := range paths {
		listed[path] = true
	}
	maps.DeleteFunc(c.purges, func(path string, _ time.Time) bool { return !listed[path] })
	c.listed = time.Now()
	return slices.DeleteFunc(paths, c.isKnown), nil
}

// pathsOf returns the paths of those children that are notifications.
func (c *Consumer) pathsOf(names []string) (paths []string) {
	for _, name := range names {
		if _, ok := coord.SequenceNumber(name); ok {
			paths = append(paths, c.Root+"/"+name)
		}
	}
	return paths
}

func (c *Consumer) isKnown(path string) bool {
	_, known := c.purges[path]
	return known
}

// pass handles new notifications and deletes old ones. If named is set, it only reads the changed children.
func (c *Consumer) pass(ctx context.Context, s coord.Store, changed []string, named bool) (err error) {
	paths := c.pathsOf(changed)
	if !named {
		if paths, err = c.list(ctx, s); err != nil {
			return err
		}
	}
	reads, err := s.GetMany(ctx, paths)
	if err != nil {
		return fmt.Errorf("read notifications: %w", err)
	}
	owed := c.owed
	c.owed = nil
	for _, n := range owed {
		if err := c.handle(ctx, n, true); err != nil {
			return err
		}
	}
	for i, r := range reads {
		if errors.Is(r.Err, coord.ErrNoNode) {
			delete(c.purges, paths[i])
			continue
		}
		if c.isKnown(paths[i]) {
			continue
		}
		if r.Err == nil {
			n := notification{path: paths[i], data: string(r.Node.Data)}
			if err := c.handle(ctx, n, contains(owed, n.data)); err != nil {
				return err
			}
		}
		c.purges[paths[i]] = time.Now()
	}
	return c.purge(ctx, s)
}

// handle handles one notification, or adds it to owed. It only returns an error if the context has ended.
func (c *Consumer) handle(ctx context.Context, n notification, known bool) error {
	err := c.Handle(ctx, []byte(n.data))
	switch {
	case err == nil:
	case ctx.Err() != nil:
		return ctx.Err() // the next start handles it again
	case !mayPass(err):
		c.Log.Warn("change notification skipped: it cannot be read", "path", n.path, "notification", n.data, "err", err)
	case !contains(c.owed, n.data):
		if !known {
			c.Log.Warn("a change is not applied yet: cannot read it from the metadata store, retrying", "path", n.path, "notification", n.data, "err", err)
		}
		c.owed = append(c.owed, n)
	}
	return nil
}

// contains reports whether one of the notifications has this content.
func contains(all []notification, data string) bool {
	return slices.ContainsFunc(all, func(n notification) bool { return n.data == data })
}

// mayPass reports whether an error concerns the store and not the notification.
func mayPass(err error) bool {
	for _, e := range []error{coord.ErrUnavailable, coord.ErrUnknownOutcome, coord.ErrSessionExpired, coord.ErrNoPermission, context.DeadlineExceeded} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// purge deletes notifications that every broker had time to read. All brokers try, and the first one succeeds. The age
// counts from the time when this consumer first saw a notification. By the clock of its creator, it could seem hours
// old immediately.
func (c *Consumer) purge(ctx context.Context, s coord.Store) error {
	if time.Since(c.purged) < purgeEvery {
		return nil
	}
	c.purged = time.Now()
	var old []coord.Op
	for path, seen := range c.purges {
		if time.Since(seen) > PurgeAge {
			old = append(old, coord.Delete(path, coord.AnyVersion))
		}
	}
	if len(old) == 0 {
		return nil
	}
	results, err := s.Batch(ctx, nil, old)
	if err != nil {
		return fmt.Errorf("purge notifications: %w", err)
	}
	for i, r := range results {
		if r.Err != nil && !errors.Is(r.Err, coord.ErrNoNode) {
			return fmt.Errorf("purge %s: %w", old[i].Path, r.Err)
		}
		delete(c.purges, old[i].Path)
	}
	return nil
}

var readTask = background.Task{Name: "reading of change notifications",
	Effect: "This broker does not apply changed settings, users, ACLs or delegation tokens."}
