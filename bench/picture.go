//go:build linux

package main

import (
	"bytes"
	"fmt"
	"html"
	"math"
)

// picture draws ratios as bars on a logarithmic axis, in SVG.
func picture(ratios []ratio) []byte {
	const (
		width, top, rowHeight = 880, 52, 16
		even, doubling        = 480, 50 // the place of the ratio 1, and the pixels from there to 2
		least, most           = 0.25, 128
	)
	x := func(ratio float64) float64 { return even + doubling*math.Log2(min(max(ratio, least), most)) }
	var bars, b bytes.Buffer
	y, section := top, ""
	for _, r := range ratios {
		if r.section != section {
			y, section = y+rowHeight+8, r.section
			fmt.Fprintf(&bars, `<text x="12" y="%d" font-weight="bold">%s</text>`+"\n", y, html.EscapeString(section))
		}
		y += rowHeight
		colour, end := "#b3541e", x(r.value)
		if r.isAhead() {
			colour = "#0b6e4f"
		}
		fmt.Fprintf(&bars, `<text x="24" y="%d">%s</text><path d="M%d %dH%.0f" stroke="%s" stroke-width="11"/>`,
			y, html.EscapeString(r.name), even, y-4, end, colour)
		fmt.Fprintf(&bars, `<text x="%.0f" y="%d">%.1f</text>`+"\n", max(end, even)+5, y, r.value)
	}
	beginSVG(&b, width, y+rowHeight, "How many times better klamm is than Kafka 4.4")
	for line := least; line <= most; line *= 2 {
		fmt.Fprintf(&b, `<path d="M%.0f %dV%d" stroke="#e4e4e4"/><text x="%.0[1]f" y="%[4]d" text-anchor="middle">%g</text>`+"\n",
			x(line), top+6, y+6, top, line)
	}
	fmt.Fprintf(&b, `<path d="M%d %dV%d" stroke="#222"/>`+"\n%s</svg>\n", even, top+6, y+6, &bars)
	return b.Bytes()
}

func beginSVG(b *bytes.Buffer, width, height int, title string) {
	fmt.Fprintf(b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%[1]d"`, width, height)
	fmt.Fprintf(b, ` font-family="sans-serif" font-size="12" fill="#222">`+"\n<title>%s</title>\n", title)
	fmt.Fprintf(b, `<rect width="100%%" height="100%%" fill="#fff"/><text x="12" y="24" font-size="15">%s</text>`+"\n", title)
}
