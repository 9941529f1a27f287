package tools_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"
)

// sourceRegistry imitates the reads of other registries. None of them can be installed, so their habits are taken from
// their documentation and their source, and were not observed.
type sourceRegistry struct {
	versions []sourceVersion
	// fixed has the responses to other paths. A number is a status, and a function of the request gives a response.
	fixed map[string]any

	pageMax      int  // it cuts lists and takes an offset, like Confluent's 8; with 0 it ignores the offset
	hidesDeleted bool // it ignores the parameter deleted, like Confluent's before 5.5
	maxID        int  // 0 if it lacks fetchMaxId, like Redpanda
}

type sourceVersion struct {
	Subject    string          `json:"subject"`
	Version    int             `json:"version"`
	ID         int             `json:"id"`
	GUID       string          `json:"guid,omitempty"`
	Type       string          `json:"schemaType,omitempty"`
	Schema     string          `json:"schema"`
	References json.RawMessage `json:"references,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	RuleSet    json.RawMessage `json:"ruleSet,omitempty"`
	deleted    bool
}

func refersTo(name, subject string, version int) json.RawMessage {
	return fmt.Appendf(nil, `[{"name":%q,"subject":%q,"version":%d}]`, name, subject, version)
}

// start returns the URL of the registry, which must not change any more.
func (s sourceRegistry) start(t testing.TB) string {
	server := httptest.NewServer(s.handler(t))
	t.Cleanup(server.Close)
	return server.URL
}

func (s sourceRegistry) handler(t testing.TB) http.Handler {
	bySubject, byID := map[string][]sourceVersion{}, map[string]sourceVersion{}
	for _, v := range s.versions {
		bySubject[v.Subject] = append(bySubject[v.Subject], v)
	}
	for _, v := range slices.Backward(s.versions) { // the first use of an id counts
		byID[strconv.Itoa(v.ID)] = v
	}
	listed := func(r *http.Request, subject string) []sourceVersion {
		withDeleted := r.FormValue("deleted") == "true" && !s.hidesDeleted
		return slices.DeleteFunc(slices.Clone(bySubject[subject]), func(v sourceVersion) bool { return v.deleted && !withDeleted })
	}
	mux := http.NewServeMux()
	handle := func(pattern string, respond func(*http.Request) any) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet {
				t.Errorf("the source got %s %s", r.Method, r.URL)
			}
			response := s.fixed[r.URL.Path]
			if f, ok := response.(func(*http.Request) any); ok {
				response = f(r)
			}
			if response == nil {
				response = respond(r)
			}
			switch value := response.(type) {
			case int:
				w.WriteHeader(map[bool]int{true: value, false: value / 100}[value < 1000])
				fmt.Fprintf(w, `{"error_code":%d,"message":"no"}`, value)
			case string:
				fmt.Fprint(w, value)
			case []any:
				if offset, _ := strconv.Atoi(r.FormValue("offset")); s.pageMax > 0 {
					value = value[min(offset, len(value)):min(offset+s.pageMax, len(value))]
				}
				_ = json.NewEncoder(w).Encode(value)
			default:
				_ = json.NewEncoder(w).Encode(value)
			}
		})
	}
	handle("/", func(*http.Request) any { return 404 })
	handle("/config", func(*http.Request) any { return `{"compatibilityLevel":"BACKWARD"}` })
	handle("/subjects", func(r *http.Request) any {
		subjects := []any{}
		for _, subject := range slices.Sorted(maps.Keys(bySubject)) {
			if len(listed(r, subject)) > 0 {
				subjects = append(subjects, subject)
			}
		}
		return subjects
	})
	handle("/subjects/{subject}/versions", func(r *http.Request) any {
		var numbers []any
		for _, v := range listed(r, r.PathValue("subject")) {
			numbers = append(numbers, v.Version)
		}
		if numbers == nil {
			return 40401
		}
		return numbers
	})
	handle("/subjects/{subject}/versions/{number}", func(r *http.Request) any {
		for _, v := range listed(r, r.PathValue("subject")) {
			if strconv.Itoa(v.Version) == r.PathValue("number") {
				return v
			}
		}
		return 40402
	})
	handle("/schemas/ids/{id}", func(r *http.Request) any {
		v, ok := byID[r.PathValue("id")]
		if !ok {
			return 40403
		}
		return map[string]any{"schema": v.Schema, "schemaType": cmp.Or(v.Type, "AVRO"), "references": v.References, "maxId": s.maxID}
	})
	return mux
}
