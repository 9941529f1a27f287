package rollback

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"time"

	"klamm/internal/broker/lifecycle"
	"klamm/internal/broker/settings"
	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/storage/commitlog"
	"klamm/internal/storage/retention"
)

// Dispensable tells which records a broker may remove if it lacks the space to start. It knows the retention that was
// last in force here. With Confirm, the store has to agree.
type Dispensable struct {
	file      *config.Broker
	files     lifecycle.Files
	known     retentionJSON
	sources   []*config.Dynamic          // none if the retention is unknown
	live      map[cluster.TopicID]string // nil without Confirm
	protected map[string]bool            // by the store
	names     map[string]bool            // of the live topics whose settings are readable
}

// NewDispensable reads the log dirs.
func NewDispensable(file *config.Broker, files lifecycle.Files) *Dispensable {
	d := &Dispensable{file: file, files: files}
	var found bool
	if d.known, found = lastRetention(files); !found {
		return d
	}
	last, defaults := config.NewDynamic(file), map[string]string{}
	for key, value := range d.known.Defaults {
		defaults["log."+key] = value
	}
	if len(last.ApplyClusterDefault(defaults)) > 0 {
		return d
	}
	last.ApplyPeers(d.known.Peers)
	for topic, own := range d.known.Topics {
		last.ApplyTopic(topic, own)
	}
	d.sources = append(d.sources, last)
	return d
}

// Confirm reads the store, because a topic may have been restored or have got a longer retention since the last run.
func (d *Dispensable) Confirm(ctx context.Context, s coord.Store) error {
	node, err := s.Get(ctx, coord.ClusterIDPath)
	if err != nil {
		return err
	}
	if id, err := coord.DecodeClusterID(node.Data); err != nil || id != d.files.ClusterID {
		return errors.Join(err, fmt.Errorf("the store does not belong to cluster %s", d.files.ClusterID))
	}
	if d.live, err = coord.TopicNamesByID(ctx, s); err != nil {
		return err
	}
	var reads coord.Reads
	all := reads.Config(coord.BrokerConfigs, coord.DefaultEntity)
	own := reads.Config(coord.BrokerConfigs, strconv.Itoa(int(d.file.ID)))
	topics, markers := map[string]*coord.Found[map[string]string]{}, map[string]*coord.Found[coord.DeletionMarker]{}
	settings := map[string]*coord.Found[coord.TopicSettings]{}
	for _, name := range d.live {
		settings[name] = reads.TopicSettings(name)
		topics[name], markers[name] = reads.Config(coord.TopicConfigs, name), reads.DeletionMarker(name)
	}
	if err := reads.Do(ctx, s); err != nil {
		return err
	}
	maps.DeleteFunc(d.live, func(_ cluster.TopicID, name string) bool { return markers[name].Exists() })
	if err := d.readSpared(ctx, s); err != nil {
		return err
	}
	now := config.NewDynamic(d.file)
	unusable := len(now.ApplyClusterDefault(all.Value))+len(now.ApplyBroker(own.Value)) > 0
	now.HoldDefaults(unusable || all.Exists() && all.Err != nil || own.Exists() && own.Err != nil)
	d.names = map[string]bool{}
	for name, found := range topics {
		d.names[name] = found.Err == nil
		now.ApplyTopic(name, found.Value)
	}
	d.protected = map[string]bool{}
	for id, name := range d.live {
		d.protected[name] = now.Broker().Protection(name, settings[name].Value.For(id), time.Now()) != ""
	}
	if d.sources != nil {
		d.sources[0].ApplyPeers(nil) // they may have got a shorter retention since, to make room
		d.sources = append(d.sources, now)
	}
	return applyPeers(ctx, s, now)
}

// applyPeers reads the settings of the other brokers.
func applyPeers(ctx context.Context, s coord.Store, to *config.Dynamic) error {
	id := to.Broker().ID
	f := settings.NewFollower(settings.FollowerOptions{Log: slog.New(slog.DiscardHandler), BrokerID: id, Store: s, Config: to})
	_, err := f.ReadPeers(ctx)
	return err
}

// readSpared replaces the spared topics of the last run by those that the store has.
func (d *Dispensable) readSpared(ctx context.Context, s coord.Store) error {
	topics, _, err := new(coord.TrashCache).Read(ctx, s)
	if err != nil {
		return err
	}
	reserved, err := coord.ReadReservations(ctx, s)
	d.known.Spared = idTexts(coord.SparedTopics(topics, reserved))
	return err
}

// MayRemove reports whether the directories of a topic in the trash may go. It is neither restored nor spared.
func (d *Dispensable) MayRemove(id cluster.TopicID) bool {
	return d.live[id] == "" && !slices.Contains(d.known.Spared, id.String())
}

// RescueTerms returns what is known about a topic. Without Confirm, only the broker's file can protect it.
func (d *Dispensable) RescueTerms(topic string) commitlog.RescueTerms {
	isProtected := d.protected[topic] || d.file.Protection(topic, nil, time.Now()) != ""
	holds := []retention.Hold{{Reason: retention.Clock, AheadMs: d.known.ClockAhead.Milliseconds()}}
	for _, source := range d.sources {
		if r := source.LogConfig(topic).Others; r != nil {
			holds = append(holds, retention.Hold{Reason: retention.OtherDefaults, Retention: *r})
		}
	}
	return commitlog.RescueTerms{Settings: d.Retention(topic), Protected: isProtected, Holds: holds}
}

// Retention returns the longest retention of a topic that any source has, or nil if it must keep all records.
func (d *Dispensable) Retention(topic string) (longest *config.LogConfig) {
	if _, doubted := d.known.Doubted[topic]; doubted || cluster.IsInternalTopic(topic) || d.names != nil && !d.names[topic] {
		return nil
	}
	for _, source := range d.sources {
		c := *source.LogConfig(topic)
		if !c.Delete {
			return nil
		}
		if longest != nil {
			c.RetentionMs = longer(c.RetentionMs, longest.RetentionMs)
			c.RetentionBytes = longer(c.RetentionBytes, longest.RetentionBytes)
		}
		longest = &c
	}
	return longest
}

// longer returns the larger of two limits. A negative one is no limit.
func longer[T ~int64](a, b T) T {
	if a < 0 || b < 0 {
		return min(a, b)
	}
	return max(a, b)
}
