package console

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/russross/blackfriday/v2"

	"klamm/docs"
)

// manualSection is a heading of the manual with its text, up to the next heading.
type manualSection struct {
	Page, Title string // of the page
	Heading     string
	anchor      string // "" for the page's first section
	text        string
	// These are in the form of searchable. The index's description of a page counts as a part of its first heading.
	headingWords, titleWords, textWords string
}

// Address returns the section's address in the console.
func (s *manualSection) Address() string {
	return strings.TrimSuffix("/docs/"+s.Page+"#"+s.anchor, "#")
}

// manualSections returns the sections of all pages, in the order of the index. The first search reads them.
var manualSections = sync.OnceValue(func() (all []*manualSection) {
	for _, entry := range manualEntries() {
		all = append(all, sectionsOf(entry)...)
	}
	return all
})

func sectionsOf(entry manualEntry) (sections []*manualSection) {
	markdown, _ := docs.Pages.ReadFile(entry.Page) // a test checks the links of the index
	title := titleOf(markdown)
	for n := parseMarkdown(markdown).FirstChild; n != nil; {
		s := &manualSection{Page: entry.Page, Title: title, Heading: textOf(n), titleWords: searchable(title)}
		if sections == nil {
			s.headingWords = searchable(title + " " + entry.description)
		} else {
			s.anchor, s.headingWords = anchorOf(n), searchable(s.Heading)
		}
		var blocks []string
		for n = n.Next; n != nil && n.Type != blackfriday.Heading; n = n.Next {
			blocks = append(blocks, textOf(n))
		}
		s.text = strings.Join(blocks, " ")
		s.textWords = searchable(s.text)
		sections = append(sections, s)
	}
	return sections
}

// searchable returns a text in lower case, with spaces in place of punctuation and at both ends. So "sign-on" is two
// words, and each word follows a space. A position in the result is that of the next byte in the text.
func searchable(text string) string {
	out := []byte(" " + text + " ")
	for i, b := range out {
		switch {
		case 'A' <= b && b <= 'Z':
			out[i] += 'a' - 'A'
		case b < utf8.RuneSelf && (b < 'a' || b > 'z') && (b < '0' || b > '9'):
			out[i] = ' '
		}
	}
	return string(out)
}

// manualQuery is what somebody searches for. Each word matches the beginning of a word, so that results appear while
// one types.
type manualQuery struct {
	words  []string // each after a space, and without a plural's ending
	phrase string   // all of them in their order
}

// queryWordsMax limits the work for a query.
const queryWordsMax = 10

func parseManualQuery(text string) (q manualQuery) {
	words := strings.Fields(searchable(text))
	words = words[:min(len(words), queryWordsMax)]
	for i, word := range words {
		stem := word
		if len(word) > 3 {
			stem = strings.TrimSuffix(word, "s")
		}
		if i == len(words)-1 {
			word = stem
		}
		q.words, q.phrase = append(q.words, " "+stem), q.phrase+" "+word
	}
	return q
}

func (q manualQuery) isIn(texts ...string) bool {
	return !slices.ContainsFunc(q.words, func(word string) bool {
		return !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, word) })
	})
}

// countWhole returns how often a text has the phrase up to the end of a word. A long word may go on, as
// "reassign" does in "reassignment".
func (q manualQuery) countWhole(text string) int {
	if len(q.words[len(q.words)-1]) > len(" restore") {
		return strings.Count(text, q.phrase)
	}
	return strings.Count(text, q.phrase+" ") + strings.Count(text, q.phrase+"s ")
}

// score returns how well a section fits, or 0 if it lacks a word. A heading counts more than the text, the phrase
// more than its single words, and a whole word more than a beginning. So "CA" does not find "cannot" first.
func (q manualQuery) score(s *manualSection) int {
	if !q.isIn(s.headingWords, s.titleWords, s.textWords) {
		return 0
	}
	score := 1 + 3*min(q.countWhole(s.textWords), 5)
	if strings.Contains(s.textWords, q.phrase) {
		score += 3
	}
	switch {
	case q.countWhole(searchable(s.Heading)) > 0:
		score += 60
		if len(strings.Fields(s.Heading)) == len(q.words) { // it is about nothing else
			score++
		}
	case q.countWhole(s.headingWords) > 0:
		score += 40
	case len(q.phrase) > len(" abc") && q.isIn(s.headingWords):
		score += 25
	}
	if q.isIn(s.titleWords) {
		score += 5
	}
	switch folder := path.Dir(s.Page); {
	case folder == "guide":
		return 4 * score
	case s.Page == "reference/commands.md": // it has a heading with almost any word
		return 2 * score
	case folder == "reference":
		return 3 * score
	}
	return score
}

// manualResult is a section that fits a query, with the text around the match.
type manualResult struct {
	*manualSection
	query manualQuery
	score int
}

// searchManual returns the sections with all words of a text, the best first.
func searchManual(text string) (results []manualResult) {
	q := parseManualQuery(text)
	if q.words == nil {
		return nil
	}
	for _, s := range manualSections() {
		if score := q.score(s); score > 0 {
			results = append(results, manualResult{s, q, score})
		}
	}
	slices.SortStableFunc(results, func(a, b manualResult) int { return cmp.Compare(b.score, a.score) })
	return results
}

// Excerpt returns some words of the section, around the first match.
func (r manualResult) Excerpt() string {
	const before, length = 60, 220
	at := strings.Index(r.textWords, r.query.phrase)
	if at < 0 {
		at = strings.Index(r.textWords, r.query.words[0])
	}
	text := r.text
	if at > before {
		text = "… " + text[strings.LastIndexByte(text[:at-before], ' ')+1:]
	}
	if len(text) > length {
		text = text[:max(strings.LastIndexByte(text[:length], ' '), 0)] + " …"
	}
	return text
}

// manualHits returns the best sections for the search dialog.
func manualHits(text string) (hits []hit) {
	if len(text) < 2 {
		return nil
	}
	results := searchManual(text)
	for _, r := range results[:min(len(results), hitsShown/3)] {
		hits = append(hits, hit{r.Heading, "manual: " + r.Page, r.Address()})
	}
	return hits
}
