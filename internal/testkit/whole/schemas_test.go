package whole

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/base/wait"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/schemaimport"
)

const (
	idReused   violationKind = "an id names two schemas"
	schemaLost violationKind = "a schema is lost"
)

// schemaLedger has the ids that the registry has given out.
type schemaLedger struct {
	adders   applications
	deleting sync.Map // the texts that an operation deletes for a while
	imports  atomic.Int32

	mu      sync.Mutex
	written int // schemas that were made up
	given   []*givenSchema
	byID    map[int]*givenSchema
	// lossEnd is the time before which schemas may have been lost. It is in the future during a loss.
	lossEnd moment
}

type givenSchema struct {
	id   int
	text string
	at   time.Time // of the last response that had it
}

// mayLose begins a time after which the end of _schemas may be missing. A power cut is none: the registry syncs.
func (l *schemaLedger) mayLose() (end func()) {
	l.lossEnd.set(time.Now().Add(time.Hour))
	return func() { l.lossEnd.set(time.Now()) }
}

// newSchema returns a schema that no other request has had, and that is compatible with all of them.
func (l *schemaLedger) newSchema() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.written++
	return fmt.Sprintf(`{"type":"record","name":"Order","fields":[{"name":"f%d","type":"int","default":0}]}`, l.written)
}

func (l *schemaLedger) all() []givenSchema {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []givenSchema
	for _, s := range l.given {
		all = append(all, *s)
	}
	return all
}

// noteSchema checks an id in a response against all earlier ones.
func (w *world) noteSchema(id int, text string) {
	l := &w.schemas
	l.mu.Lock()
	known := l.byID[id]
	if known == nil {
		if l.byID == nil {
			l.byID = map[int]*givenSchema{}
		}
		known = &givenSchema{id: id, text: text}
		l.byID[id], l.given = known, append(l.given, known)
	}
	known.at = time.Now()
	l.mu.Unlock()
	if known.text != text {
		w.fail(idReused, "id %d names %s, and has named %s", id, text, known.text)
	}
}

// registryError is a response of the registry that is no success.
type registryError struct {
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

func (e registryError) Error() string { return fmt.Sprint(e.Code, " ", e.Message) }

func hasCode(err error, codes ...int) bool {
	e, ok := err.(registryError)
	return ok && slices.Contains(codes, e.Code)
}

// askRegistry sends one request to any broker. schema is that of the body, or "".
func (w *world) askRegistry(ctx context.Context, method, path, schema string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	var body io.Reader
	if schema != "" {
		body = bytes.NewReader(must(json.Marshal(map[string]string{"schema": schema})))
	}
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(_ context.Context, _, address string) (net.Conn, error) {
		return w.net.DialFrom(ctx, clientHost, address)
	}}
	url := "http://" + oneOf(w.brokers()).registryAddress() + path
	resp, err := transport.RoundTrip(must(http.NewRequestWithContext(ctx, method, url, body)))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		return json.NewDecoder(resp.Body).Decode(into)
	}
	var refusal registryError
	if err := json.NewDecoder(resp.Body).Decode(&refusal); err != nil {
		return err
	}
	return refusal
}

func (m *machine) registryAddress() string { return m.host() + ":8081" }

func (w *world) addSchema(ctx context.Context, subject, text string) (id int, _ error) {
	var added struct{ ID int }
	err := w.askRegistry(ctx, http.MethodPost, "/subjects/"+subject+"/versions", text, &added)
	if err == nil {
		w.detail("%s has id %d in %s", text, added.ID, subject)
		w.noteSchema(added.ID, text)
	}
	return added.ID, err
}

// checkSchema looks an id up, as a consumer does.
func (w *world) checkSchema(ctx context.Context, s givenSchema) error {
	var found struct{ Schema string }
	err := w.askRegistry(ctx, http.MethodGet, fmt.Sprint("/schemas/ids/", s.id), "", &found)
	switch {
	case err == nil:
		w.noteSchema(s.id, found.Schema)
	case hasCode(err, 40403) && w.schemas.lossEnd.after(s.at):
		w.reach(schemaIsLost)
		return nil
	case hasCode(err, 40403):
		w.fail(schemaLost, "id %d, which was last seen at %v", s.id, w.clock(s.at))
	}
	return err
}

// startSchemaAdders starts two applications that share their subjects.
func (w *world) startSchemaAdders() {
	if w.plan.hasRegistry {
		w.schemas.adders = applications{w.launch("adder of schemas", w.addSchemas), w.launch("other adder", w.addSchemas)}
	}
}

// addSchemas adds new schemas and known ones, and looks them up. It gives a schema up after an error.
func (w *world) addSchemas(ctx context.Context) error {
	for wait.Sleep(ctx, aWhile(4*time.Second)) {
		text, given := w.schemas.newSchema(), w.schemas.all()
		given = slices.DeleteFunc(given, func(s givenSchema) bool { return w.isBeingDeleted(s.text) })
		if len(given) > 0 && rand.N(4) == 0 {
			text = oneOf(given).text
		}
		if _, err := w.addSchema(ctx, fmt.Sprint("shared-", rand.N(3)), text); err != nil {
			return err
		}
		if len(given) > 0 {
			if err := w.checkSchema(ctx, given[max(len(given)-1-rand.N(5), 0)]); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// isBeingDeleted reports whether a schema belongs to deleteSubjectAndUndo.
func (w *world) isBeingDeleted(text string) bool {
	_, is := w.schemas.deleting.Load(text)
	return is
}

// checkSchemas stops the applications, and looks up each id.
func (w *world) checkSchemas() {
	w.schemas.adders.stop()
	for _, s := range w.schemas.all() {
		w.await(stuck, fmt.Sprint("look up schema ", s.id), func(ctx context.Context) error { return w.checkSchema(ctx, s) })
	}
}

// otherRegistry has the responses of a registry by their paths.
type otherRegistry map[string]any

func (o otherRegistry) RoundTrip(req *http.Request) (*http.Response, error) {
	resp := &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(must(json.Marshal(o[req.URL.Path]))))}
	if o[req.URL.Path] == nil {
		resp.StatusCode = http.StatusNotFound
	}
	return resp, nil
}

// importSubject copies a subject with two versions from another registry, and returns their ids.
func (w *world) importSubject(subject string, texts []string) (ids []int) {
	// No application has reached these ids, although each restore skips some.
	first := int(w.schemas.imports.Add(1)) * 5_000_000
	other := otherRegistry{"/subjects": []string{subject}, "/subjects/" + subject + "/versions": []int{1, 2}}
	for i, text := range texts {
		version := map[string]any{"subject": subject, "version": i + 1, "id": first + i, "schema": text}
		other[fmt.Sprint("/subjects/", subject, "/versions/", i+1)], other[fmt.Sprint("/schemas/ids/", first+i)] = version, version
		ids = append(ids, first+i)
	}
	source := must(ops.RegistryAt("http://other", other, nil))
	w.once(func() {
		w.command("import "+subject, func(ctx context.Context, tools *ops.Client) error {
			registry := tools.Registry(nil)
			plan, err := schemaimport.NewPlan(ctx, registry, source, schemaimport.Options{Timeout: 30 * time.Second,
				Progress: func(string, int, int) {}})
			if err != nil {
				return err
			}
			if len(plan.Refused) > 0 {
				w.fail(idReused, "the import of %s is refused: %v", subject, plan.Refused)
			}
			return schemaimport.Run(ctx, registry, plan)
		})
	})
	for i, id := range ids {
		w.noteSchema(id, texts[i])
	}
	return ids
}

// addSubject adds a subject with some versions as an application does, and returns their ids.
func (w *world) addSubject(subject string, texts []string) (ids []int) {
	for _, text := range texts {
		w.once(func() {
			w.await(stuck, "add a version to "+subject, func(ctx context.Context) error {
				id, err := w.addSchema(ctx, subject, text)
				if err == nil {
					ids = append(ids, id)
				}
				return err
			})
		})
	}
	return ids
}

// deleteSubjectAndUndo adds or imports a subject with two versions, deletes it softly or permanently, and brings it
// back.
func (t *topic) deleteSubjectAndUndo() {
	w, subject := t.w, fmt.Sprint(t.name, t.ledger.newProducer(), "-value")
	texts := []string{w.schemas.newSchema(), w.schemas.newSchema()}
	for _, text := range texts {
		w.schemas.deleting.Store(text, true)
		defer w.schemas.deleting.Delete(text)
	}
	create := w.addSubject
	if rand.N(3) == 0 {
		create = w.importSubject
	}
	ids := create(subject, texts)
	for _, query := range []string{"", "?permanent=true"}[:1+rand.N(2)] {
		w.once(func() {
			w.await(stuck, "delete "+subject+query, func(ctx context.Context) error {
				err := w.askRegistry(ctx, http.MethodDelete, "/subjects/"+subject+query, "", new([]int))
				if hasCode(err, 40401, 40404) { // the last attempt has succeeded
					return nil
				}
				return err
			})
		})
	}
	w.sleep(aWhile(20 * time.Second))
	w.undo("the deletion of "+subject, time.Time{}, func(e klammapi.UndoEntry) bool { return e.Subject == subject })
	w.await(stuck, "list the versions of "+subject, func(ctx context.Context) error {
		var versions []struct{ ID int }
		err := w.askRegistry(ctx, http.MethodGet, "/schemas?subjectPrefix="+subject, "", &versions)
		if err == nil && (len(versions) != 2 || versions[0].ID != ids[0] || versions[1].ID != ids[1]) {
			return fmt.Errorf("it has %v instead of the ids %v", versions, ids) // a former leader may have answered
		}
		return err
	})
	w.reach(subjectReturns)
}
