//go:build linux

package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/config"
)

// A column is the turns of one system. Kafka with syncs is a guest on the brokers of Kafka's default, so that one
// warm-up serves both.
type column struct {
	system
	on      *cluster
	results *results
	host    *results // of the column whose brokers a guest uses; nil for all others
}

func (col column) isGuest() bool { return col.host != nil }

// columnsOf returns a column for each system. Their clusters have not started.
func columnsOf(o options, s suite) (all []column) {
	for _, sys := range o.systemsOf(s) {
		col := column{system: sys, on: newCluster(o, sys, s.layout), results: newResults(sys.name)}
		if host := slices.IndexFunc(all, func(c column) bool { return c.name == kafka4.name }); sys.synced && host >= 0 {
			col.on, col.host = all[host].on, all[host].results
		}
		all = append(all, col)
	}
	return all
}

// has reports whether the column has figures of a load.
func (col column) has(l load) bool {
	switch {
	case col.isLimit:
		return l.limit != nil && l.syncs != noSyncs
	case col.synced:
		return l.syncs == eitherWay
	}
	return true
}

// flushMessages returns the value of flush.messages for a load, or "" for the system's default.
func (col column) flushMessages(l load) string {
	switch {
	case col.synced:
		return "1"
	case l.syncs == noSyncs && col.release == "":
		return config.NoSyncs
	}
	return ""
}

// take runs one turn of a load, and adds its figures to r.
func (col column) take(ctx context.Context, l load, r *results) error {
	c := col.on
	c.results = r
	syscall.Sync() // no turn writes back what an earlier one has left
	if col.isLimit {
		return errors.Join(c.do(ctx, l.limit), os.Truncate(filepath.Join(c.dir, limitLog), 0))
	}
	value := col.flushMessages(l)
	if value == "" {
		return c.do(ctx, l.turn)
	}
	return c.do(ctx, func(ctx context.Context, c *cluster) error {
		if err := c.setFlushMessages(ctx, value); err != nil {
			return err
		}
		return errors.Join(l.turn(ctx, c), c.setFlushMessages(ctx, ""))
	})
}

// setFlushMessages changes the cluster's default, which internal topics such as __consumer_offsets follow, too. The
// value "" removes it.
func (c *cluster) setFlushMessages(ctx context.Context, value string) error {
	const key = "log.flush.interval.messages"
	change := kadm.AlterConfig{Name: key, Value: &value}
	if value == "" {
		change = kadm.AlterConfig{Name: key, Op: kadm.DeleteConfig}
	}
	admin := kadm.NewClient(c.admin())
	altered, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{change})
	if err != nil {
		return err
	}
	if err := altered[0].Err; err != nil {
		return err
	}
	for _, b := range c.brokers {
		err := await(ctx, 5*time.Millisecond, func() (bool, error) {
			described, err := admin.DescribeBrokerConfigs(ctx, b.id)
			return err == nil && slices.ContainsFunc(described[0].Configs, func(s kadm.Config) bool {
				isSet := s.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig
				return s.Key == key && (isSet && s.MaybeValue() == value || !isSet && value == "")
			}), err
		})
		if err != nil {
			return err
		}
	}
	settle(ctx, c)
	return nil
}
