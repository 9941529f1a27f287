package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"klamm/internal/klammapi"
	"klamm/internal/schema"
)

const (
	// BodyMax limits the body of a request. Escapes can make a schema of schema.MaxBytes much longer there.
	BodyMax = klammapi.RegistryBodyMax
	// subjectMax limits the bytes of a subject's name.
	subjectMax = 1000
)

// Outcome is the result of a request.
type Outcome struct {
	// Response is the response unless there is a Change.
	Response klammapi.RegistryResponse
	Change   *Change
	// Denied is set if the ACLs have refused a change.
	Denied *Denial
	// LacksID is set if the response says that no schema has an id or a GUID. Only the present leader may say so.
	LacksID bool
	// Needs is the memory for the response, if that is more than Caller.Room. Then there is no Response.
	Needs int
}

// Change is what a request has to write.
type Change struct {
	Subject string // "" for a global setting
	What    string // describes it as a command, for the audit log
	// ID is the id of an added version, or 0 if none is added or NeedsID is set.
	ID      int32
	NeedsID bool
	// Grows is set if the change needs more memory.
	Grows bool
	// Deletion is set for a deletion, which can be undone.
	Deletion *Deletion
	// Complete returns the records, and the response once they are committed. id is the new one with NeedsID.
	Complete func(id int32) ([]Record, klammapi.RegistryResponse)
}

// writes returns a Change's Complete for records that are known.
func writes(records []Record, response any) func(int32) ([]Record, klammapi.RegistryResponse) {
	return func(int32) ([]Record, klammapi.RegistryResponse) { return records, respond(response) }
}

// plain is a response that is not JSON.
type plain string

func respond(value any) klammapi.RegistryResponse {
	switch value := value.(type) {
	case plain:
		return klammapi.RegistryResponse{Status: http.StatusOK, Body: []byte(value)}
	case klammapi.RegistryResponse:
		return value
	}
	return klammapi.RegistryResponse{Status: http.StatusOK, Body: marshal(value)}
}

// Caller is what a request needs beside the State.
type Caller struct {
	ACLs  ACLs
	Agent string // the client's name for its software
	// Room is the memory that the client has for the response to a GET; 0 for any amount.
	Room int
	// TakesPieces allows a response with a Rest.
	TakesPieces bool
	Parsed      *schema.Cache
	// Turn waits for a turn, and returns the function that ends it. It returns nil if the request ends first.
	Turn func(Work) (end func())
}

// request is a request that is being handled.
type request struct {
	*State
	Caller
	ctx     context.Context // ends long comparisons
	hasTurn bool
	query   url.Values
	body    []byte
	subject string // "" if the path has none
	arg     string // the other arguments in the path, joined by slashes
}

// Handle handles a request of the REST API. Apart from the end of ctx, the result only depends on its arguments.
func (s *State) Handle(ctx context.Context, q klammapi.RegistryRequest, from Caller) Outcome {
	if q.Method != http.MethodGet { // the memory for its body suffices
		from.Room = 0
	}
	r := &request{State: s, Caller: from, ctx: ctx, body: q.Body}
	handle, err := r.route(q.Method, q.URI)
	if err != nil {
		return outcomeOf(nil, err)
	}
	value, err := handle(r)
	if err != nil && ctx.Err() != nil { // a schema that was not parsed may be the reason
		err = errBusy
	}
	return outcomeOf(value, err)
}

var errBusy = errors.New("the request timed out")

// NeedsRoom is the error of a request whose response would exceed Caller.Room. It has the bytes of that response.
type NeedsRoom int

// Error names the size.
func (n NeedsRoom) Error() string {
	return fmt.Sprintf("the response needs %d bytes of memory", int(n))
}

// need must be called before a large response is built, with its size.
func (r *request) need(bytes int) error {
	if r.Room > 0 && bytes > r.Room {
		return NeedsRoom(bytes)
	}
	return nil
}

func outcomeOf(value any, err error) Outcome {
	if n, ok := errors.AsType[NeedsRoom](err); ok {
		return Outcome{Needs: int(n)}
	}
	if err != nil {
		denial, _ := errors.AsType[*Denial](err)
		_, lacksID := errors.AsType[unknownID](err)
		return Outcome{Response: ResponseOf(err), Denied: denial, LacksID: lacksID}
	}
	if change, ok := value.(*Change); ok {
		return Outcome{Change: change}
	}
	return Outcome{Response: respond(value)}
}

// route takes the arguments from a URI, and returns the handler.
func (r *request) route(method, uri string) (func(*request) (any, error), error) {
	path, query, _ := strings.Cut(uri, "?")
	r.query, _ = url.ParseQuery(query) // it keeps the pairs that are well-formed
	parts := partsOf(path)
	var others []string
	for _, candidate := range routes {
		subject, arg, ok := match(candidate.path, parts)
		if !ok {
			continue
		}
		if !slices.Contains(strings.Fields(candidate.methods), method) {
			others = append(others, candidate.methods)
			continue
		}
		var err error
		if r.arg = arg; subject != "" {
			r.subject, err = parseSubject(subject)
		}
		return candidate.handle, err
	}
	switch {
	case len(others) > 0:
		return nil, Errorf(http.StatusMethodNotAllowed, "The methods for this path are %s.", strings.Join(others, ", "))
	case missingFeatures[parts[0]] != "":
		return nil, unsupported(missingFeatures[parts[0]])
	case parts[0] == "subjects" && (parts[len(parts)-1] == "metadata" || parts[len(parts)-1] == "tags"):
		return nil, unsupported("metadata")
	}
	return nil, Errorf(http.StatusNotFound, "klamm's schema registry has no path %.200q.", path)
}

func partsOf(path string) []string {
	return strings.FieldsFunc(path, func(c rune) bool { return c == '/' })
}

// match compares the parts of a path with a route.
func match(pattern string, parts []string) (subject, arg string, ok bool) {
	for _, part := range parts {
		var want string
		switch want, pattern, _ = strings.Cut(pattern, "/"); want {
		case "{subject}":
			subject = part
		case "{}":
			arg = strings.TrimPrefix(arg+"/"+part, "/")
		case part:
		default:
			return "", "", false
		}
	}
	return subject, arg, pattern == ""
}

// parseSubject returns the subject in a part of a path.
func parseSubject(escaped string) (string, error) {
	subject, err := url.PathUnescape(escaped)
	if err != nil {
		return "", Errorf(invalidSubject, "The subject in the path is not URL-encoded correctly. Write %%25 for a percent sign.")
	}
	return checkSubject(subject)
}

// checkSubject returns a subject without the prefix of the default context.
func checkSubject(subject string) (string, error) {
	switch subject = strings.TrimPrefix(subject, ":.:"); {
	case hasContext(subject):
		return "", unsupported("contexts")
	case subject == "", len(subject) > subjectMax:
		return "", Errorf(invalidSubject, "The name of a subject must have 1 to %d bytes.", subjectMax)
	case !utf8.ValidString(subject), strings.ContainsFunc(subject, unicode.IsControl):
		return "", Errorf(invalidSubject, "The name of subject %q must be UTF-8 without control characters.", subject)
	}
	return subject, nil
}

// flag reports whether a parameter is true. Python's client writes True.
func (r *request) flag(name string) bool { return strings.EqualFold(r.query.Get(name), "true") }

// page returns the part of a list that offset and limit select. It is never nil.
func page[T any](r *request, list []T) []T {
	offset, limit := r.window()
	if list = list[min(offset, len(list)):]; list == nil {
		return []T{}
	}
	return list[:min(limit, len(list))]
}

// window returns the parameters offset and limit.
func (r *request) window() (offset, limit int) {
	offset, _ = strconv.Atoi(r.query.Get("offset"))
	limit, err := strconv.Atoi(r.query.Get("limit"))
	if err != nil || limit < 0 {
		limit = math.MaxInt32
	}
	return max(offset, 0), limit
}

// decodeBody decodes the body, and returns its fields. want is an example.
func (r *request) decodeBody(into any, want string) (fields, error) {
	body := []byte(strings.TrimPrefix(string(r.body), "\uFEFF"))
	var all fields
	err := json.Unmarshal(body, &all)
	if err == nil {
		err = json.Unmarshal(body, into)
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return nil, Errorf(http.StatusBadRequest, "The body is not JSON: %v, at byte %d. Send an object such as %s.", err,
			syntax.Offset, want)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		return nil, Errorf(http.StatusUnprocessableEntity, "The field %s cannot be this JSON %s. Send an object such as %s.",
			wrong.Field, wrong.Value, want)
	}
	if err != nil {
		return nil, Errorf(http.StatusUnprocessableEntity, "The body must be an object such as %s.", want)
	}
	return all, nil
}
