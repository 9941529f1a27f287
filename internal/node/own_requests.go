package node

import (
	"cmp"
	"context"
	"encoding/json"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"klamm/internal/base/loglevel"
	"klamm/internal/base/quota"
	"klamm/internal/broker/api"
	"klamm/internal/broker/audit"
	"klamm/internal/broker/lag"
	"klamm/internal/broker/trash"
	"klamm/internal/controller/driver"
	"klamm/internal/protocol/config"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/security/authorizer"
	"klamm/internal/storage/commitlog"
	"klamm/internal/web"
)

// ownRequests answers the requests of klamm's own protocol. They read data that only this broker has, and make changes
// for which Kafka's protocol has no request.
type ownRequests struct {
	audit       *audit.Audit
	history     *web.History
	trends      *lag.History
	notes       web.LogNotes
	logs        *commitlog.Manager
	trash       *trash.Trash
	controller  *driver.Driver
	resources   *web.Resources         // answers all other paths, which are those of the web API
	webAddress  string                 // for other brokers
	rules       *authorizer.Authorizer // nil for none
	etcd        config.Etcd
	started     time.Time
	connections func() []*wire.Conn
	writers     func(topic string) []klammapi.Writer
	quotas      func() []quota.Usage
	throttle    func() int64                       // of replicas, in bytes a second; 0 for none
	held        func() (unknown, earlier []string) // see settings.Held
}

// answer returns an HTTP status and JSON.
func (o *ownRequests) answer(ctx context.Context, r api.OwnRequest) (status int, answer []byte) {
	switch change := o.resources.Change(r.Path); {
	case change != nil:
		return o.change(ctx, r, change)
	case !r.SeesCluster && slices.Contains([]string{"/status", "/quotas", "/connections", "/rule-uses", "/storage", "/sizes", "/etcd-members", "/noted-logs"}, r.Path):
		return http.StatusForbidden, []byte(`{"error":"the access rules do not allow you to describe the cluster"}`)
	case r.Path == "/ages":
		return klammapi.Answer(o.resources.Ages(o.logs, r.Body, r.Sees))
	case r.Path == "/storage":
		return klammapi.Answer(o.resources.Storage(o.logs, r.Sees), nil)
	case r.Path == "/sizes":
		return klammapi.Answer(o.resources.LedSizes(o.logs, r.Sees), nil)
	case r.Path == "/etcd-members":
		return klammapi.Answer(listMembers(ctx, o.etcd))
	case r.Path == "/connections":
		return klammapi.Answer(o.clients(), nil)
	case r.Path == "/rule-uses" && o.rules != nil:
		return klammapi.Answer(o.ruleUses(r.Body))
	case r.Path == "/trash/purge":
		return klammapi.Answer(o.purge(ctx, r))
	case r.Path == "/audit":
		return klammapi.Answer(o.audit.SeenBy(r.SeesChange, math.MaxInt), nil)
	case strings.HasPrefix(r.Path, klammapi.LastChanges):
		q := klammapi.ParseChangeQuery(r.Path)
		return klammapi.Answer(o.audit.SeenBy(func(c *klammapi.Change) bool { return q.Matches(c) && r.SeesChange(c) }, q.Last), nil)
	case r.Path == "/topics":
		return klammapi.Answer(o.resources.SelectTopics(ctx, r.Body, r.Sees))
	case r.Path == "/status":
		return klammapi.Answer(o.status(), nil)
	case r.Path == "/history":
		h := o.history.Report(r.Sees)
		h.Members = o.controller.MemberChanges()
		return klammapi.Answer(h, nil)
	case r.Path == "/trends":
		return klammapi.Answer(o.groupTrends(r))
	case r.Path == "/quotas":
		return klammapi.Answer(o.quotaUses(), nil)
	case r.Path == "/held":
		return klammapi.Answer(o.heldTopics(r.Sees), nil)
	case r.Path == "/noted-logs":
		return klammapi.Answer(o.notes.Report(r.Sees), nil)
	case r.Path == "/identity":
		return klammapi.Answer(klammapi.Identity{Principal: r.Principal, Host: r.Client}, nil)
	case r.Path == "/console":
		return klammapi.Answer(map[string]string{"address": o.webAddress}, nil)
	case r.Path == "/controller":
		s := o.controller.Status()
		for i := range s.Events {
			if !r.SeesCluster { // the details name topics
				s.Events[i].Detail = ""
			}
		}
		return klammapi.Answer(s, nil)
	}
	if topic, ok := writersPath(r.Path); ok {
		if !r.Sees(topic) {
			return http.StatusForbidden, []byte(`{"error":"the access rules do not allow you to describe the topic"}`)
		}
		return klammapi.Answer(o.writers(topic), nil)
	}
	return o.resources.Answer(ctx, r.Path, r.Sees)
}

func (o *ownRequests) status() klammapi.BrokerStatus {
	status := web.Status(o.logs)
	release, _, _ := strings.Cut(o.resources.Version, " ")
	status.Throttle, status.Runs, status.Started = klammapi.Bytes(o.throttle()), "klamm "+release, o.started
	status.In, status.Out = o.history.Rates()
	return status
}

func (o *ownRequests) ruleUses(body []byte) (klammapi.RuleUses, error) {
	var rule acl.Binding
	err := json.Unmarshal(body, &rule)
	return klammapi.RuleUses{Ago: o.rules.Uses(rule), Known: time.Since(o.started)}, err
}

func (o *ownRequests) groupTrends(r api.OwnRequest) (map[string]klammapi.GroupTrend, error) {
	var q klammapi.TrendQuery
	if err := json.Unmarshal(r.Body, &q); err != nil {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "want an object with the field groups"}
	}
	return o.trends.Trends(q, r.SeesGroup, r.Sees), nil
}

// heldTopics returns the topics that keep all their records and pass sees.
func (o *ownRequests) heldTopics(sees func(topic string) bool) klammapi.HeldTopics {
	unknown, earlier := o.held()
	hidden := func(topic string) bool { return !sees(topic) }
	return klammapi.HeldTopics{Unknown: slices.DeleteFunc(unknown, hidden), Earlier: slices.DeleteFunc(earlier, hidden)}
}

// Limits of the clients in an answer, and of the names that they give their software.
const (
	clientsMax  = 500
	softwareMax = 100
)

// clients counts the open connections by client.
func (o *ownRequests) clients() []klammapi.Connections {
	counts := map[klammapi.Connections]int{}
	for _, c := range o.connections() {
		name, version := c.ClientSoftware()
		counts[klammapi.Connections{Principal: c.Principal(), Host: c.RemoteHost(), Software: loglevel.Clip(strings.TrimSpace(name+" "+version), softwareMax)}]++
	}
	out := []klammapi.Connections{}
	for c, n := range counts {
		c.Count = n
		out = append(out, c)
	}
	klammapi.SortConnections(out)
	return out[:min(len(out), clientsMax)]
}

// quotaUses returns the clients under a quota, the slowed down and busiest ones first.
func (o *ownRequests) quotaUses() []klammapi.QuotaUse {
	all := o.quotas()
	slices.SortFunc(all, func(a, b quota.Usage) int {
		return cmp.Or(cmp.Compare(b.Throttle, a.Throttle), cmp.Compare(b.Rate, a.Rate))
	})
	out := []klammapi.QuotaUse{}
	for _, u := range all[:min(len(all), clientsMax)] {
		out = append(out, klammapi.QuotaUse{Key: u.Kind.Key(), User: u.Who.User, Client: u.Who.ID, Rate: u.Rate, Throttle: u.Throttle})
	}
	return out
}

// writersPath parses /topics/NAME/writers.
func writersPath(path string) (topic string, ok bool) {
	topic, isTopic := strings.CutPrefix(path, "/topics/")
	topic, ok = strings.CutSuffix(topic, "/writers")
	return topic, ok && isTopic
}

// change makes a change to the cluster for which Kafka's protocol has no request.
func (o *ownRequests) change(ctx context.Context, r api.OwnRequest, change *web.Change) (status int, answer []byte) {
	noted := klammapi.Change{At: time.Now(), By: r.Principal, From: r.Client, Client: r.ClientID, What: change.What, Topic: change.Topic}
	if !r.Alters() {
		noted.Refused = "it needs the right to alter the cluster"
		status, answer = http.StatusForbidden, []byte(`{"error":"this needs the right to alter the cluster"}`)
	} else if status, answer = klammapi.Answer(struct{}{}, change.Do(ctx)); status != http.StatusOK {
		return status, answer
	}
	o.audit.Note(noted)
	return status, answer
}

// purge removes a deleted topic before its retention ends.
func (o *ownRequests) purge(ctx context.Context, r api.OwnRequest) (any, error) {
	var asked struct {
		TopicID string `json:"topicId"`
	}
	if err := json.Unmarshal(r.Body, &asked); err != nil || asked.TopicID == "" {
		return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "want an object with the field topicId"}
	}
	topic, err := o.trash.Purge(ctx, trash.Purge{TopicID: asked.TopicID, Sees: r.Sees, Deletes: r.Deletes, Principal: r.Principal, Client: r.Client})
	if topic == "" {
		return nil, err
	}
	noted := klammapi.Change{At: time.Now(), By: r.Principal, From: r.Client, Client: r.ClientID, What: "remove deleted topic " + topic + " for good", Topic: topic}
	if err != nil {
		noted.Refused = err.Error()
	}
	o.audit.Note(noted)
	return map[string]string{"topic": topic}, err
}
