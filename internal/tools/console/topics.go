package console

import (
	"cmp"
	"fmt"
	"html/template"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/tools/console/ownbroker"
)

type topicsPage struct {
	Topics                  []topicRow
	Filter, Sort, Only      string
	All                     bool // with internal topics
	Count, Matches          int
	Skip                    int    // matches before the first row
	Gap                     string // says which figures and topics may be missing; "" for none
	lacksTraffic, lacksLags bool
	stars                   []string
}

// topicLags has the group that is furthest behind in each topic.
type topicLags struct {
	most      map[string]*klammapi.Behind
	isPartial bool // some groups could not be read
}

const (
	// rowsShown is the largest number of rows in a table.
	rowsShown = 200
	// namesAsked limits the names in a query for the broker.
	namesAsked = 3000
	// spareNames replace those that the broker leaves out, such as internal topics.
	spareNames = 20
	unusedFor  = 30 * 24 * time.Hour
)

func topics(r *request) builder {
	asked := topicsPage{Filter: r.query("filter"), All: r.query("all") != "", Sort: r.query("sort"), Only: r.query("only"), stars: r.stars}
	skip, _ := strconv.Atoi(r.query("skip")) // another text skips none
	asked.Skip = max(skip, 0)
	t, behind := r.beginTraffic(), r.beginBehind()
	var largest klammapi.TopicSizes // if the page is sorted by them
	var undecided []string          // topics that may be unused
	selected := begin(r, "topics", func() (*klammapi.TopicSelection, error) {
		if asked.Sort == "size" {
			largest = r.client.LargestTopics(r)
		}
		q, unknown, err := asked.query(r, largest, t, behind)
		undecided = unknown
		if largest = largest[:min(len(largest), len(q.First))]; err != nil {
			return nil, err
		}
		return ownbroker.Of(r.client).SelectTopics(r, q)
	})
	sized := begin(r, "sizes", func() ([]klammapi.Topic, error) {
		s, err := selected.wait()
		if err != nil {
			return nil, err
		}
		return r.withSizes(s.Topics, largest), nil
	})
	return func() (any, error) {
		p := asked
		if err := selected.failure(); err != nil {
			return nil, err
		}
		if !selected.late {
			p.add(selected.value(), sized.value(), t.value(), behind.value())
			p.addGaps(t.value(), undecided)
		} else if counts := r.counts.value(); counts != nil {
			p.count(counts)
		}
		return p, nil
	}
}

// count sets the number of topics while their selection is late.
func (p *topicsPage) count(counts *klammapi.PartitionCounts) {
	if p.Count = counts.Topics; p.All {
		p.Count += counts.Internal
	}
}

// add adds the rows. sized is nil if the sizes are late.
func (p *topicsPage) add(s *klammapi.TopicSelection, sized []klammapi.Topic, t traffic, behind topicLags) {
	if sized == nil {
		sized = s.Topics
	}
	p.Topics, p.Count, p.Matches = t.rows(sized), s.All, s.Matches
	p.lacksTraffic, p.lacksLags = len(t.Without) > 0, behind.isPartial
	for i, row := range p.Topics {
		p.Topics[i].Behind = behind.most[row.Name]
	}
}

// addGaps says what the table may lack. undecided are the topics that may be unused.
func (p *topicsPage) addGaps(t traffic, undecided []string) {
	gaps := []string{t.Gap()}
	if p.lacksLags {
		gaps = append(gaps, "Some groups cannot be read now, so their lag is missing.")
	}
	if len(undecided) > 0 {
		gaps = append(gaps, "Not known, because a partition does not answer: "+klammapi.Some(undecided)+".")
	}
	p.Gap = strings.TrimSpace(strings.Join(gaps, " "))
}

// query returns the selection and the order of the page's topics. It waits only for the parts that decide them.
// undecided are the topics that are left out, although they may be unused.
func (p topicsPage) query(r *request, largest klammapi.TopicSizes, t *part[traffic],
	lag *part[topicLags]) (q klammapi.TopicQuery, undecided []string, err error) {
	q = klammapi.TopicQuery{Text: p.Filter, Internal: p.All, Incomplete: p.Only == "incomplete", OnlyFirst: p.Only == "behind" || p.Only == "unused", Skip: p.Skip, Limit: rowsShown}
	var behind map[string]*klammapi.Behind
	if p.Sort == "behind" || p.Only == "behind" {
		lags, _ := lag.wait()
		behind = lags.most
	}
	switch p.Sort {
	case "size":
		q.First = largest.Names()
	case "written":
		written, _ := t.wait()
		q.First = written.mostWritten()
	case "behind":
		q.First = slices.SortedFunc(maps.Keys(behind), func(a, b string) int {
			return cmp.Or(cmp.Compare(behind[b].Age, behind[a].Age), cmp.Compare(behind[b].Records, behind[a].Records), strings.Compare(a, b))
		})
	}
	var only []string // sorted
	switch p.Only {
	case "behind":
		only = slices.Sorted(maps.Keys(behind))
	case "unused":
		only, undecided, err = r.client.UnusedTopics(r, r.o.Now().Add(-unusedFor))
		undecided = slices.DeleteFunc(undecided, func(name string) bool { return !q.Matches(name, false) })
	}
	q.First = slices.DeleteFunc(slices.Concat(p.stars, q.First, only), func(name string) bool {
		_, wanted := slices.BinarySearch(only, name)
		return q.OnlyFirst && !wanted || !q.Matches(name, false)
	})
	asked := namesAsked
	if p.Sort == "size" && p.Only == "" { // later names are on later pages
		asked = min(asked, min(p.Skip, asked)+rowsShown+len(p.stars)+spareNames)
	}
	q.First = q.First[:min(len(q.First), asked)]
	return q, undecided, err
}

// With returns the address of the page with one parameter changed.
func (p topicsPage) With(key string, value any) string {
	all := map[string]string{"filter": p.Filter, "sort": p.Sort, "only": p.Only}
	if p.All {
		all["all"] = "1"
	}
	all[key] = fmt.Sprint(value)
	return "/topics?" + queryOf(all)
}

// queryOf encodes the parameters that have a value.
func queryOf(parameters map[string]string) string {
	q := url.Values{}
	for key, value := range parameters {
		if value != "" {
			q.Set(key, value)
		}
	}
	return q.Encode()
}

// End returns the number of matches up to the last row.
func (p topicsPage) End() int { return p.Skip + len(p.Topics) }

// unknownCell stands for a figure that is not known. A dash means that there is none.
const unknownCell = `<span class="dim">unknown</span>`

func (p topicsPage) rate(bytes float64) string {
	if bytes == 0 && p.lacksTraffic {
		return unknownCell
	}
	return klammapi.Rate(bytes).String()
}

// Rows returns the rows of the table. A template would take several times as long for hundreds of rows.
func (p topicsPage) Rows(f *frame) template.HTML {
	esc := template.HTMLEscapeString
	var b strings.Builder
	b.Grow(600 * len(p.Topics))
	write := func(parts ...string) {
		for _, part := range parts {
			b.WriteString(part)
		}
	}
	for _, t := range p.Topics {
		name := esc(t.Name)
		write(`<tr class="pick" id="t-`, name, `"><td class="break">`)
		if f.CanChange {
			write(`<input type="checkbox" name="topic" value="`, name, `" aria-label="Select `, name, `"> `)
		}
		write(`<a class="name" href="`, topicAddress(t.Name), `">`, name, `</a> <button type="button" class="star" data-star="`, name,
			`" aria-label="Keep on top" aria-pressed="`, strconv.FormatBool(slices.Contains(p.stars, t.Name)), `"></button>`)
		if t.Protected {
			write(` <span class="tag">protected</span>`)
		}
		if t.LacksLeader() {
			write(` <span class="tag bad">`, esc(t.Problems.String()), `</span>`)
		} else if t.Problems != nil {
			write(` <span class="tag warn">`, esc(t.Problems.String()), `</span>`)
		}
		size := t.Bytes.String()
		if t.Bytes < 0 {
			size = unknownCell
		}
		write(`</td><td class="n desk">`, strconv.Itoa(t.Partitions), `</td><td class="n desk">`, strconv.Itoa(t.Copies),
			`</td><td class="desk gauge">`, f.orGrey("traffic", string(spark(t.Written, "c1"))), `</td><td class="n">`, f.orGrey("traffic", p.rate(latest(t.Written))),
			`</td><td class="n desk">`, f.orGrey("traffic", p.rate(t.Read)), `</td><td class="n">`, f.orGrey("sizes", size), `</td><td class="desk">`)
		if t.Behind != nil {
			write(`<a class="link" href="`, esc(groupAddress(t.Behind.Group)), `">`, esc(cut(t.Behind.Group, valueShown)), `</a> <small>`, string(late(t.Behind.Age, t.Behind.Records)), `</small>`)
		} else if p.lacksLags || t.LacksLeader() {
			write(f.orGrey("behind", unknownCell))
		} else {
			write(f.orGrey("behind", `<span class="dim">-</span>`))
		}
		write("</td></tr>\n")
	}
	return template.HTML(b.String())
}

// starsCookie has the topics that a person keeps on top, with colons between them. The script of the page sets it.
const starsCookie = "klamm_stars"

func starsOf(r *http.Request) []string {
	c, err := r.Cookie(starsCookie)
	if err != nil {
		return nil
	}
	stars := strings.Split(c.Value, ":")
	return stars[:min(len(stars), rowsShown)]
}
