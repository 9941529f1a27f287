package arch

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

const extensions = `\.(?:go|html|md|sh|txt|txtar|yml)`

var (
	testName   = regexp.MustCompile(`\b(?:Test|Fuzz|Benchmark)[A-Z]\w*`)
	fileName   = regexp.MustCompile(`[\w./*-]*[\w*]` + extensions + `\b`)
	quotedFile = regexp.MustCompile("`((?:bench|cmd|docs|internal|interop)/[\\w./*-]+|[\\w./*-]+" + extensions + ")`")
	kafkasTool = regexp.MustCompile(`^(?:kafka|zookeeper)-[\w-]+\.sh$`)
)

// writtenFiles are names that comments and pages mention, of files that klamm or its users write.
var writtenFiles = map[string]bool{"prometheus.yml": true,
	"about.txt": true, // of records that recovery cut off
}

// A comment that sends the reader to a test or a file must not be a dead end.
func TestCommentsNameTestsAndFilesThatExist(t *testing.T) {
	t.Parallel()
	known, names := knownTests(t), 0
	for file, text := range goFiles(t) {
		n := 0
		for line := range strings.Lines(text) {
			n++
			comment := commentOf(line)
			for _, name := range testName.FindAllString(comment, -1) {
				names++
				if _, exists := known[name]; !exists {
					t.Errorf("%s:%d names %s, which does not exist", file, n, name)
				}
			}
			for _, name := range fileName.FindAllString(comment, -1) {
				names++
				if !fileExists(t, name) {
					t.Errorf("%s:%d names %s, which is not in the repository", file, n, name)
				}
			}
		}
	}
	if names == 0 {
		t.Error("no comment names a test or a file")
	}
}

// The same for the names in backquotes of a page.
func checkQuotedFiles(t *testing.T, page, text string) {
	t.Helper()
	for _, m := range quotedFile.FindAllStringSubmatch(text, -1) {
		if !fileExists(t, m[1]) {
			t.Errorf("%s names %s, which is not in the repository", page, m[1])
		}
	}
}

func TestNamesOfFilesAreCompared(t *testing.T) {
	for name, want := range map[string]bool{
		"names_test.go": true, "arch/names_test.go": true, "internal/testkit/arch": true, "internal/testkit/arch/": true, "names_*.go": true,
		"other_test.go": false, "sim/names_test.go": false, "../shared/names_test.go": false, "kafka-topics.sh": true,
	} {
		if got := fileExists(t, name); got != want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

// commentOf returns the comment in a line of Go code, without addresses of the web.
func commentOf(line string) string {
	at := strings.Index(" "+line, " //")
	if code := strings.TrimLeft(line, "\t"); strings.HasPrefix(code, "//") {
		at = len(line) - len(code)
	}
	if at < 0 {
		return ""
	}
	return webAddress.ReplaceAllString(line[at:], "")
}

var webAddress = regexp.MustCompile(`https?://\S+`)

// fileExists reports whether the repository has a file or folder whose path ends with the name. A * stands for any part
// of a name.
func fileExists(t *testing.T, name string) bool {
	t.Helper()
	if writtenFiles[name] || kafkasTool.MatchString(name) {
		return true
	}
	name = strings.Trim(name, "/")
	depth := strings.Count(name, "/")
	for _, p := range repositoryPaths(t) {
		parts := strings.Split(p, "/")
		if len(parts) <= depth {
			continue
		}
		if match, _ := path.Match(name, strings.Join(parts[len(parts)-depth-1:], "/")); match {
			return true
		}
	}
	return false
}

// goFiles returns the texts of all Go files by path, except this one, whose examples do not exist.
func goFiles(t *testing.T) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, p := range repositoryPaths(t) {
		if !strings.HasSuffix(p, ".go") || p == "internal/testkit/arch/names_test.go" {
			continue
		}
		text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(p)))
		if err != nil {
			t.Fatal(err)
		}
		files[p] = string(text)
	}
	return files
}

// repositoryPaths lists the files and folders that rootEntries allow, except those that are not source.
func repositoryPaths(t *testing.T) []string {
	t.Helper()
	paths, err := listRepository()
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

var listRepository = sync.OnceValues(func() (paths []string, err error) {
	for _, entry := range rootEntries {
		if entry == ".git" || entry == "bin" || entry == "klamm-data" {
			continue
		}
		err = filepath.WalkDir(filepath.Join(root, entry), func(p string, _ fs.DirEntry, err error) error {
			if os.IsNotExist(err) {
				return nil
			}
			relative, _ := filepath.Rel(root, p)
			paths = append(paths, filepath.ToSlash(relative))
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return paths, nil
})
