package console

import (
	"fmt"
	"html/template"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// functions are the functions of the templates. Those that return template.HTML write numbers and fixed text, and
// escape everything else.
var functions = template.FuncMap{
	"chart": chart, "lines": lines, "bars": bars, "spark": spark, "disk": disk, "share": share, "bar": bar, "leads": leads, "wait": wait, "colored": colored, "late": late, "drawTerms": drawTerms, "drawRecords": drawRecords,
	"clientLink": clientAddress, "firstAndMore": ops.FirstAndMore,
	"schemaLink": schemaAddress, "schemaType": schemaType,
	"waysLink":     waysAddress,
	"columns":      columns,
	"consumerLag":  consumerLag,
	"names":        func(s klammapi.TopicSelection) string { return firstNames(s.Names(), s.Matches) + "." },
	"ruleSentence": sentenceOf, "createACL": createACLAddress, "deleteACL": deleteACLAddress,
	"shortWho":    ops.UserName,
	"operations":  func() []string { return aclOperations },
	"kinds":       func() []string { return resourceKinds },
	"quotaLimits": func() []string { return quotaLimits },
	"quotaBar":    func(part float64) template.HTML { return bar(min(part, 1), 1.0) },
	"engine":      engine, "renamed": renamed, "command": shell.Command,
	"who": who, "actor": actor, "told": told,
	"writer":      ops.WriterName,
	"rowsShown":   func(all int) int { return min(all, rowsShown) },
	"rowsLeftOut": func(all int) int { return max(all-rowsShown, 0) },
	"release": func(version string) string { // without the commit
		release, _, _ := strings.Cut(version, " ")
		return release
	},
	"topicLink": topicAddress, "groupLink": groupAddress, "undo": previewAddress, "typed": withUnit, "latest": latest, "figure": figure, "perSecond": func(v any) string { return klammapi.Bytes(number(v)).String() + "/s" },
	"count":  func(n any) string { return klammapi.Count(number(n)).String() },
	"plural": func(n any, noun string) string { return klammapi.Plural(int(number(n)), noun) },
	"rate":   klammapi.Decimal, "join": func(s []string) string { return strings.Join(s, ", ") },
	"clock": clock, "millis": millis, "when": when, "manual": linkManual, "endingIn": endingIn,
	"ago":   func(now, t time.Time) string { return klammapi.Duration(max(now.Sub(t), 0).Truncate(time.Second)) },
	"until": func(now, t time.Time) string { return klammapi.Duration(max(t.Sub(now), 0).Truncate(time.Minute)) },
	"span":  func(d time.Duration) string { return klammapi.Duration(d) },
	"each": func(d time.Duration) string { // "an hour", "5 min"
		if words, ok := map[time.Duration]string{time.Minute: "a minute", time.Hour: "an hour", 24 * time.Hour: "a day", 7 * 24 * time.Hour: "a week"}[d]; ok {
			return words
		}
		return "in " + klammapi.Duration(d)
	},
	"duration": short,
	"sub":      func(a, b any) int64 { return int64(number(a)) - int64(number(b)) },
	"has":      func(list klammapi.Brokers, id int32) bool { return slices.Contains(list, id) },
	"away":     func(b klammapi.Broker) bool { return b.Address == klammapi.AwayAddress },
	"used":     func(b klammapi.Broker) float64 { return b.FullestDisk() / 100 },
	"volume":   drawVolume,
	"percent":  func(f float64) string { return fmt.Sprintf("%.0f %%", 100*f) },
}

func number(v any) float64 {
	switch n := v.(type) {
	case int:
		return float64(n)
	case int32:
		return float64(n)
	case int64:
		return float64(n)
	case klammapi.Count:
		return float64(n)
	case klammapi.Bytes:
		return float64(n)
	case float64:
		return n
	}
	panic(fmt.Sprintf("a template counts a %T", v))
}

// short returns a duration with two digits: "0.4 ms", "12 ms", "1.5 s".
func short(d time.Duration) string {
	ms := milliseconds(d)
	switch {
	case ms < .05:
		return "0 ms"
	case ms < 9.95:
		return fmt.Sprintf("%.1f ms", ms)
	case ms < 999.5:
		return fmt.Sprintf("%.0f ms", ms)
	case d < 9950*time.Millisecond:
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	return klammapi.Duration(d.Round(time.Second))
}

// who returns the readable form of a principal: "mira" for User:mira. It is "" for clients without a login.
func who(principal string) string {
	if principal == "User:ANONYMOUS" {
		return ""
	}
	return strings.TrimPrefix(principal, "User:")
}

// engine returns a short form of the engine's description, without addresses and paths.
func engine(text string) string {
	if strings.HasPrefix(text, "etcd member") || strings.HasPrefix(text, "embedded etcd") {
		return "etcd in the brokers"
	}
	short, _, _ := strings.Cut(text, ",")
	short, _, _ = strings.Cut(short, " at ")
	return short
}

// figure returns an amount with its unit in small letters.
func figure(text string) template.HTML {
	n, unit, _ := strings.Cut(text, " ")
	return template.HTML(template.HTMLEscapeString(n) + "<small>" + template.HTMLEscapeString(unit) + "</small>")
}

// icons have a size of 16 by 16.
var icons = map[string]string{
	"overview":   `<path d="M2 9.5 5 6l3 4 2.5-5L14 9"/><path d="M2 13.5h12"/>`,
	"brokers":    `<rect x="2" y="2.5" width="12" height="4.5" rx="1.2"/><rect x="2" y="9" width="12" height="4.5" rx="1.2"/><path d="M4.7 4.8h.01M4.7 11.3h.01"/>`,
	"clients":    `<path d="M6 2v3M10 2v3M4 5h8v2.500a4 4 0 0 1-8 0zM8 11.500V14"/>`,
	"connect":    `<circle cx="3.5" cy="8" r="2"/><circle cx="12.5" cy="4" r="2"/><circle cx="12.5" cy="12" r="2"/><path d="m5.5 7.2 5-2.4M5.5 8.8l5 2.4"/>`,
	"topics":     `<path d="M2 4h12M2 8h12M2 12h8"/>`,
	"schemas":    `<path d="M5.5 2.5C4 2.5 4 3.5 4 5s0 3-2 3c2 0 2 1.5 2 3s0 2.5 1.5 2.5M10.5 2.5C12 2.5 12 3.5 12 5s0 3 2 3c-2 0-2 1.5-2 3s0 2.5-1.5 2.5"/>`,
	"groups":     `<circle cx="5.5" cy="5.5" r="2.3"/><path d="M1.5 13c.3-2.4 1.9-3.8 4-3.8s3.7 1.4 4 3.8M10.3 3.5a2.3 2.3 0 0 1 0 4M12 9.6c1.5.5 2.3 1.7 2.5 3.4"/>`,
	"deletions":  `<path d="M2.5 4.2h11M6 4V2.5h4V4M4 4.5l.6 9h6.8l.6-9M6.7 7v4M9.3 7v4"/>`,
	"controller": `<circle cx="8" cy="8" r="2.2"/><path d="M8 1.8v4M8 10.2v4M1.8 8h4M10.2 8h4"/>`,
	"moves":      `<path d="M2 5.5h10M9.5 3 12 5.5 9.5 8M14 10.5H4M6.5 8 4 10.5 6.5 13"/>`,
	"access":     `<circle cx="5.5" cy="8" r="3"/><path d="M8.5 8H14v2.5M11.5 8v2"/>`,
	"audit":      `<path d="M4 1.8h6l2.5 2.5v9.9H4zM6.5 7h4M6.5 10h4"/>`,
	"manual":     `<path d="M8 4C6.5 2.8 4 2.8 2 3v9.5c2-.2 4.5-.2 6 1 1.5-1.2 4-1.2 6-1V3c-2-.2-4.5-.2-6 1v9.5"/>`,
	"more":       `<path d="M2.5 4.5h11M2.5 8h11M2.5 11.5h11"/>`,
	"lock":       `<rect x="3.5" y="7" width="9" height="6.5" rx="1.5"/><path d="M5.5 7V5a2.5 2.5 0 0 1 5 0v2"/>`,
	"search":     `<circle cx="7" cy="7" r="4.5"/><path d="m10.5 10.5 3.5 3.5"/>`,
	"theme":      `<path d="M13 9.5A5.5 5.5 0 0 1 6.5 3 5.5 5.5 0 1 0 13 9.5z"/>`,
	"plus":       `<path d="M8 3v10M3 8h10"/>`,
	"undo":       `<path d="M5.5 3 2.5 6l3 3M2.5 6h7a4 4 0 0 1 0 8H6"/>`,
}

func icon(name string) string {
	return `<svg viewBox="0 0 16 16" fill="none" stroke="currentColor" stroke-width="1.4" stroke-linecap="round" stroke-linejoin="round" aria-hidden="true">` + icons[name] + `</svg>`
}

// nice returns a round number that is at least v.
func nice(v float64) float64 {
	if v <= 0 {
		return 1
	}
	unit := math.Pow(10, math.Floor(math.Log10(v)))
	for _, k := range []float64{1, 1.5, 2, 3, 4, 5, 8} {
		if k*unit >= v {
			return k * unit
		}
	}
	return 10 * unit
}

const (
	chartWidth  = 300
	chartHeight = 56
	chartPoints = 120
)

// thinned returns at most chartPoints values. Each is the largest of its neighbours, so that no peak is lost.
func thinned(values []float64) []float64 {
	step := (len(values) + chartPoints - 1) / chartPoints
	if step <= 1 {
		return values
	}
	var out []float64
	for part := range slices.Chunk(values, step) {
		out = append(out, slices.Max(part))
	}
	return out
}

// line returns the SVG path of values with a width and height.
func line(values []float64, top, width, height float64) string {
	var b strings.Builder
	var number [24]byte
	for i, v := range values {
		x := width
		if len(values) > 1 {
			x = float64(i) / float64(len(values)-1) * width
		}
		if i == 0 {
			b.WriteByte('M')
		} else {
			b.WriteByte('L')
		}
		b.Write(strconv.AppendFloat(number[:0], x, 'f', 1, 64))
		b.WriteByte(' ')
		b.Write(strconv.AppendFloat(number[:0], height-v/top*height, 'f', 1, 64))
	}
	return b.String()
}

// unitOf returns a value of a chart with its unit. It scales "B/s".
func unitOf(v float64, unit string) string {
	if unit == "B/s" {
		return klammapi.Bytes(v).String() + "/s"
	}
	amount := strings.TrimSuffix(klammapi.Decimal(v), ".0")
	if amount == "1" && unit == "records" {
		unit = "record"
	}
	return strings.TrimSpace(amount + " " + unit)
}

// frameOf adds the scale above a chart and the times below it.
func frameOf(drawing string, top float64, since time.Time, unit, label, now string, values []float64) template.HTML {
	var data strings.Builder
	for i, v := range values {
		if i > 0 {
			data.WriteByte('|')
		}
		data.WriteString(unitOf(v, unit))
	}
	esc := template.HTMLEscapeString
	half := since.Add(time.Since(since) / 2)
	return template.HTML(fmt.Sprintf(`<figure class="hour" data-v="%s"><span class="scale">%s</span><svg viewBox="0 0 %d %d" preserveAspectRatio="none" role="img" aria-label="%s, now %s"><path class="gridline" d="M0 0H%d M0 %d H%d M0 %d H%d"/>%s</svg>`+
		`<figcaption><span>%s</span><span>%s</span><span>now</span></figcaption></figure>`,
		esc(data.String()), esc(unitOf(top, unit)), chartWidth, chartHeight, esc(label), esc(now), chartWidth, chartHeight/2, chartWidth, chartHeight, chartWidth, drawing,
		since.UTC().Format("15:04 MST"), half.UTC().Format("15:04")))
}

const noChart = template.HTML(`<p class="dim chart-empty">The chart begins now.</p>`)

// endingIn replaces the last sample with the present value, if that is known. The sample can be 20 seconds older than
// the figure above its chart.
func endingIn(samples []float64, now any) []float64 {
	if len(samples) == 0 || number(now) < 0 {
		return samples
	}
	return append(slices.Clone(samples[:len(samples)-1]), number(now))
}

// chart draws one series of values with a filled area.
func chart(values []float64, since time.Time, color, unit, label string) template.HTML {
	if len(values) < 2 {
		return noChart
	}
	v := thinned(values)
	top := nice(slices.Max(v))
	path := line(v, top, chartWidth, chartHeight)
	return frameOf(fmt.Sprintf(`<path class="under %s" d="%sL%d %dL0 %dZ"/><path class="line %s" d="%s" vector-effect="non-scaling-stroke"/>`, color, path, chartWidth, chartHeight, chartHeight, color, path),
		top, since, unit, label, unitOf(latest(values), unit), v)
}

// lines draws two series of values on one scale.
func lines(a, b []float64, since time.Time, colorA, colorB, unit, label string) template.HTML {
	if len(a) < 2 || len(b) < 2 {
		return noChart
	}
	x, y := thinned(a), thinned(b)
	top := nice(max(slices.Max(x), slices.Max(y)))
	var out strings.Builder
	for _, s := range []struct {
		values []float64
		color  string
	}{{x, colorA}, {y, colorB}} {
		fmt.Fprintf(&out, `<path class="line %s" d="%s" vector-effect="non-scaling-stroke"/>`, s.color, line(s.values, top, chartWidth, chartHeight))
	}
	return frameOf(out.String(), top, since, unit, label, unitOf(latest(a), unit), x)
}

// moment is the value of a single event.
type moment struct {
	at    time.Time
	value float64
}

// eventSlots is the number of bars for events.
const eventSlots = 50

// slotsOf divides a time span evenly, and returns the largest value in each part; -1 for a part without events.
func slotsOf(events []moment, since, now time.Time) []float64 {
	slots := slices.Repeat([]float64{-1}, eventSlots)
	for _, e := range events {
		i := min(max(int(float64(e.at.Sub(since))/float64(max(now.Sub(since), 1))*eventSlots), 0), eventSlots-1)
		slots[i] = max(slots[i], e.value)
	}
	return slots
}

// bars draws single events at their times. The oldest is first.
func bars(events []moment, since time.Time, unit, label string) template.HTML {
	if len(events) == 0 {
		return noChart
	}
	const width = float64(chartWidth) / eventSlots
	v := slotsOf(events, since, time.Now())
	top := nice(slices.Max(v))
	var out strings.Builder
	for i, x := range v {
		if v[i] = max(x, 0); x >= 0 {
			h := max(x/top*chartHeight, 1)
			fmt.Fprintf(&out, `<rect class="c1" x="%.1f" y="%.1f" width="%.1f" height="%.1f"/>`, float64(i)*width, chartHeight-h, width*.75, h)
		}
	}
	return frameOf(out.String(), top, since, unit, label, unitOf(events[len(events)-1].value, unit), v)
}

// spark draws a small chart without a scale, for the row of a table.
func spark(values []float64, color string) template.HTML {
	if len(values) < 2 {
		return ""
	}
	v := thinned(values)
	path := line(v, nice(slices.Max(v))*1.05, chartWidth, 20)
	return template.HTML(fmt.Sprintf(`<svg class="spark" viewBox="0 0 %d 20" preserveAspectRatio="none" aria-hidden="true"><path class="under %s" d="%sL%d 20L0 20Z"/><path class="line %s" d="%s" vector-effect="non-scaling-stroke"/></svg>`,
		chartWidth, template.HTMLEscapeString(color), path, chartWidth, template.HTMLEscapeString(color), path))
}

// disk draws the use of a broker's fullest disk: live data, deleted topics, and the limit above which deleted topics
// are removed.
func disk(b brokerCard, limit float64) template.HTML {
	if b.Total <= 0 {
		return ""
	}
	fullest := klammapi.Volume{Total: b.Total, Free: b.Free, Trash: b.Trash}
	for _, v := range b.Volumes {
		if v.UsedPercent() >= fullest.UsedPercent() {
			fullest = v
		}
	}
	return drawVolume(fullest, limit)
}

func drawVolume(v klammapi.Volume, limit float64) template.HTML {
	used, trash := v.UsedPercent(), 100*float64(v.Trash)/float64(max(v.Total, 1))
	mark := ""
	if limit > 0 && limit < 100 {
		mark = fmt.Sprintf(`<path class="limit" d="M%.1f 0V6" vector-effect="non-scaling-stroke"/>`, limit)
	}
	return template.HTML(fmt.Sprintf(`<svg class="meter" viewBox="0 0 100 6" preserveAspectRatio="none" role="img" aria-label="%.0f %% full, %.0f %% deleted topics"><rect width="100" height="6"/><rect class="part" width="%.2f" height="6"/><rect class="trash" x="%.2f" width="%.2f" height="6"/>%s</svg>`,
		used, trash, max(used-trash, 0), max(used-trash, 0), trash, mark))
}

// share draws a share from 0 to 1. Below a fifth it shows that little is left.
func share(part float64) template.HTML {
	class := "part"
	if part < .2 {
		class = "trash"
	}
	return template.HTML(fmt.Sprintf(`<svg class="meter" viewBox="0 0 100 6" preserveAspectRatio="none" aria-hidden="true"><rect width="100" height="6"/><rect class="%s" width="%.1f" height="6"/></svg>`, class, 100*min(max(part, 0), 1)))
}

// bar draws a value beside the largest one.
func bar(v, most any) template.HTML {
	part := 0.0
	if m := number(most); m > 0 {
		part = max(number(v), 0) / m
	}
	return template.HTML(fmt.Sprintf(`<svg class="bar-line" viewBox="0 0 100 10" preserveAspectRatio="none" aria-hidden="true"><rect width="%.1f" height="10" rx="1"/></svg>`, 100*part))
}

// leads draws the number of partitions that a broker leads, with a mark at the preferred number.
func leads(n, prefers, most int) template.HTML {
	scale := 100 / float64(max(most, 1))
	return template.HTML(fmt.Sprintf(`<svg class="bar-line track" viewBox="0 0 100 10" preserveAspectRatio="none" role="img" aria-label="%s of %s"><rect class="rest" width="100" height="10"/><rect width="%.1f" height="10"/><path class="mark" d="M%.1f 0V10" vector-effect="non-scaling-stroke"/></svg>`,
		strconv.Itoa(n), strconv.Itoa(prefers), float64(n)*scale, min(float64(prefers)*scale, 99.5)))
}

// wait draws the waiting and the working time of an event, relative to the longest.
func wait(waited, worked, most time.Duration) template.HTML {
	scale := 100 / float64(max(most, 1))
	a, b := float64(waited)*scale, float64(worked)*scale
	return template.HTML(fmt.Sprintf(`<svg class="bar-line" viewBox="0 0 100 10" preserveAspectRatio="none" aria-hidden="true"><rect class="q" width="%.2f" height="10"/><rect x="%.2f" width="%.2f" height="10"/></svg>`, a, a, max(b, .4)))
}
