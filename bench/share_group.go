package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	shareFirstFigure  = "new share group: start of a member to its first record"
	shareRateFigure   = "share group, 4 members accept records of 100 B"
	sharePerCPUFigure = "share group, accepted records per second of server CPU"

	shareMembers = 4
)

var shareFigures = []figure{{shareFirstFigure, "ms", false}, {shareRateFigure, "rec/s", true}, {sharePerCPUFigure, "", true}}

// shareGroup lets two new share groups work off a topic. The first one lets a JVM compile its code, and only its first
// record is measured. The step leaves out a system without share groups.
func shareGroup(ctx context.Context, o options, c *column, round int) error {
	if _, isOld := c.system.(kafkaZK); isOld {
		return nil
	}
	cl, err := rawClient(c.srv.addr)
	if err != nil {
		return err
	}
	defer cl.Close()
	topic, records := fmt.Sprint("jobs-", round), 4*o.records
	if err := createTopics(ctx, cl, 6, topic); err != nil {
		return err
	}
	if _, _, err := produceAll(ctx, c.srv, topic, 100, records); err != nil {
		return fmt.Errorf("produce: %w", err)
	}
	groups := []string{topic + "-warm", topic}
	for _, group := range groups {
		if err := readFromEarliest(ctx, cl, group); err != nil {
			return err
		}
	}
	c.srv.settle(ctx)
	warm, err := workOff(ctx, c.srv, groups[0], topic, records)
	if err != nil {
		return err
	}
	c.srv.settle(ctx)
	work, err := workOff(ctx, c.srv, groups[1], topic, records)
	if err != nil {
		return err
	}
	c.add(shareFirstFigure, ms(warm.first))
	c.add(shareRateFigure, float64(records)/work.rest.Seconds())
	c.add(sharePerCPUFigure, float64(records)/work.cpu.Seconds())
	return deleteTopics(ctx, cl, topic)
}

func readFromEarliest(ctx context.Context, cl *kgo.Client, group string) error {
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: group, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: kmsg.StringPtr("earliest")}}}}}
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("change the settings of %s: %w", group, err)
	}
	return nil
}

// shareWork has the time until a group's first record, and the time and the server's CPU time from then on.
type shareWork struct{ first, rest, cpu time.Duration }

// workOff returns when the members of a group have accepted all records, and the server has confirmed it.
func workOff(ctx context.Context, srv *server, group, topic string, records int) (w shareWork, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	polling, stop := context.WithCancel(ctx)
	defer stop()
	var accepted atomic.Int64
	var first sync.Once
	var all sync.WaitGroup
	began := time.Now()
	for range shareMembers {
		cl, err := client(srv, kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.ShareMaxRecords(500), kgo.FetchMaxWait(100*time.Millisecond),
			kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
				if err := results.Error(); err != nil {
					cancel(err)
				}
			}))
		if err != nil {
			return w, err
		}
		defer cl.Close()
		all.Go(func() {
			for polling.Err() == nil {
				fetches := cl.PollFetches(polling)
				if err := fetches.Err(); err != nil && !errors.Is(err, context.Canceled) {
					cancel(err)
				}
				if n := fetches.NumRecords(); n > 0 {
					first.Do(func() { w.first, w.cpu = time.Since(began), srv.cpu() })
					cl.MarkAcks(kgo.AckAccept)
					if accepted.Add(int64(n)) >= int64(records) {
						stop()
					}
				}
			}
			if err := cl.FlushAcks(ctx); err != nil {
				cancel(err)
			}
		})
	}
	all.Wait()
	w.rest, w.cpu = time.Since(began)-w.first, srv.cpu()-w.cpu
	return w, context.Cause(ctx)
}
