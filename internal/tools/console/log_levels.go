package console

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// levelLasts is the time after which the console restores a log level that it has changed.
const levelLasts = 10 * time.Minute

type brokerLogger struct {
	broker int32
	name   string
}

// changedLevel is a log level that has to be restored.
type changedLevel struct {
	former string
	until  time.Time
	login  *ops.Client // of the person who changed it; it may be closed
}

// changedLevels has the log levels that the console has changed.
type changedLevels struct {
	mu sync.Mutex
	of map[brokerLogger]changedLevel
}

// add records a change and returns the level that will be restored. After several changes that is the first former one.
func (c *changedLevels) add(l brokerLogger, change changedLevel) (former string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of == nil {
		c.of = map[brokerLogger]changedLevel{}
	}
	if earlier, ok := c.of[l]; ok {
		change.former = earlier.former
	}
	c.of[l] = change
	return change.former
}

// takeDue removes and returns the changes whose time is over.
func (c *changedLevels) takeDue(now time.Time) map[brokerLogger]changedLevel {
	c.mu.Lock()
	defer c.mu.Unlock()
	due := map[brokerLogger]changedLevel{}
	for l, change := range c.of {
		if !now.Before(change.until) {
			due[l] = change
			delete(c.of, l)
		}
	}
	return due
}

// restoreLevels restores the log levels whose time is over.
func (s *Server) restoreLevels(ctx context.Context, now time.Time) {
	for l, change := range s.levels.takeDue(now) {
		err := withNewClient(ctx, change.login, "console", func(ctx context.Context, c *ops.Client) error {
			return c.SetLogLevel(ctx, l.broker, l.name, change.former, false)
		})
		if err != nil {
			s.o.Log.Warn("cannot restore a log level that was changed in the console. Set it with klamm broker log-level", "broker", l.broker, "logger", l.name, "to", change.former, "err", err)
		}
	}
}

func changeLogLevel(r *request, form url.Values) (string, string, error) {
	id, err := r.brokerID()
	if err != nil {
		return "", "", err
	}
	all, err := r.client.Loggers(r, id)
	if err != nil {
		return "", "", err
	}
	name, level := form.Get("logger"), form.Get("level")
	at := slices.IndexFunc(all, func(l ops.Logger) bool { return l.Name == name })
	if at < 0 {
		return "", "", fmt.Errorf("broker %d has no logger %q", id, name)
	}
	if err := r.client.SetLogLevel(r, id, name, level, false); err != nil {
		return "", "", err
	}
	former := r.levels.add(brokerLogger{id, name}, changedLevel{all[at].Level, time.Now().Add(levelLasts), r.session.client})
	said := fmt.Sprintf("%s is %s again.", name, level)
	if level != former {
		said = fmt.Sprintf("%s is %s for %s. Then it is %s again.", name, level, klammapi.Duration(levelLasts), former)
		r.undo = note{Undo: r.url.Path, Fields: map[string]string{"logger": name, "level": former}}
	}
	return said, fmt.Sprint("/brokers/", id), nil
}
