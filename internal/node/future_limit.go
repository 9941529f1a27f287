package node

import (
	"context"
	"fmt"
	"time"

	"klamm/internal/base/background"
	"klamm/internal/base/wait"
	"klamm/internal/broker/settings"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// The default limit for timestamps in the future begins when all brokers have it. Topics that have such timestamps by
// then keep accepting them, so that an upgrade stops no producer.

var futureLimitTask = background.Task{Name: "limit for future timestamps",
	Effect: "The broker still accepts timestamps that are more than an hour ahead."}

func (b *state) allLimitFuture() bool { return b.version.Now().HasSafeDefaults() }

// beginFutureLimit also lifts the limit if this start has raised the cluster's version, until its logs are examined.
func (b *member) beginFutureLimit(context.Context) error {
	b.liftsFutureLimit = !b.allLimitFuture() || b.version.Found < coord.VersionSafeDefaults && len(b.logs.Logs()) > 0
	b.dynamic.LiftFutureLimit(b.liftsFutureLimit)
	return nil
}

// followFutureLimit keeps the limit in step with the cluster's brokers, until ctx ends.
func (b *service) followFutureLimit(ctx context.Context) error {
	for isLifted := b.liftsFutureLimit; wait.Sleep(ctx, time.Second); {
		lifts := !b.allLimitFuture()
		if isLifted && !lifts {
			err := b.exemptFromFutureLimit(ctx)
			b.failures.Note(futureLimitTask, err)
			lifts = err != nil
		}
		if lifts != isLifted {
			b.dynamic.LiftFutureLimit(lifts)
			isLifted = lifts
		}
	}
	return nil
}

// exemptFromFutureLimit gives the former default to the topics whose logs on this broker need it.
func (b *service) exemptFromFutureLimit(ctx context.Context) error {
	manager, done := settings.Manager{Log: b.log, Config: b.dynamic, Store: b.store}, map[string]bool{}
	for _, l := range b.logs.Logs() {
		topic := l.TopicPartition().Topic
		if done[topic] || cluster.IsInternalTopic(topic) || !l.HasFutureTimestamps() ||
			!b.dynamic.Broker().HasDefaultFutureLimit(b.dynamic.TopicOverrides(topic)) {
			continue
		}
		done[topic] = true
		change := config.Change{Name: config.FutureLimitKey, Op: config.Set, Value: &config.NoFutureLimit}
		a := &settings.Alteration{Entity: settings.Topic(topic), Edit: config.Edit{Changes: []config.Change{change}}}
		switch manager.Alter(ctx, []*settings.Alteration{a}, false); {
		case a.Err.Code == cluster.UnknownTopicOrPartition: // a stray log
		case a.Err.Failed():
			return fmt.Errorf("set %s of topic %s: %v: %s", config.FutureLimitKey, topic, a.Err.Code, a.Err.Message)
		default:
			what := fmt.Sprintf("set %s=%s of topic %s, because it has timestamps in the future", change.Name, *change.Value, topic)
			b.log.Info("a topic keeps accepting timestamps that are more than an hour ahead, because it has some", "topic", topic)
			b.audit.Note(klammapi.Change{At: time.Now(), By: fmt.Sprint("broker ", b.cfg.ID), Topic: topic, What: what})
			if err := b.settings.Reload(ctx, []settings.Entity{a.Entity}); err != nil {
				return err
			}
		}
	}
	return nil
}
