package clients

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"klamm/internal/base/connlimit"
	"klamm/internal/broker/registry"
	"klamm/internal/broker/registry/coordinator"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
	"klamm/internal/security/sasl"
)

// This file follows the clients of the schema registry. They send no client id, so a row has all those of a user.
//
// The leader of _schemas decides every request, so it also sees a client succeed that has turned to another broker. The
// broker to which a client connects only notes what does not get that far.

// NoteSchemaDecision notes a response of the leader of _schemas. A 404 is no refusal: serializers look for their
// schema before they register it.
func (g *Registry) NoteSchemaDecision(from coordinator.Client, q klammapi.RegistryRequest, resp klammapi.RegistryResponse) {
	if !from.IsApplication || resp.Status >= http.StatusInternalServerError {
		return
	}
	target := registry.TargetOf(q)
	a := attempt{resource: klammapi.SubjectResource, subject: target.Subject, request: target.Route}
	if target.Subject == "" {
		a.resource, a.subject = klammapi.SchemaResource, cmp.Or(target.ID, "*")
	}
	r := registryRefusal(from, a, resp)
	switch resp.Status {
	case http.StatusConflict:
		r.cause = klammapi.IncompatibleSchema
	case http.StatusForbidden:
		r.cause, r.needs = klammapi.RegistryDenies, target.Needs
	case http.StatusBadRequest, http.StatusUnprocessableEntity:
		r.cause = klammapi.SchemaRefused
	}
	g.withRegistryRow(g.admitted, registryKey(from), from, func(s *seen, now moment) {
		if r.cause == "" {
			s.streaks.succeed(a, now)
		} else {
			s.addRefusal(g.leading(r, cluster.TopicPartition{Topic: cluster.SchemasTopic}), now, g.holds)
		}
	})
}

// NoteSchemaResponse notes the response to a client that this broker has admitted.
func (g *Registry) NoteSchemaResponse(from coordinator.Client, q klammapi.RegistryRequest, resp klammapi.RegistryResponse) {
	g.schemaRefusals.count(resp.Status)
	if !from.IsApplication {
		return
	}
	target := registry.TargetOf(q)
	a := attempt{resource: klammapi.RegistryResource, request: clip(target.Route+" "+target.Subject, nameMax)}
	g.withRegistryRow(g.admitted, registryKey(from), from, func(s *seen, now moment) {
		if resp.Status < http.StatusInternalServerError {
			s.connected = max(s.connected, now)
			s.streaks.succeed(a, now)
			return
		}
		r := registryRefusal(from, a, resp)
		r.cause, r.isFinal = klammapi.RegistryUnavailable, true
		s.addRefusal(r, now, g.holds)
	})
	// Some libraries only send their password after a 401.
	for _, principal := range []string{"", from.Principal} {
		if row := g.refused.find(strangerKey(principal, from.Host)); row != nil {
			row.mu.Lock()
			row.streaks = slices.DeleteFunc(row.streaks, func(s *streak) bool { return s.request == from.ID })
			row.mu.Unlock()
		}
	}
}

// NoteSchemaStranger notes a client that this broker has not admitted to the registry, because of err.
func (g *Registry) NoteSchemaStranger(from coordinator.Client, resp klammapi.RegistryResponse, err error) {
	g.schemaRefusals.count(resp.Status)
	if !from.IsApplication {
		return
	}
	r := registryRefusal(from, attempt{resource: klammapi.RegistryResource, request: from.ID}, resp)
	r.cause, r.isFinal = klammapi.RegistryClosed, true
	if resp.Status == http.StatusUnauthorized {
		r.cause = klammapi.RegistryLoginFails
	}
	var principal string // people type passwords in place of the name, so nothing keeps an unknown one
	if wrong, ok := errors.AsType[*sasl.CredentialError](err); ok && wrong.Exists && !wrong.IsOther {
		principal = "User:" + wrong.User
	}
	g.withRegistryRow(g.refused, strangerKey(principal, from.Host), from, func(s *seen, now moment) {
		s.addRefusal(r, now, g.holds)
	})
}

func registryKey(from coordinator.Client) klammapi.ClientKey {
	return keyOf(from.Principal, from.Host, klammapi.RegistryClientID)
}

func strangerKey(principal, host string) klammapi.ClientKey {
	return klammapi.ClientKey{Principal: clip(principal, principalMax), Address: connlimit.Network(host),
		ID: klammapi.RegistryClientID}
}

func (g *Registry) withRegistryRow(t *table, key klammapi.ClientKey, from coordinator.Client, note func(*seen, moment)) {
	now := g.momentOf(time.Now())
	row := lockedRow(t, key, now)
	defer row.mu.Unlock()
	row.lastSeen.Store(int64(now))
	row.hosts.add(from.Host, now, hostsMax, 0)
	if from.ID != "" {
		row.software.add(clip(from.ID, softwareBytesMax), now, softwareMax, 0)
	}
	note(&row.seen, now)
}

// registryRefusal returns a refusal without its cause.
func registryRefusal(from coordinator.Client, a attempt, resp klammapi.RegistryResponse) refusal {
	var refused registry.Error
	if resp.Status != http.StatusOK {
		_ = json.Unmarshal(resp.Body, &refused) // registry.ResponseOf has encoded it
	}
	return refusal{attempt: a, code: strconv.Itoa(resp.Status), detail: refused.Message, host: from.Host}
}

func (a attempt) isOfRegistry() bool {
	return a.resource == klammapi.SubjectResource || a.resource == klammapi.SchemaResource ||
		a.resource == klammapi.RegistryResource
}

// explainRegistry completes a streak of the schema registry, and reports whether its cause still exists.
func (g *Registry) explainRegistry(key klammapi.ClientKey, s *streak, to *klammapi.Streak) (lasts bool) {
	to.Kind, to.Operation = klammapi.RegistryRefuses, ""
	if s.needs == 0 || g.o.Rules == nil {
		return true
	}
	to.Topic, to.Operation = registry.TopicOf(s.subject), ruleOf(&acl.Binding{Entry: acl.Entry{Operation: s.needs}}).Operation
	allowed, by := g.o.Rules.Explain(key.Principal, s.host, s.needs, acl.Topic, to.Topic)
	if by != nil {
		to.Blocked, to.Denies = true, ruleOf(by)
	}
	return !allowed
}

// statusCounts counts the refusals of the schema registry.
type statusCounts struct {
	mu       sync.Mutex
	byStatus map[int]int64
}

// newStatusCounts has the usual statuses, because Prometheus only sees the first increase of a counter that it has seen
// at 0.
func newStatusCounts() *statusCounts {
	return &statusCounts{byStatus: map[int]int64{http.StatusUnauthorized: 0, http.StatusForbidden: 0, http.StatusConflict: 0,
		http.StatusUnprocessableEntity: 0, http.StatusServiceUnavailable: 0}}
}

func (c *statusCounts) count(status int) {
	if status >= http.StatusBadRequest && status != http.StatusNotFound {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.byStatus[status]++
	}
}

// SchemaRefusals returns the number of requests that this broker's schema registry has refused, by their status.
func (g *Registry) SchemaRefusals() map[int]int64 {
	g.schemaRefusals.mu.Lock()
	defer g.schemaRefusals.mu.Unlock()
	return maps.Clone(g.schemaRefusals.byStatus)
}
