package main

import (
	"bytes"
	"fmt"
	"html"
	"math"
	"strings"
)

// The layout of the picture, in pixels. It has a chart for each of growthFigures, two in a row.
const (
	chartWidth, chartHeight = 440, 250
	legendHeight            = 36
	plotLeft, plotTop       = 52, 40
	plotWidth, plotHeight   = 356, 160
)

// lineStyles differ in colour and dashes, so that they also differ without colours.
var lineStyles = []string{`stroke="#0b6e4f" stroke-width="3"`, `stroke="#b3541e" stroke-width="2" stroke-dasharray="7 4"`,
	`stroke="#3a5ba0" stroke-width="2" stroke-dasharray="2 3"`}

// growthPicture draws the figures of the step growth against the number of partitions, as SVG.
func growthPicture(sizes []int, columns []*column) []byte {
	var b bytes.Buffer
	width, height := 2*chartWidth, legendHeight+(len(growthFigures)+1)/2*chartHeight
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%[1]d" font-family="sans-serif" font-size="12" fill="#222">`+"\n", width, height)
	fmt.Fprintf(&b, `<title>Costs against the number of partitions</title><rect width="%d" height="%d" fill="#fff"/>`+"\n", width, height)
	for i, c := range columns {
		x := plotLeft + 130*i
		fmt.Fprintf(&b, `<path d="M%d 20h30" %s/><text x="%d" y="24">%s</text>`+"\n", x, lineStyles[i%len(lineStyles)], x+36, html.EscapeString(c.name))
	}
	for i, f := range growthFigures {
		fmt.Fprintf(&b, `<g transform="translate(%d %d)">`+"\n", i%2*chartWidth+plotLeft, legendHeight+i/2*chartHeight+plotTop)
		drawChart(&b, f, sizes, columns)
		b.WriteString("</g>\n")
	}
	b.WriteString("</svg>\n")
	return b.Bytes()
}

// drawChart draws one figure. The sizes are on a logarithmic axis, and the values on a linear one from 0.
func drawChart(b *bytes.Buffer, f figure, sizes []int, columns []*column) {
	const gridLines = 4
	most := 0.0
	for _, c := range columns {
		for _, size := range sizes {
			v, _ := c.median(f.at(size).name)
			most = max(most, v)
		}
	}
	if most == 0 {
		return
	}
	step := roundUp(most / gridLines)
	x := func(size int) float64 {
		return plotWidth * math.Log(float64(size)/float64(sizes[0])) / max(math.Log(float64(sizes[len(sizes)-1])/float64(sizes[0])), 1)
	}
	y := func(v float64) float64 { return plotHeight * (1 - v/(step*gridLines)) }
	fmt.Fprintf(b, `<text y="-16" font-weight="bold" font-size="13">%s, %s</text>`+"\n", html.EscapeString(f.name), f.unit)
	for i := range gridLines + 1 {
		v := float64(i) * step
		fmt.Fprintf(b, `<path d="M0 %.1fh%d" stroke="#ddd"/><text x="-8" y="%.1f" text-anchor="end">%.6g</text>`+"\n", y(v), plotWidth, y(v)+4, v)
	}
	for _, size := range sizes {
		fmt.Fprintf(b, `<text x="%.1f" y="%d" text-anchor="middle">%s</text>`+"\n", x(size), plotHeight+18, thousands(size))
	}
	fmt.Fprintf(b, `<text x="%d" y="%d" text-anchor="middle" fill="#666">partitions, and a tenth as many topics and rules</text>`+"\n", plotWidth/2, plotHeight+36)
	for i, c := range columns {
		var points []string
		for _, size := range sizes {
			if v, ok := c.median(f.at(size).name); ok {
				points = append(points, fmt.Sprintf("%.1f,%.1f", x(size), y(v)))
			}
		}
		fmt.Fprintf(b, `<polyline points="%s" fill="none" %s/>`+"\n", strings.Join(points, " "), lineStyles[i%len(lineStyles)])
	}
}

// roundUp returns the next number that is 1, 2 or 5 times a power of ten.
func roundUp(v float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(v)))
	for _, factor := range []float64{1, 2, 5} {
		if factor*power >= v {
			return factor * power
		}
	}
	return 10 * power
}
