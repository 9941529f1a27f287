package arch

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	_ "klamm/internal/testkit/testsize" // for its setting of the collector
)

var (
	markdownLink = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	namedTest    = regexp.MustCompile("`(Test\\w+)`")
	namedScript  = regexp.MustCompile("`(\\w+\\.txt)`")
	testFunction = regexp.MustCompile(`(?m)((?:^//[^\n]*\n)*)^func ((?:Test|Fuzz|Benchmark)\w+)\([^\n]*(\n?)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.*)$`)
)

// Every file that a page of the documentation links to or names is there, and every test that it names.
func TestFilesAndTestsInTheDocumentationExist(t *testing.T) {
	t.Parallel()
	pages, err := filepath.Glob(filepath.Join(root, "docs", "*", "*.md"))
	if err != nil {
		t.Fatal(err)
	}
	known := knownTests(t)
	for _, page := range append(pages, filepath.Join(root, "README.md"), filepath.Join(root, "CONTRIBUTING.md"),
		filepath.Join(root, "docs", "README.md")) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		name, _ := filepath.Rel(root, page)
		for _, m := range markdownLink.FindAllStringSubmatch(string(text), -1) {
			if strings.Contains(m[1], "://") || strings.HasPrefix(m[1], "mailto:") {
				continue
			}
			checkLink(t, name, page, m[1])
		}
		checkQuotedFiles(t, name, string(text))
		for _, m := range append(namedTest.FindAllStringSubmatch(string(text), -1), namedScript.FindAllStringSubmatch(string(text), -1)...) {
			if _, exists := known[m[1]]; !exists && !writtenFiles[m[1]] && name != othersTests {
				t.Errorf("%s names %s, which does not exist", name, m[1])
			}
		}
	}
}

// othersTests is the page that names tests of other people's software.
var othersTests = filepath.Join("docs", "reference", "compatibility.md")

func checkLink(t *testing.T, name, page, link string) {
	t.Helper()
	file, anchor, _ := strings.Cut(link, "#")
	target := page
	if file != "" {
		target = filepath.Join(filepath.Dir(page), filepath.FromSlash(file))
	}
	if _, err := os.Stat(target); err != nil {
		t.Errorf("%s links to %s, which does not exist", name, link)
		return
	}
	if anchor == "" || !strings.HasSuffix(target, ".md") {
		return
	}
	text, err := os.ReadFile(target)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range heading.FindAllStringSubmatch(string(text), -1) {
		if slug(m[1]) == anchor {
			return
		}
	}
	t.Errorf("%s links to %s, which has no such heading", name, link)
}

var notInAnchors = regexp.MustCompile(`[^\p{L}\p{N} _-]`)

// slug is the anchor that the usual renderers give a heading.
func slug(heading string) string {
	return strings.ReplaceAll(notInAnchors.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

// knownTests maps the test functions of the repository to their comments with their first lines, and the scripts to
// their texts.
func knownTests(t *testing.T) map[string]string {
	t.Helper()
	known, err := readTests()
	if err != nil {
		t.Fatal(err)
	}
	return known
}

var readTests = sync.OnceValues(func() (map[string]string, error) {
	known := map[string]string{}
	for _, folder := range []string{"internal", "interop", "cmd", "bench"} {
		err := filepath.WalkDir(filepath.Join(root, folder), func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			isTest, isScript := strings.HasSuffix(path, "_test.go"), strings.HasSuffix(path, ".txt") && filepath.Base(filepath.Dir(path)) == "testdata"
			if !isTest && !isScript {
				return nil
			}
			src, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			if isScript {
				known[filepath.Base(path)] += string(src)
			}
			for _, m := range testFunction.FindAllStringSubmatch(string(src), -1) {
				known[m[2]] += m[0]
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return known, nil
})

// manual returns the pages below docs, with their paths from the root.
func manual(t *testing.T) map[string]string {
	t.Helper()
	paths, err := fs.Glob(os.DirFS(root), "docs/*/*.md")
	if err != nil || len(paths) == 0 {
		t.Fatal("no pages:", err)
	}
	pages := map[string]string{}
	for _, path := range paths {
		text, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			t.Fatal(err)
		}
		pages[path] = string(text)
	}
	return pages
}

func TestTheIndexListsEveryPageOnce(t *testing.T) {
	index, err := os.ReadFile(filepath.Join(root, "docs", "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, parts, _ := strings.Cut(string(index), "\n## ")
	for path := range manual(t) {
		if n := strings.Count(parts, "]("+strings.TrimPrefix(path, "docs/")+")"); n != 1 {
			t.Errorf("docs/README.md has %d links to %s", n, path)
		}
	}
}

var pathOfPage = regexp.MustCompile(`docs/(guide|reference|internals)/[a-z0-9-]+\.md(#[a-z0-9-]+)?`)

// Messages, help, comments, alerts and the changelog name pages by their path.
func TestThePagesThatOtherFilesNameExist(t *testing.T) {
	t.Parallel()
	files := []string{"CHANGELOG.md", "Dockerfile", "Makefile", "compose.yaml"}
	for _, folder := range []string{"cmd", "internal", "packaging", "docs/monitoring"} {
		err := fs.WalkDir(os.DirFS(root), folder, func(path string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() && !strings.Contains(path, "/testdata/") {
				files = append(files, path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range files {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		for _, link := range pathOfPage.FindAll(text, -1) {
			checkLink(t, name, filepath.Join(root, "README.md"), string(link))
		}
	}
}

// diary matches the date of a run, a seed, and the hash of a commit.
var diary = regexp.MustCompile(`\b[Oo]n \d{1,2} [A-Z][a-z]+ 20\d\d|\bseeds? \d{10,}|\b[Cc]ommit [0-9a-f]{7,40}\b`)

func TestPagesKeepNoRecordOfRuns(t *testing.T) {
	for path, text := range manual(t) {
		for _, found := range diary.FindAllString(text, -1) {
			t.Errorf("%s has %q: describe the present or name a release, and leave the rest to the commit message", path, found)
		}
	}
}

// The generated pages make this a check of the help, the settings, the metrics and the findings, too.
func TestTheManualUsesKafkasTerms(t *testing.T) {
	pages := manual(t)
	for former, term := range map[string]string{
		"access rule": "ACL", "in-sync set": "ISR", "number of copies": "replication factor", "restoration ": "restore",
		"cluster's state": "cluster metadata", "web address": "HTTP listener", "processor time": "CPU time",
		"klamm bucket status": "klamm backup", "klamm bucket restore": "klamm backup",
	} {
		for path, text := range pages {
			if strings.Contains(strings.ToLower(text), former) {
				t.Errorf("%s has %q: write %s", path, former, term)
			}
		}
	}
}
