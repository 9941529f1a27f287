package admin

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"klamm/internal/controller/driver"
	"klamm/internal/klammapi"
	"klamm/internal/testkit/manual"
)

// responses has the type of each route. A test in package web compares the page with a running broker.
var responses = map[string]any{
	"/broker":                  brokerView{},
	"/version":                 klammapi.ClusterVersion{},
	"/controller":              driver.Status{},
	"/losses":                  []klammapi.Loss{},
	"/findings":                []listedFinding{},
	"/topics":                  []topicView{},
	"/topics/{topic}":          topicView{},
	"/transactions/open":       []openTransactionView{},
	"/deletions":               []klammapi.Deletion{},
	"/topics/{topic}/deletion": klammapi.Deletion{},
	"/leftovers":               []klammapi.Leftover{},
	"/trash":                   []klammapi.DeletedTopic{},
	"/bucket":                  klammapi.Bucket{},
}

func TestGeneratedHTTPAPI(t *testing.T) {
	var b strings.Builder
	described := map[reflect.Type]string{}
	for _, r := range requests {
		if r.over&web == 0 {
			continue
		}
		object := reflect.TypeOf(responses[r.path])
		if object == nil {
			t.Fatalf("add the type of %s to responses", r.path)
		}
		fmt.Fprintf(&b, "\n## GET /api/v1%s\n\nReturns %s.", r.path, r.about)
		if r.needs == describesCluster {
			b.WriteString(" It needs DESCRIBE on the cluster.")
		}
		if object.Kind() == reflect.Slice {
			object = object.Elem()
			b.WriteString(" The response is an array of objects.")
		}
		if path := described[object]; path != "" {
			fmt.Fprintf(&b, " The fields are those of `/api/v1%s`.\n", path)
			continue
		}
		described[object] = r.path
		b.WriteString("\n\n| field | type |\n|---|---|\n")
		writeFields(&b, "", "", object)
	}
	manual.Check(t, "reference/http-api.md", b.String())
}

// writeFields writes a row for each value that encoding/json makes of a type.
func writeFields(b *strings.Builder, path, note string, t reflect.Type) {
	kind := "integer"
	switch t.Kind() {
	case reflect.Pointer:
		writeFields(b, path, ", optional", t.Elem())
		return
	case reflect.Slice, reflect.Array:
		if t != reflect.TypeFor[[]byte]() {
			writeFields(b, path+"[]", note, t.Elem())
			return
		}
		kind = "base64"
	case reflect.Map:
		writeFields(b, path+".*", note, t.Elem())
		return
	case reflect.Struct:
		if t != reflect.TypeFor[time.Time]() {
			writeStruct(b, path, note, t)
			return
		}
		kind = "time"
	case reflect.String:
		kind = "string"
	case reflect.Bool:
		kind = "boolean"
	case reflect.Float32, reflect.Float64:
		kind = "number"
	}
	if t == reflect.TypeFor[time.Duration]() {
		kind = "nanoseconds"
	}
	fmt.Fprintf(b, "| `%s` | %s%s |\n", strings.TrimPrefix(path, "."), kind, note)
}

func writeStruct(b *strings.Builder, path, note string, t reflect.Type) {
	for f := range t.Fields() {
		switch name, options, _ := strings.Cut(f.Tag.Get("json"), ","); {
		case f.Anonymous && name == "":
			writeFields(b, path, note, f.Type)
		case name == "-" || !f.IsExported():
		case strings.HasPrefix(options, "omit"):
			writeFields(b, path+"."+cmp.Or(name, f.Name), ", optional", f.Type)
		default:
			writeFields(b, path+"."+cmp.Or(name, f.Name), note, f.Type)
		}
	}
}
