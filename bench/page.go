//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
)

const pagePath, picturePath = "docs/reference/benchmarks.md", "docs/images/ratios.svg"

// part returns the place of the text that the benchmark writes between "<!-- NAME -->" and "<!-- end -->".
func part(page, name string) (from, to int, _ error) {
	mark := "<!-- " + name + " -->\n"
	before, rest, _ := strings.Cut(page, mark)
	text, _, ok := strings.Cut(rest, "<!-- end -->")
	if !ok {
		return 0, 0, fmt.Errorf("%s has no place for %s", pagePath, name)
	}
	return len(before + mark), len(before + mark + text), nil
}

func withPart(page, name, text string) (string, error) {
	from, to, err := part(page, name)
	if err != nil {
		return "", err
	}
	return page[:from] + "\n" + text + "\n" + page[to:], nil
}

// writePage replaces a part of the page, and then what it derives from all its tables.
func writePage(name, text string) error {
	old, err := os.ReadFile(pagePath)
	if err != nil {
		return err
	}
	page, err := withPart(string(old), name, text)
	if err != nil {
		return err
	}
	if page, err = withPart(page, "not ahead", notAhead(ratiosOf(page))); err != nil {
		return err
	}
	if page, err = withPart(page, "summary", summary(page)); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(pagePath, []byte(page), 0o644), os.WriteFile(picturePath, picture(ratiosOf(page)), 0o644))
}

// A ratio is a row that compares klamm with Kafka's default.
type ratio struct {
	section, name string
	value         float64
}

var ratioRow = regexp.MustCompile(`^\| ([^|]+), [^|,]+ \|[^|]*\|[^|]*\| \*\*([0-9.]+)\*\* \|`)

func ratiosOf(page string) (all []ratio) {
	if from, to, err := part(page, "summary"); err == nil { // it repeats other rows
		page = page[:from] + page[to:]
	}
	section := ""
	for line := range strings.Lines(page) {
		if heading, ok := strings.CutPrefix(line, "## "); ok {
			section = strings.TrimSpace(heading)
		}
		if row := ratioRow.FindStringSubmatch(line); row != nil {
			value, _ := strconv.ParseFloat(row[2], 64)
			all = append(all, ratio{section, row[1], value})
		}
	}
	return all
}

// isAhead leaves out ratios that are within the noise.
func (r ratio) isAhead() bool { return r.value > 1.1 }

func notAhead(all []ratio) string {
	text := "| table | row | ratio |\n|---|---|--:|\n"
	for _, r := range all {
		if !r.isAhead() {
			text += fmt.Sprintf("| %s | %s | %.1f |\n", r.section, r.name, r.value)
		}
	}
	return text
}

// mainRows are the rows that matter most: the part with each one, its name there, and its name in the summary.
var mainRows = [][3]string{
	{"lasting", "60 MB/s: p99, ms", "p99 of an acknowledgement at a lasting 60 MB/s, ms"},
	{"replicated", "20 MB/s: p99, ms", "the same with three replicas at 20 MB/s, ms"},
	{"records", "produce 1 KiB: rate, MB/s", "one producer with records of 1 KiB, MB/s"},
	{"records", "produce 100 B to 100 partitions: rate, MB/s", "records of 100 B to 100 partitions, MB/s"},
	{"consume", "consume: CPU per KiB, µs", "CPU to consume 1 KiB, µs"},
	{"records", "5,000 messages a second: p50, ms", "p50 of an acknowledgement at 5,000 messages a second, ms"},
	{"records", "RSS after these loads, MiB", "memory after load, MiB"},
	{"start", "start, until a record is acknowledged, ms", "start, until a record is acknowledged, ms"},
	{"control", "kill -9 of the controller: each has taken a record, ms", "failover of 1,000 partitions after kill -9, ms"},
	{"lasting", "a purge of 5 GB: its own time, s", "removal of a deleted topic of 5 GB beside producers, s"},
}

// summary returns a table with the medians of mainRows.
func summary(page string) string {
	text := "|  | klamm | Kafka 4.4 | ratio | Kafka with syncs | ratio |\n| --- | --: | --: | --: | --: | --: |\n"
	for _, r := range mainRows {
		from, to, _ := part(page, r[0])
		_, row, found := strings.Cut(page[from:to], "\n| "+r[1]+" | ")
		if !found { // the test of the page reports that
			continue
		}
		row, _, _ = strings.Cut(row, "\n")
		cells := make([]string, 5)
		for i, cell := range strings.SplitN(row, "|", len(cells)+1) {
			if words := strings.Fields(cell); i < len(cells) && len(words) > 0 {
				cells[i] = words[0]
			}
		}
		if !strings.HasPrefix(cells[4], "**") { // the table has other columns there
			clear(cells[3:])
		}
		text += fmt.Sprintf("| %s | %s |\n", r[2], strings.Join(cells, " | "))
	}
	return text
}
