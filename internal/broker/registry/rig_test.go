package registry

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/schema"
	"klamm/internal/security/acl"
)

// rig does the coordinator's work for a State, with a log in memory.
type rig struct {
	testing.TB
	state     *State
	log       []Record
	highest   int32
	allows    registryACLs
	agent     string
	parsed    *schema.Cache
	turns     [2]int            // by Work
	deletions map[string][]byte // the joined Deletion.Saved, by subject
	denied    []string
}

func newRig(t testing.TB) *rig {
	return &rig{TB: t, state: &State{}, deletions: map[string][]byte{}, parsed: schema.NewCache(16 << 20)}
}

// registryACLs are a client's ACLs, such as "WRITE orders" or "DENY pay". Each that allows includes DESCRIBE, and
// "OTHERS money" is that of another user. nil allows everything.
type registryACLs []string

func only(rules ...string) registryACLs { return append(registryACLs{}, rules...) }

func (a registryACLs) has(matches func(granted, resource string) bool) bool {
	return slices.ContainsFunc(a, func(rule string) bool {
		granted, resource, _ := strings.Cut(rule, " ")
		return matches(granted, resource)
	})
}

func (a registryACLs) Allows(op acl.Operation, _ acl.ResourceType, name string) bool {
	return a == nil || !a.Denies(op, name) && a.has(func(granted, resource string) bool {
		return resource == name && granted != "OTHERS" && (op == acl.Describe || strings.EqualFold(granted, op.String()))
	})
}

func (a registryACLs) AllowsAnyTopic(op acl.Operation) bool {
	return a == nil || a.has(func(granted, _ string) bool { return strings.EqualFold(granted, op.String()) })
}

func (a registryACLs) Denies(_ acl.Operation, topic string) bool {
	return slices.Contains(a, "DENY "+topic)
}

func (a registryACLs) Names(topic string) bool {
	return a.has(func(_, resource string) bool { return resource == topic })
}

func (r *rig) caller() Caller {
	return Caller{ACLs: r.allows, Agent: r.agent, Parsed: r.parsed, Turn: func(work Work) func() {
		return func() { r.turns[work]++ }
	}}
}

func (r *rig) append(records ...Record) {
	r.log, r.state = append(r.log, records...), r.state.Next()
	for _, record := range records {
		r.state.Apply(record)
	}
}

// write appends records as another registry has written them, as pairs of key and value. "" is a tombstone.
func (r *rig) write(pairs ...string) {
	for pair := range slices.Chunk(pairs, 2) {
		record := Record{Key: []byte(pair[0])}
		if pair[1] != "" {
			record.Value = []byte(pair[1])
		}
		r.append(record)
	}
}

func (r *rig) complete(out Outcome) klammapi.RegistryResponse {
	if out.Denied != nil {
		r.denied = append(r.denied, out.Denied.What)
	}
	c := out.Change
	if c == nil {
		return out.Response
	}
	if r.highest = max(r.highest, r.state.stats.HighestID, c.ID); c.NeedsID {
		r.highest++
	}
	if c.Deletion != nil {
		r.deletions[c.Subject] = append(r.deletions[c.Subject], c.Deletion.Saved...)
	}
	records, resp := c.Complete(r.highest)
	r.append(records...)
	return resp
}

// send sends a request such as "GET /subjects".
func (r *rig) send(request, body string) klammapi.RegistryResponse {
	method, uri, _ := strings.Cut(request, " ")
	return r.complete(r.state.Handle(r.Context(), klammapi.RegistryRequest{Method: method, URI: uri, Body: []byte(body)}, r.caller()))
}

// want checks that the status and the body of a response, joined by a space, have some texts.
func (r *rig) want(request, body string, texts ...string) {
	r.Helper()
	r.check(request, r.send(request, body), texts)
}

func (r *rig) check(request string, resp klammapi.RegistryResponse, texts []string) {
	r.Helper()
	got := fmt.Sprint(resp.Status, " ", string(resp.Body))
	for _, text := range texts {
		if !strings.Contains(got, text) {
			r.Errorf("%s: got %s\nwant %s in it", request, got, text)
		}
	}
}

// undo restores all deletions of a subject since the last undo.
func (r *rig) undo(subject string, texts ...string) {
	r.Helper()
	r.check("undo", r.complete(r.state.Restore(subject, r.deletions[subject])), texts)
}

// compacted returns the log after a compaction that has also removed the tombstones.
func (r *rig) compacted() (log []Record) {
	seen := map[string]bool{}
	for _, record := range slices.Backward(r.log) {
		if !seen[string(record.Key)] && record.Value != nil {
			log = append(log, record)
		}
		seen[string(record.Key)] = true
	}
	slices.Reverse(log)
	return log
}

// compact loads the state from the compacted log.
func (r *rig) compact() {
	log := r.compacted()
	r.state, r.log = &State{}, nil
	r.append(log...)
}

// body returns a body with a schema, and with more fields such as `"id":7`.
func body(text string, more ...string) string {
	quoted, _ := json.Marshal(text)
	return "{" + strings.Join(append(more, `"schema":`+string(quoted)), ",") + "}"
}

// order returns an Avro record with fields such as `"name":"a","type":"int"`.
func order(fields ...string) string {
	for i := range fields {
		fields[i] = "{" + fields[i] + "}"
	}
	return `{"type":"record","name":"Order","fields":[` + strings.Join(fields, ",") + `]}`
}

func required(name string) string { return `"name":"` + name + `","type":"int"` }
func optional(name string) string { return required(name) + `,"default":0` }

const (
	money       = `{"type":"fixed","name":"Money","size":8}`
	usesMoney   = `"references":[{"name":"Money","subject":"money","version":1}]`
	moneyField  = `"name":"total","type":"Money"`
	addToOrders = "POST /subjects/orders-value/versions"
)
