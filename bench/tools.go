//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

// toolSuite times the commands that read or write records. A load has those that share a topic or a file.
var toolSuite = suite{name: "tools", systems: []system{klamm}, rounds: 1, table: toolTable,
	layout: layout{brokers: 1, settings: append(slices.Clone(deleteAtOnce), "schema.registry.listen="+loopback+":0")},
	loads: []load{
		forEachSize("produce", producePlain), forEachSize("keys", produceKeys), forEachSize("consume", consumeValues),
		forEachSize("filter", consumeFiltered),
		forEachSize("json", printAndWriteBack("json")), forEachSize("yaml", printAndWriteBack("yaml")),
		forEachSize("avro", withSchema("Avro", "order.avsc", orderAvro)),
		forEachSize("protobuf", withSchema("Protobuf", "order.proto", orderProtobuf)),
		forEachSize("json-schema", withSchema("JSON Schema", "order.json", orderJSONSchema)),
		forEachSize("copy", copyTopic), forEachSize("export", exportAndImport), forEachSize("console", consoleTools),
		forFirstSize("first-record", firstRecord), forFirstSize("many-types", manyTypes),
	}}

func producePlain(t *toolTurn) error {
	return errors.Join(
		t.write("produce", t.file, func(topic string) []string { return t.klamm("produce", topic) }),
		t.write("produce", t.file, func(topic string) []string { return t.kcat("-P", "-t", topic) }))
}

func produceKeys(t *toolTurn) error {
	const row = "produce with keys"
	file := t.scratch("keyed")
	if _, err := writeOrders(file, t.size, true); err != nil {
		return err
	}
	return errors.Join(
		t.write(row, file, func(topic string) []string { return t.klamm("produce", topic, "-K", "\t") }),
		t.write(row, file, func(topic string) []string { return t.kcat("-P", "-t", topic, "-K", "\t") }))
}

func consumeValues(t *toolTurn) error {
	const format = `%p %o %T %k %s\n`
	topic, err := t.stored()
	if err != nil {
		return err
	}
	return errors.Join(
		t.read("consume", t.all, t.klamm("consume", topic)),
		t.read("consume", t.all, t.kcat("-Ceq", "-t", topic)),
		t.read("consume --format", t.all, t.klamm("consume", topic, "--format", format)),
		t.read("consume --format", t.all, t.kcat("-Ceq", "-t", topic, "-f", format)))
}

func consumeFiltered(t *toolTurn) error {
	topic, err := t.stored()
	if err != nil {
		return err
	}
	return errors.Join(
		t.read("consume --filter WORD", t.withWord, t.klamm("consume", topic, "--filter", wantedCity)),
		t.read("consume --filter EXPRESSION", t.matching, t.klamm("consume", topic, "--filter", wantedOrders)))
}

func printAndWriteBack(format string) func(*toolTurn) error {
	return func(t *toolTurn) error {
		topic, err := t.stored()
		if err != nil {
			return err
		}
		row, file := "consume -o "+format, t.scratch("printed")
		err = t.readInto(file, row, t.all, t.klamm("consume", topic, "-o", format))
		if err == nil && format == "json" {
			err = t.readInto(t.scratch("printed-by-kcat"), row, t.all, t.kcat("-CeqJ", "-t", topic))
		}
		if err != nil {
			return err
		}
		return t.write("produce --input "+format, file, func(to string) []string {
			return t.klamm("produce", to, "--input", format)
		})
	}
}

func withSchema(format, file, schema string) func(*toolTurn) error {
	return func(t *toolTurn) error {
		return t.withEmptyTopic(partitions, func(topic string) error {
			if _, err := t.addSchema(topic+"-value", file, schema); err != nil {
				return err
			}
			if err := t.writeTo(topic, "produce "+format, t.file, t.klamm("produce", topic)); err != nil {
				return err
			}
			return t.read("consume "+format, t.all, t.klamm("consume", topic))
		})
	}
}

func copyTopic(t *toolTurn) error {
	topic, err := t.stored()
	if err != nil {
		return err
	}
	return t.write("topic copy", "", func(to string) []string { return t.klamm("topic", "copy", topic, to, "--yes") })
}

// exportAndImport checks the export by the records of its import.
func exportAndImport(t *toolTurn) error {
	topic, err := t.stored()
	if err != nil {
		return err
	}
	file := t.scratch("export.jsonl")
	if err := t.read("topic export", 0, t.klamm("topic", "export", topic, file)); err != nil {
		return err
	}
	return t.write("topic import", "", func(to string) []string { return t.klamm("topic", "import", to, file, "--yes") })
}

func consoleTools(t *toolTurn) error {
	const producer, consumer = "kafka-console-producer.sh", "kafka-console-consumer.sh"
	bin, err := filepath.Abs(t.bin)
	if err = cmp.Or(err, os.Symlink(bin, t.scratch(producer)), os.Symlink(bin, t.scratch(consumer))); err != nil {
		return err
	}
	return t.withEmptyTopic(partitions, func(topic string) error {
		where := []string{"--bootstrap-server", t.brokers[0].addr, "--topic", topic}
		if err := t.writeTo(topic, producer, t.file, append([]string{t.scratch(producer)}, where...)); err != nil {
			return err
		}
		return t.read(consumer, t.all,
			append([]string{t.scratch(consumer), "--from-beginning", "--max-messages", fmt.Sprint(t.all)}, where...))
	})
}

// firstRecord reads one record of a topic that has the input four times.
func firstRecord(t *toolTurn) error {
	const row = "the first record of 100 zstd partitions"
	t.size *= 4
	file := t.scratch("keyed")
	if _, err := writeOrders(file, t.size, true); err != nil {
		return err
	}
	return t.withEmptyTopic(100, func(topic string) error {
		if _, err := t.run(file, "", t.klamm("produce", topic, "-K", "\t", "-z", "zstd")); err != nil {
			return err
		}
		return errors.Join(
			t.read(row, 1, t.klamm("consume", topic, "--max-messages", "1")),
			t.read(row, 1, t.kcat("-Ceq", "-t", topic, "-c", "1")))
	})
}

// manyTypes reads small records whose types take turns, and all import the same large file.
func manyTypes(t *toolTurn) error {
	const types, importBytes = 40, 36_000
	common := `syntax = "proto3"; package shop;`
	for i := 0; len(common) < importBytes; i++ {
		common += fmt.Sprintf("\nmessage Part%d { string name = 1; int64 count = 2; repeated double values = 3; }", i)
	}
	return t.withEmptyTopic(partitions, func(topic string) error {
		if _, err := t.addSchema(topic+"-common", "common.proto", common); err != nil {
			return err
		}
		var values [][]byte
		for i := range types {
			schema := fmt.Sprintf(`syntax = "proto3"; package shop; import "common.proto";
				message Event%d { string %s = 1; Part%[1]d part = 2; }`, i, inEachOrder)
			id, err := t.addSchema(fmt.Sprint(topic, "-", i), "event.proto", schema,
				"--reference", "common.proto="+topic+"-common")
			if err != nil {
				return err
			}
			header, _ := new(sr.ConfluentHeader).AppendEncode(nil, id, []int{0}) // it has no errors
			values = append(values, append(header, "\x0a\x03EUR\x12\x06\x0a\x02ab\x10\x07"...))
		}
		all := make([]*kgo.Record, t.all)
		for i := range all {
			all[i] = &kgo.Record{Topic: topic, Value: values[i%types]}
		}
		client, err := kgo.NewClient(kgo.SeedBrokers(t.brokers[0].addr))
		if err != nil {
			return err
		}
		defer client.Close()
		if err := client.ProduceSync(t.ctx, all...).FirstErr(); err != nil {
			return err
		}
		t.label = thousands(t.all) + " records"
		return t.read("consume 40 Protobuf types with one import of 36 kB", t.all, t.klamm("consume", topic))
	})
}

// forEachSize returns a load that repeats its turns with small inputs.
func forEachSize(name string, turn func(*toolTurn) error) load {
	return toolLoad(name, func(ctx context.Context, c *cluster) error {
		for _, size := range c.opts.sizes {
			for range turnsFor(size, c.opts.rounds) {
				if err := c.toolTurn(ctx, size, turn); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func forFirstSize(name string, turn func(*toolTurn) error) load {
	return toolLoad(name, func(ctx context.Context, c *cluster) error { return c.toolTurn(ctx, c.opts.sizes[0], turn) })
}

// toolLoad has no syncs, so that the tool's time is not that of the disk.
func toolLoad(name string, turn work) load {
	return load{name: name, turn: turn, cold: true}.withoutSyncs()
}

// turnsFor returns the turns in one round. If the user has chosen the rounds, each has one.
func turnsFor(size byteSize, rounds int) int {
	if size > 100*megabyte || rounds > 0 {
		return 1
	}
	return 3
}

// The units of the figures of a command. Those of kcat begin with its name.
var toolUnits = []string{"s", "CPU, s", "RSS, MiB"}

// toolTable has a row for each command and input, with the medians of each binary of klamm and those of kcat.
func toolTable(columns []*results) string {
	if len(columns) == 0 {
		return ""
	}
	var b strings.Builder
	row := func(first string, cell func(r *results, heading, unit string) string) {
		b.WriteString("| " + first)
		for _, r := range columns {
			for _, unit := range toolUnits {
				b.WriteString(" | " + cell(r, r.heading, unit))
			}
		}
		for _, unit := range toolUnits {
			b.WriteString(" | " + cell(columns[0], kcat, kcat+unit))
		}
		b.WriteString(" |\n")
	}
	row("", func(_ *results, heading, unit string) string {
		if unit = strings.TrimPrefix(unit, kcat); unit == toolUnits[0] {
			return heading + ", " + unit
		}
		return unit
	})
	row("---", func(*results, string, string) string { return "--:" })
	for _, f := range columns[0].figures {
		if f.unit != toolUnits[0] {
			continue
		}
		row(f.name, func(r *results, _, unit string) string {
			if values := r.values[figure{f.name, unit}]; values != nil {
				return number(median(values))
			}
			return ""
		})
	}
	return b.String()
}
