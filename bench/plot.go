//go:build linux

package main

import (
	"bytes"
	"fmt"
	"html"
	"math"
	"os"
	"slices"
)

// A course has the p99 of each second of one turn, in milliseconds.
type course struct {
	what string
	p99  []float64
}

// writePlot writes the picture of a suite, if that has lasting loads.
func writePlot(suite string, columns []*results) error {
	if len(columns[0].courses) == 0 {
		return nil
	}
	return os.WriteFile("docs/images/latency-"+suite+".svg", plot(columns), 0o644)
}

// The measures of a plot, in pixels.
const (
	plotWidth, plotLeft, plotRight, plotTop = 880, 70, 860, 36
	panelHeight, decade, decades            = 176, 30, 4
)

var plotColours = []string{"#0b6e4f", "#b3541e", "#3b6fb6", "#999"}

// plot draws a panel for each load, with a line for each turn of each system, in SVG.
func plot(columns []*results) []byte {
	var loads []string
	for _, c := range columns[0].courses {
		if !slices.Contains(loads, c.what) {
			loads = append(loads, c.what)
		}
	}
	var b bytes.Buffer
	beginSVG(&b, plotWidth, plotTop+len(loads)*panelHeight, "The p99 of each second, with a line for each turn")
	for i, r := range columns {
		fmt.Fprintf(&b, `<text x="%d" y="24" fill="%s" font-weight="bold">━ %s</text>`+"\n",
			plotRight-110*(len(columns)-i), plotColours[i], html.EscapeString(r.heading))
	}
	for i, what := range loads {
		drawPanel(&b, plotTop+i*panelHeight, what, columns)
	}
	b.WriteString("</svg>\n")
	return b.Bytes()
}

func drawPanel(b *bytes.Buffer, top int, what string, columns []*results) {
	seconds, bottom := 1, top+28+decades*decade
	turns := make([][]course, len(columns))
	for i, r := range columns {
		for _, c := range r.courses {
			if c.what == what {
				turns[i], seconds = append(turns[i], c), max(seconds, len(c.p99))
			}
		}
	}
	x := func(second int) int { return plotLeft + (plotRight-plotLeft)*second/seconds }
	y := func(ms float64) int { return bottom - int(decade*min(max(math.Log10(ms), 0), decades)) }
	fmt.Fprintf(b, `<text x="12" y="%d" font-weight="bold">%s</text>`+"\n", top+14, html.EscapeString(what))
	for i := range decades + 1 {
		ms := math.Pow10(i)
		fmt.Fprintf(b, `<path d="M%d %dH%d" stroke="#e4e4e4"/><text x="%d" y="%d" text-anchor="end">%s ms</text>`+"\n",
			plotLeft, y(ms), plotRight, plotLeft-4, y(ms)+4, thousands(int(ms)))
	}
	for second := 0; second <= seconds; second += 5 {
		fmt.Fprintf(b, `<text x="%d" y="%d" text-anchor="middle">%d s</text>`+"\n", x(second), bottom+16, second)
	}
	for i := range slices.Backward(turns) { // the first system is on top
		for _, c := range turns[i] {
			fmt.Fprintf(b, `<polyline fill="none" stroke="%s" stroke-width="1.5" points="`, plotColours[i])
			for second, ms := range c.p99 {
				fmt.Fprintf(b, "%d,%d ", x(second+1), y(ms))
			}
			b.WriteString("\"/>\n")
		}
	}
}
