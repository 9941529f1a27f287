package merge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/shell"
	"klamm/internal/base/wait"
	"klamm/internal/broker/topics"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// The pause after a step that has failed grows between these times. Most failures are short waits for the controller.
const (
	pauseMin = 10 * time.Millisecond
	pauseMax = time.Second
)

// A job ends the reservation of one name.
type job struct {
	*Service
	name string

	records atomic.Int64          // of the stand-in that the present attempt has passed
	failure atomic.Pointer[error] // of the last step; nil after any progress
}

func (j *job) task() background.Task {
	return background.Task{Name: "restore", Object: "topic " + j.name, Topic: j.name,
		Effect: "Producers cannot write to the topic. To finish without the records of the newer topic, which then " +
			"stay in the trash, run: " + shell.Command("klamm trash restore", j.name, shell.Option("--swap"))}
}

// run takes steps until the reservation has ended, or another broker is the controller.
func (j *job) run(ctx context.Context) {
	defer j.end(j.name)
	defer j.note(nil)
	for pause := pauseMin; j.o.IsController() && ctx.Err() == nil; {
		done, err := j.step(ctx)
		if done && err == nil {
			return
		}
		j.note(err)
		if err == nil {
			pause = pauseMin
			continue
		}
		if pause < pauseMax && 2*pause >= pauseMax {
			j.o.Log.Warn("the restore of a topic waits, and so do its producers; retrying", "topic", j.name, "err", err)
		}
		wait.Sleep(ctx, pause)
		pause = min(2*pause, pauseMax)
	}
}

// note records the outcome of a step, for the doctor and for clients that wait.
func (j *job) note(err error) {
	j.o.Logs.Failures().Note(j.task(), err)
	if err == nil {
		j.failure.Store(nil)
		return
	}
	j.failure.Store(&err)
}

// step takes the next step, and reports whether it was the last.
func (j *job) step(ctx context.Context) (done bool, _ error) {
	r, err := coord.ReadReservation(ctx, j.o.Store, j.name)
	if err != nil || !r.Exists() {
		return true, err
	}
	found, err := topics.Read(ctx, j.o.Store, []string{j.name})
	present := found[j.name]
	if present == nil {
		return true, err
	}
	release := coord.Delete(r.Path, r.Stat.Version)
	switch merge, id := r.Value.Merge, present.Topic.ID; {
	case merge == nil && r.Value.Holds(time.Now().UnixMilli()) && id != r.Value.TopicID:
		return true, nil // the client of a swap does the work
	case merge == nil:
		return true, j.write(ctx, r, release)
	case present.Marked:
		return false, fmt.Errorf("the deletion of the newer topic has not finished; see `%s`",
			shell.Command("klamm deletion why", j.name))
	case id == r.Value.Replaces:
		return j.giveUp(ctx, r)
	case merge.Plan == nil:
		return false, j.plan(ctx, r)
	case merge.Plan.Partitioner != "":
		return false, j.startOver(ctx, r)
	case id != r.Value.TopicID:
		return false, j.restore(ctx, r.Value)
	}
	result, err := j.copy(ctx, r.Value, len(present.Topic.Partitions))
	if err == nil {
		err = j.moveReaders(ctx, r.Value)
	}
	if err != nil {
		return false, err
	}
	return true, j.finish(ctx, r, result)
}

// giveUp ends a merge whose stand-in has lost its deletion marker, as after delete.topic.enable=false. The write checks
// that the topic exists, because its deletion may have ended between the reads of the topic and the marker.
func (j *job) giveUp(ctx context.Context, r reservation) (done bool, _ error) {
	err := j.write(ctx, r, coord.Check(coord.TopicPath(j.name), coord.AnyVersion), coord.Delete(r.Path, r.Stat.Version))
	if err == nil {
		j.o.Log.Warn("did not restore a topic, because the deletion of the newer one was cancelled; both are unchanged",
			"topic", j.name)
	}
	return true, err
}

func (j *job) restore(ctx context.Context, r coord.Reservation) error {
	c := topics.Restoration(j.name, r.TopicID)
	c.ForMerge = true
	for key, value := range r.Merge.Settings {
		c.Settings = append(c.Settings, topics.Setting{Name: key, Value: &value})
	}
	j.o.CreateTopic(ctx, c, false)
	return errorOf(c.Err)
}

func (j *job) finish(ctx context.Context, r reservation, result coord.Merged) error {
	ops, err := j.renewStandIn(ctx, r.Value.Replaces, &result)
	if err != nil {
		return err
	}
	if err := j.write(ctx, r, append(ops, coord.Delete(r.Path, r.Stat.Version))...); err != nil {
		return err
	}
	what := fmt.Sprintf("append %d records of the newer topic to the restored topic %s", result.Records, j.name)
	level := slog.LevelInfo
	if len(result.Incomplete) > 0 {
		what, level = what+"; others may have been lost with a disk or a broker", slog.LevelWarn
	}
	j.o.Log.Log(ctx, level, "restored a topic, and appended the records of the newer one", "topic", j.name,
		"records", result.Records, "incomplete_partitions", len(result.Incomplete))
	j.o.Audit(klammapi.Change{At: time.Now(), By: "the controller", Topic: j.name, What: what})
	return nil
}

// errorOf returns nil if e has not failed.
func errorOf(e cluster.APIError) error {
	if !e.Failed() {
		return nil
	}
	if e.Code == cluster.UnknownServerError && e.Message == "" { // see coord.APIError
		return errors.New("the metadata store or a disk has failed; see the brokers' logs")
	}
	return errors.New(cmp.Or(strings.TrimSuffix(e.Message, "."), e.Code.String()))
}
