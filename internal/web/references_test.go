package web_test

import (
	"encoding/json"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/manual"
	"klamm/internal/testkit/testbroker"
)

// checkMetricsAreDocumented compares the names and labels of a scrape with the manual.
func checkMetricsAreDocumented(t *testing.T, scraped string) {
	t.Helper()
	row := regexp.MustCompile("(?m)^\\| `(.*)` \\| \\w+ \\| (.*?) \\|")
	rows := row.FindAllStringSubmatch(manual.Read(t, "reference/metrics.md"), -1)
	label, part := regexp.MustCompile(`[{,](\w+)="`), regexp.MustCompile(`_(count|sum|bucket)$`)
	for _, first := range regexp.MustCompile(`(?m)^# TYPE .*\n((?:k|jvm)\w+)(.*)`).FindAllStringSubmatch(scraped, -1) {
		name := first[1]
		at := slices.IndexFunc(rows, func(row []string) bool {
			return matchesAny(row[1], name, part.ReplaceAllString(name, ""), strings.Replace(name, "persec", "_total", 1)) &&
				!slices.ContainsFunc(label.FindAllStringSubmatch(first[2], -1), func(l []string) bool {
					return !slices.Contains(strings.Split(row[2]+", le, quantile", ", "), l[1])
				})
		})
		if at < 0 {
			t.Errorf("docs/reference/metrics.md lacks %s%s", name, first[2])
		}
	}
}

func matchesAny(pattern string, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		matches, _ := path.Match(strings.ReplaceAll(pattern, "[]", `\[\]`), name)
		return matches
	})
}

func TestTheManualHasTheFieldsOfTheHTTPAPI(t *testing.T) {
	s := testbroker.NewCluster(t)
	s.Settings = map[string]string{"web.listen": "127.0.0.1:0", "bucket.url": "file://" + t.TempDir()}
	s.Start(1)
	s.Create("kept", []int32{1})
	s.Create("deleted", []int32{1})
	s.First().Command(t, "", "topic delete deleted --yes", 0)
	row, checked := regexp.MustCompile("(?m)^\\| `(.*)`"), 0
	for _, section := range strings.Split(manual.Read(t, "reference/http-api.md"), "\n## GET ")[1:] {
		route, _, _ := strings.Cut(section, "\n")
		rows := row.FindAllStringSubmatch(section, -1)
		if len(rows) == 0 { // it refers to another route
			continue
		}
		var response any
		status, body := s.First().Get(t, route)
		if err := json.Unmarshal([]byte(body), &response); err != nil || status != http.StatusOK {
			t.Fatalf("%s: %d %s", route, status, body)
		}
		eachField("", response, func(field string) {
			checked++
			if !slices.ContainsFunc(rows, func(row []string) bool { return matchesAny(row[1], field) }) {
				t.Errorf("docs/reference/http-api.md lacks %s of %s", field, route)
			}
		})
	}
	if checked == 0 {
		t.Error("the page has no routes")
	}
}

func eachField(at string, v any, use func(field string)) {
	switch v := v.(type) {
	case nil:
	case []any:
		for _, item := range v {
			eachField(at+"[]", item, use)
		}
	case map[string]any:
		for key, value := range v {
			eachField(at+"."+key, value, use)
		}
	default:
		use(strings.TrimLeft(at, "[]."))
	}
}
