//go:build linux

package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// perfTestSuite checks the first rows of recordSuite and consumeSuite with Kafka's own load programs.
var perfTestSuite = suite{name: "perf-test", layout: recordSuite.layout, systems: []system{klamm, kafka4}, rounds: 3,
	offPage: true, setUp: addUser,
	loads: []load{
		{name: "produce", turn: producerPerfTest("produce 1 KiB", direct)},
		{name: "produce-tls", turn: producerPerfTest("produce 1 KiB over TLS", secured)},
		{name: "consume", turn: consumerPerfTest("consume", direct)},
		{name: "consume-tls", turn: consumerPerfTest("consume over TLS", secured)},
	}}

func producerPerfTest(what string, r route) work {
	return func(ctx context.Context, c *cluster) error {
		payloads := filepath.Join(c.dir, "payloads")
		if err := os.WriteFile(payloads, bytes.Join(kibEvents(), []byte("\n")), 0o600); err != nil {
			return err
		}
		return c.withTopic(ctx, topicSpec{partitions: partitions}, func(topic string) error {
			return c.perfTest(ctx, what, r, storedRecords/3, "ProducerPerformance", "--topic", topic, "--throughput", "-1",
				"--payload-file", payloads)
		})
	}
}

func consumerPerfTest(what string, r route) work {
	return func(ctx context.Context, c *cluster) error {
		if err := fillStored(ctx, c); err != nil {
			return err
		}
		return c.perfTest(ctx, what, r, storedRecords, "ConsumerPerformance", "--topic", storedTopic, "--group", c.newName())
	}
}

func (c *cluster) perfTest(ctx context.Context, what string, r route, records int64, class string, args ...string) error {
	file, config := filepath.Join(c.dir, "client.properties"), []string{fmt.Sprint("batch.size=", batchBytes), "group.protocol=consumer"}
	if r.tls {
		config = append(config, "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512", "ssl.truststore.type=PEM",
			"ssl.truststore.location="+filepath.Join(c.opts.dir, caFile),
			fmt.Sprintf("sasl.jaas.config=%s required username=%q password=%q;", scramModule, appUser, appPassword))
	}
	if err := writeLines(file, config...); err != nil {
		return err
	}
	command, before := c.java(kafka4.release, "512M", "org.apache.kafka.tools."+class, "--bootstrap-server", c.seed(r),
		"--command-config", file, "--num-records", fmt.Sprint(records)), c.cpu()
	out, err := output(ctx, append(command, args...)...)
	if err != nil {
		return err
	}
	if !strings.Contains(out, fmt.Sprint(records/1000)) || strings.Contains(out, "WARNING") {
		return fmt.Errorf("%s has not moved %d records:\n%s", class, records, out)
	}
	c.add(what+": CPU per record", "µs", usage{n: records, cpu: c.cpu() - before}.microsEach())
	return nil
}
