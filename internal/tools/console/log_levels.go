package console

import (
	"context"
	"fmt"
	"sync"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/change"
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
func (c *changedLevels) add(l brokerLogger, level changedLevel) (former string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of == nil {
		c.of = map[brokerLogger]changedLevel{}
	}
	if earlier, ok := c.of[l]; ok {
		level.former = earlier.former
	}
	c.of[l] = level
	return level.former
}

// takeDue removes and returns the changes whose time is over.
func (c *changedLevels) takeDue(now time.Time) map[brokerLogger]changedLevel {
	c.mu.Lock()
	defer c.mu.Unlock()
	due := map[brokerLogger]changedLevel{}
	for l, level := range c.of {
		if !now.Before(level.until) {
			due[l] = level
			delete(c.of, l)
		}
	}
	return due
}

// restoreLevels restores the log levels whose time is over.
func (s *Server) restoreLevels(ctx context.Context, now time.Time) {
	for l, level := range s.levels.takeDue(now) {
		err := withNewClient(ctx, level.login, "console", func(ctx context.Context, c *ops.Client) error {
			return c.SetLogLevel(ctx, l.broker, l.name, level.former, false)
		})
		if err != nil {
			s.o.Log.Warn("cannot restore a log level that was changed in the console. Set it with klamm broker log-level", "broker", l.broker, "logger", l.name, "to", level.former, "err", err)
		}
	}
}

func logLevelForm(r *request, f *form) planner {
	id, err := r.brokerID()
	f.Title, f.Back = fmt.Sprint("Change a log level of broker ", id), fmt.Sprint("/brokers/", id)
	logger := f.add(field{Name: "logger", Label: "Logger", IsRequired: true})
	level := f.add(field{Name: "level", Label: "Level", Kind: choiceField, Options: options("DEBUG", "TRACE", "INFO", "WARN")})
	return func(r *request) (*change.Plan, error) {
		if err != nil {
			return nil, err
		}
		p, err := change.SetLogLevel(r, r.client, id, logger.text(), level.text())
		if err != nil || p.IsEmpty() {
			return p, err
		}
		p.Effect = "After " + klammapi.Duration(levelLasts) + " the console restores the level. The command does not."
		was := p.Data.(string)
		f.After = func(r *request, result *change.Result, err error) {
			if err != nil {
				return
			}
			former := r.levels.add(brokerLogger{id, logger.text()}, changedLevel{was, time.Now().Add(levelLasts), r.session.client})
			if former != level.text() {
				result.Text = fmt.Sprintf("%s is %s for %s. Then it is %s again.", logger.text(), level.text(),
					klammapi.Duration(levelLasts), former)
			}
		}
		return p, nil
	}
}
