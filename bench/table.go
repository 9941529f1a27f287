//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
)

// A figure is a row of a table. More is better for rates, and less for all others.
type figure struct{ name, unit string }

// cost returns a value for which less is better.
func (f figure) cost(v float64) float64 {
	if strings.HasSuffix(f.unit, "/s") {
		return 1 / v
	}
	return v
}

// results are a column of a table.
type results struct {
	heading string
	figures []figure // in the order of their first values
	values  map[figure][]float64
	warming []figure // the system was not warm for them in time
	courses []course
}

func newResults(heading string) *results {
	return &results{heading: heading, values: map[figure][]float64{}}
}

func (r *results) add(name, unit string, v float64) {
	f := figure{name, unit}
	if r.values[f] == nil {
		r.figures = append(r.figures, f)
	}
	r.values[f] = append(r.values[f], v)
}

// cell returns the median with the lowest and the highest value.
func (r *results) cell(f figure) string {
	v := r.values[f]
	if len(v) == 0 {
		return ""
	}
	text := number(median(v))
	if len(v) > 1 {
		text += fmt.Sprintf(" (%s to %s)", number(slices.Min(v)), number(slices.Max(v)))
	}
	if slices.Contains(r.warming, f) {
		text += " †"
	}
	return text
}

// table returns Markdown. The second column, and that of Kafka with syncs, are followed by a ratio. It says how many
// times better the first column is.
func table(columns []*results) string {
	if len(columns) == 0 {
		return ""
	}
	var b strings.Builder
	row := func(first string, cell, ratio func(*results) string) {
		b.WriteString("| " + first)
		for i, c := range columns {
			b.WriteString(" | " + cell(c))
			if i == 1 || i > 1 && c.heading == kafkaSynced.name {
				b.WriteString(" | " + ratio(c))
			}
		}
		b.WriteString(" |\n")
	}
	all := func(text string) func(*results) string { return func(*results) string { return text } }
	row("", func(r *results) string { return r.heading }, all("ratio"))
	row("---", all("--:"), all("--:"))
	for _, f := range columns[0].figures {
		row(f.name+", "+f.unit, func(r *results) string { return r.cell(f) }, func(r *results) string {
			if r.values[f] == nil {
				return ""
			}
			return fmt.Sprintf("**%.1f**", f.cost(median(r.values[f]))/f.cost(median(columns[0].values[f])))
		})
	}
	return b.String()
}

// median returns the median of at least one value.
func median(values []float64) float64 {
	v := slices.Sorted(slices.Values(values))
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

func percentile(values []float64, p float64) float64 {
	return slices.Sorted(slices.Values(values))[int(float64(len(values))*p/100)]
}

func number(v float64) string {
	switch {
	case v >= 100:
		return thousands(int(v + 0.5))
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.2f", v)
	}
}

// thousands writes a number with commas.
func thousands(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", thousands(n/1000), n%1000)
}
