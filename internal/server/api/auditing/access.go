package auditing

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/quota"
	"klamm/internal/broker/settings"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
	"klamm/internal/recovery/undo"
	"klamm/internal/security/acl"
)

// RulesCreated describes the rules that a request has created.
func RulesCreated(_ *Broker, r *wire.Request) func(wire.Response) []Item {
	creations := r.Msg.(*kmsg.CreateACLsRequest).Creations
	return func(answer wire.Response) (out []Item) {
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

func ruleChange(verb string, rule klammapi.Rule, undo string, code int16) Item {
	item := Item{Code: code, Shows: klammapi.ShowsRules, What: verb + " the ACL: " + rule.Sentence(), Undo: undo}
	if rule.Kind == "topic" && !rule.Prefix {
		item.Topic = rule.Name
	}
	return item
}

// RulesDeleted describes the rules that a request has deleted.
func RulesDeleted(*Broker, *wire.Request) func(wire.Response) []Item {
	return func(answer wire.Response) (out []Item) {
		for _, result := range answer.(*kmsg.DeleteACLsResponse).Results {
			if result.ErrorCode != 0 {
				out = append(out, Item{What: "remove ACLs", Code: result.ErrorCode})
			}
			for _, a := range result.MatchingACLs {
				rule := klammapi.RuleOf(kadm.DescribedACL{Principal: a.Principal, Host: a.Host, Type: a.ResourceType, Name: a.ResourceName, Pattern: a.ResourcePatternType,
					Operation: a.Operation, Permission: a.PermissionType})
				item := ruleChange("remove", rule, rule.AddCommand(), a.ErrorCode)
				item.Target = &undo.Target{}
				out = append(out, item)
			}
		}
		return out
	}
}

// QuotasAltered describes the quotas that a request has altered.
func QuotasAltered(b *Broker, r *wire.Request) func(wire.Response) []Item {
	req := r.Msg.(*kmsg.AlterClientQuotasRequest)
	if req.ValidateOnly {
		return nil
	}
	before := b.quotasBefore(r, req)
	return func(answer wire.Response) (out []Item) {
		for i, result := range answer.(*kmsg.AlterClientQuotasResponse).Entries {
			if i < len(req.Entries) {
				out = append(out, withCode(b.quotaChanges(&req.Entries[i], before), result.ErrorCode)...)
			}
		}
		return out
	}
}

// quotasBefore reads the quotas that a request changes. It returns nil if they are not known.
func (b *Broker) quotasBefore(r *wire.Request, req *kmsg.AlterClientQuotasRequest) map[settings.QuotaOwner]map[string]float64 {
	if !b.Allows(r, acl.AlterConfigs, acl.Cluster, acl.ClusterName) {
		return nil
	}
	before := map[settings.QuotaOwner]map[string]float64{}
	for _, entry := range req.Entries {
		if owner, e := b.QuotaOwner(entry.Entity); !e.Failed() {
			before[owner] = map[string]float64{}
		}
	}
	ctx, cancel := formerStateContext()
	defer cancel()
	found, e := b.Settings.QuotasOf(ctx, slices.Collect(maps.Keys(before)))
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
func (b *Broker) quotaChanges(entry *kmsg.AlterClientQuotasRequestEntry, before map[settings.QuotaOwner]map[string]float64) (out []Item) {
	owner, _ := b.QuotaOwner(entry.Entity) // the answer has the error
	was := before[owner]
	var parts []string
	kinds := []string{"user", "client-id", "ip"}
	for i, part := range []quota.Part{owner.User, owner.Client, owner.IP} {
		if part.Is == quota.Absent {
			continue
		}
		if strings.ContainsAny(part.Name, ",*") { // the command cannot name such a client
			was = nil
		}
		parts = append(parts, kinds[i]+"="+cmp.Or(part.Name, "*"))
	}
	who := strings.Join(parts, ",")
	for _, op := range entry.Ops[:min(len(entry.Ops), quotaKeysMax)] {
		item := Item{What: fmt.Sprintf("limit %s: %s=%s", who, op.Key, strconv.FormatFloat(op.Value, 'f', -1, 64))}
		if op.Remove {
			item.What = fmt.Sprintf("remove the limit %s of %s", op.Key, who)
		}
		if was != nil {
			item.Undo = klammapi.QuotaCommand(who, op.Key, was[op.Key])
		}
		out = append(out, item)
	}
	return out
}
