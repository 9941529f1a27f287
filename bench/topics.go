//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type topicSpec struct {
	partitions int
	replicas   []int32 // nil for all brokers, which lead the partitions in turn
	setting    string  // KEY=VALUE, with spaces between several
}

// create creates topics with one request.
func (c *cluster) create(ctx context.Context, spec topicSpec, names ...string) error {
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: int32(turnTimeout.Milliseconds())}
	for first, name := range names {
		t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
		for p := range spec.partitions {
			a := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p), Replicas: spec.replicas}
			for i := 0; spec.replicas == nil && i < len(c.brokers); i++ {
				a.Replicas = append(a.Replicas, c.brokers[(first+p+i)%len(c.brokers)].id)
			}
			t.ReplicaAssignment = append(t.ReplicaAssignment, a)
		}
		for setting := range strings.FieldsSeq(spec.setting) {
			key, value, _ := strings.Cut(setting, "=")
			t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, c.admin())
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return fmt.Errorf("create %s: %w", t.Topic, err)
		}
	}
	return nil
}

// createWritten creates topics, and waits until all replicas have a record.
func (c *cluster) createWritten(ctx context.Context, spec topicSpec, names ...string) error {
	if err := c.create(ctx, spec, names...); err != nil {
		return err
	}
	return c.writeAll(ctx, c.brokers, allOf(names, spec.partitions), -1)
}

// withTopic provides a new topic, and afterwards waits until its files are removed. That needs deleteAtOnce.
func (c *cluster) withTopic(ctx context.Context, spec topicSpec, use func(topic string) error) error {
	topic := c.newName()
	if err := c.createWritten(ctx, spec, topic); err != nil {
		return err
	}
	return errors.Join(use(topic), c.purge(ctx, topic))
}

// purge deletes a topic, and waits until its files are removed.
func (c *cluster) purge(ctx context.Context, topic string) error {
	if err := deleteTopics(ctx, c.admin(), topic); err != nil {
		return err
	}
	return await(ctx, 100*time.Millisecond, func() (bool, error) { return len(c.replicaDirs(topic)) == 0, nil })
}

// replicaDirs returns the directories of all brokers whose names begin with a prefix.
func (c *cluster) replicaDirs(prefix string) []string {
	dirs, _ := filepath.Glob(filepath.Join(c.dir, "*", "data", prefix+"*"))
	return dirs
}

// numbered returns n names that begin with a prefix, in their sorted order.
func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("%s-%05d", prefix, i))
	}
	return names
}

// awaitGone waits until the deleted topics with a prefix have no directory of their name, and the last name is free.
func (c *cluster) awaitGone(ctx context.Context, prefix, last string) error {
	isLive := func(dir string) bool { return !strings.HasSuffix(dir, "-delete") }
	return await(ctx, 10*time.Millisecond, func() (bool, error) {
		free, err := nameFree(ctx, c.admin(), last)
		return free && !slices.ContainsFunc(c.replicaDirs(prefix), isLive), err
	})
}

func deleteTopics(ctx context.Context, cl *kgo.Client, names ...string) error {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis = int32(turnTimeout.Milliseconds())
	for _, n := range names {
		t := kmsg.NewDeleteTopicsRequestTopic()
		t.Topic = &n
		req.Topics = append(req.Topics, t)
	}
	req.TopicNames = names
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return fmt.Errorf("delete %s: %w", *t.Topic, err)
		}
	}
	return nil
}

func nameFree(ctx context.Context, cl *kgo.Client, name string) (bool, error) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.ValidateOnly = true
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, 1, 1
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return false, err
	}
	err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	if err == kerr.TopicAlreadyExists {
		return false, nil
	}
	return err == nil, err
}
