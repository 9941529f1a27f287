package clients

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/connlimit"
	"klamm/internal/base/quota"
	"klamm/internal/broker/metadata"
	"klamm/internal/broker/registry"
	"klamm/internal/broker/telemetry"
	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
	"klamm/internal/security/authorizer"
)

// Options has the parts that tell whether the cause of a symptom still exists.
type Options struct {
	Broker cluster.BrokerID
	Topics *metadata.Cache
	Config *config.Dynamic
	Quotas *quota.Clients
	Rules  *authorizer.Authorizer // nil without ACLs
	// Telemetry has the last values that their instances have pushed.
	Telemetry *telemetry.Table
	// Certificates returns those that a listener uses and trusts now, or nil if it has no TLS.
	Certificates func(listener string) []klammapi.Certificate
}

// A Registry has the clients of one broker. It is safe for concurrent use.
type Registry struct {
	o     Options
	began time.Time
	// admitted has the clients that have passed TLS and SASL, and refused those that have failed there.
	admitted, refused *table
	autoCreations     autoCreations
	starts            starts
	schemaRefusals    *statusCounts
	watches           atomic.Uint64 // the number of connections so far
}

// New returns an empty Registry.
func New(o Options) *Registry {
	return &Registry{o: o, began: time.Now(), admitted: newTable(rowsMax), refused: newTable(refusedRowsMax),
		schemaRefusals: newStatusCounts(), starts: starts{groups: map[string]*groupStart{}}}
}

func (g *Registry) momentOf(t time.Time) moment { return moment(max(t.Sub(g.began), 1)) }

// A Viewer is the client that asks for a report.
type Viewer struct {
	Principal, Host string
	// SeesCluster is set if it may DESCRIBE the cluster. Otherwise it only gets the clients of its principal.
	SeesCluster                           bool
	SeesTopic, SeesGroup, SeesTransaction func(name string) bool
}

// Everyone returns a viewer that may describe everything.
func Everyone() Viewer {
	all := func(string) bool { return true }
	return Viewer{SeesCluster: true, SeesTopic: all, SeesGroup: all, SeesTransaction: all}
}

// owns reports whether a row is of the viewer's principal. Anonymous clients have nothing in common but their address.
func (v Viewer) owns(key klammapi.ClientKey) bool {
	if key.Principal == cluster.AnonymousPrincipal && key.Address != connlimit.Network(v.Host) {
		return false
	}
	return key.Principal != "" && key.Principal == v.Principal
}

// pageRows keeps a response near a megabyte at most.
const pageRows = 200

// Page returns clients in the order of their keys.
func (g *Registry) Page(q klammapi.ClientsQuery, v Viewer) klammapi.ClientsPage {
	now := g.momentOf(time.Now())
	page := klammapi.ClientsPage{Clients: []klammapi.ClientReport{}, OnlyOwn: !v.SeesCluster, HasStreaks: true,
		Known: klammapi.Age(min(time.Duration(now), keptFor).Milliseconds()), Lookalikes: g.lookalikes(v, now)}
	type keyed struct {
		key string
		*row
	}
	var rows []keyed
	for _, r := range slices.Concat(g.admitted.all(now), g.refused.all(now)) {
		if key := r.key.SortKey(); key > q.After && (v.SeesCluster || v.owns(r.key)) {
			rows = append(rows, keyed{key, r})
		}
	}
	slices.SortFunc(rows, func(a, b keyed) int { return strings.Compare(a.key, b.key) })
	for i, r := range rows {
		if len(page.Clients) == pageRows {
			page.Next = rows[i-1].key
			break
		}
		report := g.report(r.row, v, now)
		isTroubled := len(report.Symptoms) > 0 || report.Lookups != nil && report.IsIdle() ||
			usesAny(&report, page.Lookalikes) || slices.ContainsFunc(report.Streaks, klammapi.Streak.IsCurrent)
		if isTroubled || !q.Troubled && (report.Connected > 0 || len(report.Streaks) > 0) {
			page.Clients = append(page.Clients, report)
		}
	}
	g.addGauges(page.Clients)
	return page
}

// All returns the reports of all pages.
func (g *Registry) All(q klammapi.ClientsQuery, v Viewer) klammapi.ClientsPage {
	all := g.Page(q, v)
	for all.Next != "" {
		q.After = all.Next
		page := g.Page(q, v)
		all.Clients, all.Next = append(all.Clients, page.Clients...), page.Next
	}
	return all
}

// report returns the zero value for a row that is left out.
func (g *Registry) report(r *row, v Viewer, now moment) klammapi.ClientReport {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ofBroker {
		return klammapi.ClientReport{}
	}
	out := klammapi.ClientReport{ClientKey: r.key, Connected: now.ageOf(r.connected), Worked: now.ageOf(r.worked),
		Lookups: r.lookups.report(now), Streaks: g.reportStreaks(r, v, now)}
	out.ClientActivity = klammapi.ClientActivity{
		Hosts: r.hosts.sorted(nil), Listeners: r.listeners.sorted(nil), Software: r.software.sorted(nil),
		Groups: r.groups.sorted(v.SeesGroup), Writes: r.writes.sorted(v.SeesTopic), Reads: r.reads.sorted(v.SeesTopic),
		MoreTopics: r.topicsFull != 0, Connections: r.connections,
		FirstSeen: now.ageOf(r.firstSeen), LastSeen: now.ageOf(moment(r.lastSeen.Load())),
		In: r.in.perSecond(r.firstSeen, now), Out: r.out.perSecond(r.firstSeen, now),
	}
	if r.events != nil {
		out.Reported = r.events.Values().Reported()
	}
	for _, s := range r.symptoms {
		if !s.isReported(now) {
			continue
		}
		described := klammapi.Symptom{SymptomKey: s.SymptomKey, Count: s.count, First: now.ageOf(s.first),
			Last: now.ageOf(s.last), Hosts: []string{s.host}, Detail: s.detail, Wanted: s.wanted, Looking: s.looking}
		if s.otherHost != "" {
			described.Hosts = append(described.Hosts, s.otherHost)
		}
		if g.explain(r.key, s, &described) {
			out.Symptoms = append(out.Symptoms, v.restrict(r.key, described, s.byID))
		}
	}
	return out
}

// explain adds the present state of a symptom's cause, and reports whether that still exists. So a symptom ends at once
// when somebody has added the ACL, created the topic, changed the setting, or renewed the certificate.
func (g *Registry) explain(key klammapi.ClientKey, s *symptom, to *klammapi.Symptom) (lasts bool) {
	switch s.Kind {
	case klammapi.WrongProtocol:
		return !s.isOfHandshake() || g.explainHandshake(s, to)
	case klammapi.Denied:
		allowed, by := g.o.Rules.Explain(key.Principal, s.host, s.operation, s.resource, s.Subject)
		if s.operation == acl.IdempotentWrite {
			allowed = allowed || g.o.Rules.AllowsAny(key.Principal, s.host, acl.Write, acl.Topic)
		}
		if by != nil {
			to.Blocked, to.Denies = true, ruleOf(by)
		}
		return !allowed
	case klammapi.TopicMissing:
		_, exists := g.o.Topics.Image().Topic(s.Subject)
		return !exists
	case klammapi.Rejected:
		to.Value = s.size
		to.Setting, to.Limit = s.limits.rejecting(s.Cause, s.size)
		return s.limits == limitsOf(g.o.Config.LogConfig(s.Subject))
	case klammapi.GivesUp:
		to.Records = s.size
	case klammapi.Throttled:
		limit, by, isLimited := g.o.Quotas.LimitOf(s.quota, quotaClient(key.Principal, s.clientID))
		to.Setting, to.Limit = entityOf(by), limit
		return isLimited && limit == s.rate
	}
	return true
}

func ruleOf(b *acl.Binding) *klammapi.Rule {
	rule := klammapi.RuleOf(kadm.DescribedACL{Principal: b.Principal, Host: b.Host, Type: kmsg.ACLResourceType(b.Type),
		Name: b.Name, Pattern: kadm.ACLPattern(b.Kind), Operation: kadm.ACLOperation(b.Operation),
		Permission: kmsg.ACLPermissionType(b.Permission)})
	return &rule
}

// entityOf returns a client as `klamm quota set` takes it.
func entityOf(c quota.Client) string {
	var parts []string
	if c.User != "" {
		parts = append(parts, "user="+c.User)
	}
	if c.ID != "" {
		parts = append(parts, "client-id="+c.ID)
	}
	return strings.Join(parts, ",")
}

// restrict removes from a symptom what the viewer may not describe. A principal may see the names that it has sent
// itself, which it has not if it has named a topic by its id.
func (v Viewer) restrict(key klammapi.ClientKey, out klammapi.Symptom, byID bool) klammapi.Symptom {
	if !v.SeesCluster {
		out.Denies = nil
	}
	sees := map[string]func(string) bool{
		"topic": v.SeesTopic, "group": v.SeesGroup, "transactional-id": v.SeesTransaction,
		klammapi.SubjectResource: func(subject string) bool { return v.SeesTopic(registry.TopicOf(subject)) },
	}[out.Resource]
	if sees != nil && !sees(out.Subject) && (byID || !v.owns(key)) {
		out.Subject, out.Detail, out.Denies = "", "", nil
	}
	return out
}
