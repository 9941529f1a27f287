package api

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/loglevel"
	"klamm/internal/broker/group"
	"klamm/internal/broker/settings"
	"klamm/internal/broker/topics"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/config"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
)

// Handlers report each request that changes something for other clients to Deps.Audit, also refused ones. They do not
// report records, offset commits of group members, and requests between brokers.

// changeItem is one requested change, with its outcome.
type changeItem struct {
	what, topic, undo string
	code              int16
	refused           string // the reason, if no code stands for it
	shows             klammapi.Shown
	group             string // for ShowsOffsets
}

// describeChange is called before a request is handled, so that it can read the former state. It returns a function
// that lists the changes once the answer is known.
type describeChange func(h *Handlers, r *wire.Request) func(answer wire.Response) []changeItem

// audited returns a handler that also reports the changes of its requests.
func (h *Handlers) audited(describe describeChange, handle handler) handler {
	if h.d.Audit == nil || describe == nil {
		return handle
	}
	return func(ctx context.Context, r *wire.Request) {
		if list := describe(h, r); list != nil {
			r.OnAnswer = func(answer wire.Response) {
				for _, item := range list(answer) {
					h.auditChange(r, item)
				}
			}
		}
		handle(ctx, r)
	}
}

func (h *Handlers) auditChange(r *wire.Request, item changeItem) {
	c := klammapi.Change{At: r.Received, By: r.Conn.Principal(), From: r.Conn.RemoteHost(), Client: r.ClientID, What: item.what, Topic: item.topic, Undo: item.undo,
		Shows: item.shows, Group: item.group, Refused: item.refused}
	switch code := cluster.ErrorCode(item.code); code {
	case cluster.None, cluster.RequestTimedOut: // the change continues after a timeout
	case cluster.TopicAuthorizationFailed, cluster.GroupAuthorizationFailed, cluster.ClusterAuthorizationFailed,
		cluster.DelegationTokenAuthorizationFailed, cluster.TransactionalIDAuthorizationFailed:
		c.Refused, c.Undo = "the access rules do not allow it", ""
	case cluster.PolicyViolation:
		c.Refused, c.Undo = "the topic is protected", ""
	case cluster.DelegationTokenOwnerMismatch:
		c.Refused = "only the owner and the renewers of the token may do that"
	case cluster.TopicDeletionDisabled:
		c.Refused, c.Undo = "delete.topic.enable is false", ""
	default:
		return // the client made a mistake, or asked the wrong broker
	}
	h.d.Audit(c)
}

func (h *Handlers) auditAutoCreation(client topics.Client, topic string) {
	if h.d.Audit != nil {
		h.d.Audit(klammapi.Change{At: time.Now(), By: client.Principal, From: client.Remote, Client: client.ID, What: "create topic " + topic + " automatically",
			Topic: topic, Undo: undoOfCreation(topic)})
	}
}

// undoOfCreation returns no command for an internal topic, because that holds the state of all clients.
func undoOfCreation(topic string) string {
	if cluster.IsInternalTopic(topic) {
		return ""
	}
	return "klamm topic delete " + topic
}

func topicsCreated(_ *Handlers, r *wire.Request) func(wire.Response) []changeItem {
	req := r.Msg.(*kmsg.CreateTopicsRequest)
	if req.ValidateOnly {
		return nil
	}
	restored := map[string]bool{}
	for _, t := range req.Topics {
		restored[t.Topic] = slices.ContainsFunc(t.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool { return c.Name == "trash.restore" })
	}
	return func(answer wire.Response) (out []changeItem) {
		for _, t := range answer.(*kmsg.CreateTopicsResponse).Topics {
			verb := "create"
			if restored[t.Topic] {
				verb = "restore"
			}
			out = append(out, changeItem{what: verb + " topic " + t.Topic, topic: t.Topic, undo: undoOfCreation(t.Topic), code: t.ErrorCode})
		}
		return out
	}
}

func topicsDeleted(h *Handlers, r *wire.Request) func(wire.Response) []changeItem {
	var names []string
	image := h.d.Cache.Image()
	for _, t := range deleteTopicsAsked(r.Msg.(*kmsg.DeleteTopicsRequest)) {
		name, _ := image.TopicName(t.TopicID)
		if t.Topic != nil {
			name = *t.Topic
		}
		names = append(names, name)
	}
	undos := map[string]string{}
	for name, id := range h.keptTopics(r, names) {
		undos[name] = undoOfDeletion(name, id)
	}
	return func(answer wire.Response) (out []changeItem) {
		for _, t := range answer.(*kmsg.DeleteTopicsResponse).Topics {
			if t.Topic == nil {
				continue // the client may not see the name
			}
			out = append(out, changeItem{what: "delete topic " + *t.Topic, topic: *t.Topic, undo: undos[*t.Topic], code: t.ErrorCode})
		}
		return out
	}
}

// undoOfDeletion returns a command with the topic's id, because a name stands for the last topic deleted under it.
func undoOfDeletion(name string, id cluster.TopicID) string {
	if text := id.String(); !id.IsZero() && text[0] != '-' { // old Kafka made ids that look like options
		name = text
	}
	return "klamm trash restore " + name
}

func partitionsCreated(_ *Handlers, r *wire.Request) func(wire.Response) []changeItem {
	req := r.Msg.(*kmsg.CreatePartitionsRequest)
	if req.ValidateOnly {
		return nil
	}
	counts := map[string]int32{}
	for _, t := range req.Topics {
		counts[t.Topic] = t.Count
	}
	return func(answer wire.Response) (out []changeItem) {
		for _, t := range answer.(*kmsg.CreatePartitionsResponse).Topics {
			out = append(out, changeItem{what: fmt.Sprintf("increase topic %s to %d partitions", t.Topic, counts[t.Topic]), topic: t.Topic, code: t.ErrorCode})
		}
		return out
	}
}

func recordsDeleted(*Handlers, *wire.Request) func(wire.Response) []changeItem {
	return func(answer wire.Response) (out []changeItem) {
		for _, t := range answer.(*kmsg.DeleteRecordsResponse).Topics {
			out = append(out, byOutcome(t.Topic, len(t.Partitions), func(i int) int16 { return t.Partitions[i].ErrorCode }, func(n int) string {
				return fmt.Sprintf("delete records of topic %s in %d partitions", t.Topic, n)
			})...)
		}
		return out
	}
}

// byOutcome returns one change for each error code among the partitions of a topic. what describes the change of n
// partitions.
func byOutcome(topic string, partitions int, code func(i int) int16, what func(n int) string) (out []changeItem) {
	codes := map[int16]int{}
	for i := range partitions {
		codes[code(i)]++
	}
	for _, code := range slices.Sorted(maps.Keys(codes)) {
		out = append(out, changeItem{what: what(codes[code]), topic: topic, code: code})
	}
	return out
}

func leadersElected(_ *Handlers, r *wire.Request) func(wire.Response) []changeItem {
	kind := "preferred"
	if r.Msg.(*kmsg.ElectLeadersRequest).ElectionType != 0 {
		kind = "unclean"
	}
	return func(answer wire.Response) (out []changeItem) {
		for _, t := range answer.(*kmsg.ElectLeadersResponse).Topics {
			out = append(out, byOutcome(t.Topic, len(t.Partitions), func(i int) int16 { return t.Partitions[i].ErrorCode }, func(n int) string {
				return fmt.Sprintf("elect %s leaders for %s of topic %s", kind, partitionCount(n), t.Topic)
			})...)
		}
		return out
	}
}

func replicasMoved(h *Handlers, _ *wire.Request) func(wire.Response) []changeItem {
	return func(answer wire.Response) (out []changeItem) {
		for _, t := range answer.(*kmsg.AlterReplicaLogDirsResponse).Topics {
			out = append(out, byOutcome(t.Topic, len(t.Partitions), func(i int) int16 { return t.Partitions[i].ErrorCode }, func(n int) string {
				return fmt.Sprintf("move %s of topic %s to another log dir of broker %d", partitionCount(n), t.Topic, h.d.BrokerID)
			})...)
		}
		return out
	}
}

func offsetsDeleted(_ *Handlers, r *wire.Request) func(wire.Response) []changeItem {
	name := r.Msg.(*kmsg.OffsetDeleteRequest).Group
	what := "delete offsets of group " + loglevel.Clip(name, shownValueMax)
	return func(answer wire.Response) (out []changeItem) {
		resp := answer.(*kmsg.OffsetDeleteResponse)
		if resp.ErrorCode != 0 {
			return []changeItem{{what: what, code: resp.ErrorCode}}
		}
		for _, t := range resp.Topics {
			if len(t.Partitions) > 0 {
				out = append(out, changeItem{what: what + " in topic " + t.Topic, topic: t.Topic, code: t.Partitions[0].ErrorCode, shows: klammapi.ShowsOffsets, group: name})
			}
		}
		return out
	}
}

// configChange is one setting of a request.
type configChange struct {
	key   string
	value *string // nil: removed
	op    kmsg.IncrementalAlterConfigOp
}

func configsAltered(h *Handlers, r *wire.Request) func(wire.Response) []changeItem {
	req := r.Msg.(*kmsg.IncrementalAlterConfigsRequest)
	if req.ValidateOnly {
		return nil
	}
	items := map[string][]changeItem{}
	former := h.settingsBefore(r, len(req.Resources), func(i int) (kmsg.ConfigResourceType, string) {
		return req.Resources[i].ResourceType, req.Resources[i].ResourceName
	})
	for _, res := range req.Resources {
		if _, again := items[resourceKey(res.ResourceType, res.ResourceName)]; again {
			continue // the answer refuses it
		}
		var changes []configChange
		for _, c := range res.Configs {
			if c.Op == kmsg.IncrementalAlterConfigOpDelete {
				c.Value = nil
			}
			changes = append(changes, configChange{c.Name, c.Value, c.Op})
		}
		items[resourceKey(res.ResourceType, res.ResourceName)] = h.settingChanges(former, res.ResourceType, res.ResourceName, changes)
	}
	return func(answer wire.Response) (out []changeItem) {
		for _, res := range answer.(*kmsg.IncrementalAlterConfigsResponse).Resources {
			out = append(out, withCode(takeOut(items, resourceKey(res.ResourceType, res.ResourceName)), res.ErrorCode)...)
		}
		return out
	}
}

func configsReplaced(h *Handlers, r *wire.Request) func(wire.Response) []changeItem {
	req := r.Msg.(*kmsg.AlterConfigsRequest)
	if req.ValidateOnly {
		return nil
	}
	items := map[string][]changeItem{}
	former := h.settingsBefore(r, len(req.Resources), func(i int) (kmsg.ConfigResourceType, string) {
		return req.Resources[i].ResourceType, req.Resources[i].ResourceName
	})
	for _, res := range req.Resources {
		if _, again := items[resourceKey(res.ResourceType, res.ResourceName)]; again {
			continue // the answer refuses it
		}
		var changes []configChange
		removed := maps.Clone(h.ownSettings(former, res.ResourceType, res.ResourceName)) // the request replaces all
		for _, c := range res.Configs {
			changes = append(changes, configChange{key: c.Name, value: c.Value})
			delete(removed, c.Name)
		}
		for _, key := range slices.Sorted(maps.Keys(removed)) {
			if !config.IsOwnTopicKey(key) {
				changes = append(changes, configChange{key: key})
			}
		}
		items[resourceKey(res.ResourceType, res.ResourceName)] = h.settingChanges(former, res.ResourceType, res.ResourceName, changes)
	}
	return func(answer wire.Response) (out []changeItem) {
		for _, res := range answer.(*kmsg.AlterConfigsResponse).Resources {
			out = append(out, withCode(takeOut(items, resourceKey(res.ResourceType, res.ResourceName)), res.ErrorCode)...)
		}
		return out
	}
}

func resourceKey(kind kmsg.ConfigResourceType, name string) string {
	return fmt.Sprint(int8(kind), " ", name)
}

// takeOut removes the changes of a resource and returns them. So a resource that an answer repeats is reported once.
func takeOut(items map[string][]changeItem, resource string) []changeItem {
	found := items[resource]
	delete(items, resource)
	return found
}

func withCode(items []changeItem, code int16) []changeItem {
	for i := range items {
		items[i].code = code
	}
	return items
}

// ownSettings returns the settings that are set for a topic, for this broker, or for all brokers. Secrets have no
// value. It returns nil if they are not known. The caller must not change the result.
func (h *Handlers) ownSettings(former formerSettings, kind kmsg.ConfigResourceType, name string) map[string]string {
	var entries []config.Entry
	switch {
	case kind == kmsg.ConfigResourceTypeTopic:
		return former[name]
	case kind == kmsg.ConfigResourceTypeBroker && name == "":
		entries = h.d.Config.DescribeClusterDefault(nil)
	case kind == kmsg.ConfigResourceTypeBroker && name == fmt.Sprint(h.d.BrokerID):
		entries = slices.DeleteFunc(h.d.Config.DescribeBroker(nil), func(e config.Entry) bool {
			return e.Source != config.DynamicBroker || len(e.Synonyms) > 0 && e.Synonyms[0].Name != e.Name
		})
	}
	own := map[string]string{}
	for _, e := range entries {
		if own[e.Name] = ""; e.Value != nil {
			own[e.Name] = *e.Value
		}
	}
	return own
}

// settingChanges describes changes of settings, with the former values, so that they can be undone.
func (h *Handlers) settingChanges(former formerSettings, kind kmsg.ConfigResourceType, name string, changes []configChange) (out []changeItem) {
	thing, address, topic := "broker "+name, "broker/"+name, ""
	before := h.ownSettings(former, kind, name)
	switch {
	case kind == kmsg.ConfigResourceTypeTopic:
		thing, address, topic = "topic "+name, "topic/"+name, name
	case kind == kmsg.ConfigResourceTypeBroker && name == "":
		thing, address = "all brokers", "brokers"
	case kind != kmsg.ConfigResourceTypeBroker:
		thing, address = "log levels of broker "+name, ""
	}
	for _, c := range changes {
		item := changeItem{what: fmt.Sprintf("remove %s of %s", c.key, thing), topic: topic, shows: klammapi.ShowsSettings}
		switch {
		case c.value == nil:
		case c.op == kmsg.IncrementalAlterConfigOpAppend:
			item.what = fmt.Sprintf("add %s to %s of %s", shownValue(c.key, *c.value), c.key, thing)
		case c.op == kmsg.IncrementalAlterConfigOpSubtract:
			item.what = fmt.Sprintf("remove %s from %s of %s", shownValue(c.key, *c.value), c.key, thing)
		default:
			item.what = fmt.Sprintf("set %s=%s of %s", c.key, shownValue(c.key, *c.value), thing)
		}
		was, had := before[c.key]
		if c.value == nil && !had && address != "" && before != nil {
			continue // the setting does not exist
		}
		switch {
		case address == "" || before == nil || isSecret(c.key):
		case had:
			item.undo = fmt.Sprintf("klamm config set %s '%s=%s'", address, c.key, strings.ReplaceAll(was, "'", `'\''`))
		default:
			item.undo = fmt.Sprintf("klamm config unset %s %s", address, c.key)
		}
		out = append(out, item)
	}
	return out
}

// isSecret reports whether the value of a setting must not be reported. That includes values of unknown settings.
func isSecret(key string) bool {
	if _, isTopic := config.LookupTopic(key); isTopic {
		return false
	}
	d, known := config.LookupBroker(key)
	return !known || d.Type == config.Password
}

// shownValueMax is the largest number of reported characters of a value.
const shownValueMax = 200

func shownValue(key, value string) string {
	if isSecret(key) {
		return "(hidden)"
	}
	return loglevel.Clip(value, shownValueMax)
}

func rulesCreated(_ *Handlers, r *wire.Request) func(wire.Response) []changeItem {
	creations := r.Msg.(*kmsg.CreateACLsRequest).Creations
	return func(answer wire.Response) (out []changeItem) {
		for i, result := range answer.(*kmsg.CreateACLsResponse).Results {
			if i >= len(creations) {
				break
			}
			c := creations[i]
			rule := klammapi.RuleOf(kadm.DescribedACL{Principal: c.Principal, Host: c.Host, Type: c.ResourceType, Name: c.ResourceName, Pattern: c.ResourcePatternType,
				Operation: c.Operation, Permission: c.PermissionType})
			out = append(out, ruleChange("add", rule, rule.RemoveCommand(), result.ErrorCode))
		}
		return out
	}
}

func ruleChange(verb string, rule klammapi.Rule, undo string, code int16) changeItem {
	item := changeItem{code: code, shows: klammapi.ShowsRules, what: verb + " the rule: " + rule.Sentence(), undo: undo}
	if rule.Kind == "topic" && !rule.Prefix {
		item.topic = rule.Name
	}
	return item
}

func rulesDeleted(*Handlers, *wire.Request) func(wire.Response) []changeItem {
	return func(answer wire.Response) (out []changeItem) {
		for _, result := range answer.(*kmsg.DeleteACLsResponse).Results {
			if result.ErrorCode != 0 {
				out = append(out, changeItem{what: "remove access rules", code: result.ErrorCode})
			}
			for _, a := range result.MatchingACLs {
				rule := klammapi.RuleOf(kadm.DescribedACL{Principal: a.Principal, Host: a.Host, Type: a.ResourceType, Name: a.ResourceName, Pattern: a.ResourcePatternType,
					Operation: a.Operation, Permission: a.PermissionType})
				out = append(out, ruleChange("remove", rule, rule.AddCommand(), a.ErrorCode))
			}
		}
		return out
	}
}

func quotasAltered(h *Handlers, r *wire.Request) func(wire.Response) []changeItem {
	req := r.Msg.(*kmsg.AlterClientQuotasRequest)
	if req.ValidateOnly {
		return nil
	}
	before := h.quotasBefore(r, req)
	return func(answer wire.Response) (out []changeItem) {
		for i, result := range answer.(*kmsg.AlterClientQuotasResponse).Entries {
			if i < len(req.Entries) {
				out = append(out, withCode(quotaChanges(&req.Entries[i], before), result.ErrorCode)...)
			}
		}
		return out
	}
}

// quotasBefore reads the quotas that a request changes. It returns nil if they are not known.
func (h *Handlers) quotasBefore(r *wire.Request, req *kmsg.AlterClientQuotasRequest) map[settings.QuotaOwner]map[string]float64 {
	if !h.allowedQuietly(r, acl.AlterConfigs, acl.Cluster, acl.ClusterName) {
		return nil
	}
	before := map[settings.QuotaOwner]map[string]float64{}
	for _, entry := range req.Entries {
		if owner, e := quotaOwnerAsked(entry.Entity); !e.Failed() {
			before[owner] = map[string]float64{}
		}
	}
	ctx, cancel := formerStateContext()
	defer cancel()
	found, e := h.settings.QuotasOf(ctx, slices.Collect(maps.Keys(before)))
	if e.Failed() {
		return nil
	}
	for _, f := range found {
		for _, q := range f.Quotas {
			before[f.Owner][q.Key] = q.Value
		}
	}
	return before
}

// quotaKeysMax limits the reported changes of one client. There are fewer kinds of quotas.
const quotaKeysMax = 10

// quotaChanges describes the changes of one client's quotas.
func quotaChanges(entry *kmsg.AlterClientQuotasRequestEntry, before map[settings.QuotaOwner]map[string]float64) (out []changeItem) {
	owner, _ := quotaOwnerAsked(entry.Entity) // the answer has the error
	was := before[owner]
	var parts []string
	for _, p := range quotaParts(owner) {
		if strings.ContainsAny(p.part.Name, ",*") { // the command cannot name such a client
			was = nil
		}
		parts = append(parts, p.kind+"="+cmp.Or(p.part.Name, "*"))
	}
	who := strings.Join(parts, ",")
	for _, op := range entry.Ops[:min(len(entry.Ops), quotaKeysMax)] {
		item := changeItem{what: fmt.Sprintf("limit %s: %s=%s", who, op.Key, strconv.FormatFloat(op.Value, 'f', -1, 64))}
		if op.Remove {
			item.what = fmt.Sprintf("remove the limit %s of %s", op.Key, who)
		}
		if was != nil {
			item.undo = klammapi.QuotaCommand(who, op.Key, was[op.Key])
		}
		out = append(out, item)
	}
	return out
}

func usersAltered(_ *Handlers, r *wire.Request) func(wire.Response) []changeItem {
	deleted := map[string]bool{}
	for _, d := range r.Msg.(*kmsg.AlterUserSCRAMCredentialsRequest).Deletions {
		deleted[d.Name] = true
	}
	return func(answer wire.Response) (out []changeItem) {
		for _, result := range answer.(*kmsg.AlterUserSCRAMCredentialsResponse).Results {
			verb := "set"
			if deleted[result.User] {
				verb = "delete"
			}
			out = append(out, changeItem{what: verb + " a password of user " + result.User, code: result.ErrorCode})
		}
		return out
	}
}

func groupsDeleted(*Handlers, *wire.Request) func(wire.Response) []changeItem {
	return func(answer wire.Response) (out []changeItem) {
		for _, g := range answer.(*kmsg.DeleteGroupsResponse).Groups {
			out = append(out, changeItem{what: "delete group " + g.Group, code: g.ErrorCode})
		}
		return out
	}
}

// offsetsMoved reports offsets that klamm's own tools set for a group. It ignores the frequent commits of consumers,
// which use the same request.
func offsetsMoved(h *Handlers, r *wire.Request) func(wire.Response) []changeItem {
	req := r.Msg.(*kmsg.OffsetCommitRequest)
	if software, _ := r.Conn.ClientSoftware(); software != klammapi.Software || req.Generation >= 0 {
		return nil
	}
	before := h.committedBefore(r, req)
	return func(answer wire.Response) (out []changeItem) {
		was, reported := before.Load(), map[string]bool{}
		for _, t := range answer.(*kmsg.OffsetCommitResponse).Topics {
			if len(t.Partitions) == 0 || reported[t.Topic] {
				continue
			}
			reported[t.Topic] = true // its undo has the offsets of all its entries
			item := changeItem{what: fmt.Sprintf("move the offsets of group %s in topic %s", req.Group, t.Topic), topic: t.Topic, code: t.Partitions[0].ErrorCode,
				shows: klammapi.ShowsOffsets, group: req.Group}
			if was != nil {
				offsets := klammapi.Offsets{t.Topic: (*was)[t.Topic]}
				item.undo = klammapi.SeekCommand(req.Group, offsets.String())
			}
			out = append(out, item)
		}
		return out
	}
}

// committedBefore asks for the offsets that a commit will replace. The coordinator handles the requests of a client in
// order, so the result is there before the commit is answered. It is nil if the offsets are not known.
func (h *Handlers) committedBefore(r *wire.Request, req *kmsg.OffsetCommitRequest) *atomic.Pointer[klammapi.Offsets] {
	ask := group.FetchOffsets{Group: req.Group}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			ask.Partitions = append(ask.Partitions, cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition})
		}
	}
	before := &atomic.Pointer[klammapi.Offsets]{}
	askGroup(h.d.Groups, r.Conn.Client(), ask, func(res group.FetchOffsetsResult) {
		if res.Err != cluster.None {
			return
		}
		offsets := klammapi.Offsets{}
		for _, o := range res.Offsets {
			offsets.Add(o.Topic, o.Partition, o.Offset)
		}
		before.Store(&offsets)
	})
	return before
}

func partitionsMoved(_ *Handlers, r *wire.Request) func(wire.Response) []changeItem {
	cancelled := map[string]bool{}
	for _, t := range r.Msg.(*kmsg.AlterPartitionAssignmentsRequest).Topics {
		cancelled[t.Topic] = len(t.Partitions) > 0 && t.Partitions[0].Replicas == nil
	}
	return func(answer wire.Response) (out []changeItem) {
		resp := answer.(*kmsg.AlterPartitionAssignmentsResponse)
		if resp.ErrorCode != 0 {
			return []changeItem{{what: "move partitions", code: resp.ErrorCode}}
		}
		for _, t := range resp.Topics {
			verb := "move" // it has no undo: a cancellation only works until the move is complete
			if cancelled[t.Topic] {
				verb = "cancel moves of"
			}
			what := func(n int) string { return fmt.Sprintf("%s %d partitions of topic %s", verb, n, t.Topic) }
			out = append(out, byOutcome(t.Topic, len(t.Partitions), func(i int) int16 { return t.Partitions[i].ErrorCode }, what)...)
		}
		return out
	}
}

// CreateOwnTopic creates a topic that the brokers themselves write to, if it does not exist. It returns once the topic
// is in the store.
func (h *Handlers) CreateOwnTopic(ctx context.Context, topic topics.NewTopic) error {
	topic.Essential = true
	item := &topics.Creation{NewTopic: topic}
	h.topics.Create(ctx, []*topics.Creation{item}, false, nil)
	if item.Err.Failed() && item.Err.Code != cluster.TopicAlreadyExists {
		return fmt.Errorf("create topic %s: %s %s", topic.Name, item.Err.Code, item.Err.Message)
	}
	return nil
}

func partitionCount(n int) string {
	if n == 1 {
		return "1 partition"
	}
	return fmt.Sprint(n, " partitions")
}
