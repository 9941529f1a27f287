package convert

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/compat/kraft"
	"klamm/internal/config"
	"klamm/internal/protocol/cluster"
	"klamm/internal/security/acl"
	"klamm/internal/security/scram"
)

// This file removes from an image what the other program does not have, and names it.

const (
	unknownToKafka = "settings that Kafka 4 does not have are left out"
	unknownToKlamm = "settings that klamm does not have are left out"
)

// metadataVersion39 is 3.9-IV0, which every Kafka 4 reads and can raise.
const metadataVersion39 = 21

// segmentBytesMin is Kafka 4's limit. A broker does not start if a topic has less.
const segmentBytesMin = 1 << 20

func describe(r kraft.Resource) string {
	switch {
	case r.Type == kraft.TopicResource:
		return "topic " + r.Name
	case r.Type == kraft.GroupResource:
		return "group " + r.Name
	case r.Type == kraft.BrokerResource && r.Name == "":
		return "all brokers"
	case r.Type == kraft.BrokerResource:
		return "broker " + r.Name
	case r.Type == kraft.MetricsResource:
		return "the client metrics subscription " + r.Name
	}
	return "resource " + r.Name
}

func (d *decision) adaptToKafka() {
	im := d.Image
	// klamm writes the records of these levels without finalizing them. Kafka 4.0 knows neither share.version
	// nor streams.version.
	im.Features = map[string]int16{cluster.MetadataVersion: metadataVersion39, transactionVersion: 2, groupVersion: 1}
	if im.Topics[cluster.ShareStateTopic] != nil {
		im.Features[shareVersion] = 1
		d.Notes = append(d.Notes, "share groups were used, so the cluster needs Kafka 4.2 or later")
	}
	for _, r := range d.reports {
		for _, group := range r.StreamsGroups {
			im.Features[streamsVersion] = 1
			d.notes.add("there are streams groups, so the cluster needs Kafka 4.2 or later", "%s", group)
		}
	}
	for owner, values := range im.Configs {
		for _, key := range slices.Sorted(maps.Keys(values)) {
			d.adaptSettingToKafka(owner, key, values)
		}
	}
	for _, rule := range im.ACLs {
		if acl.IsRange(rule.Host) {
			d.notes.add("ACLs for ranges of addresses need Kafka 4.4 or later. Earlier releases ignore them, also those that deny", "%s", rule.Host)
		}
	}
}

func (d *decision) adaptSettingToKafka(owner kraft.Resource, key string, values map[string]string) {
	name, isOwn := key, config.IsOwnTopicKey(key) || config.IsSchemaValidationKey(key)
	if owner.Type == kraft.BrokerResource {
		def := brokerDefinition(key)
		name, isOwn = strings.TrimPrefix(key, "log."), def != nil && def.Own
	}
	switch {
	case name == "segment.bytes":
		if n, err := strconv.Atoi(strings.TrimSpace(values[key])); err == nil && n < segmentBytesMin {
			values[key] = strconv.Itoa(segmentBytesMin)
			d.notes.add("segments get 1 MiB, the least size in Kafka 4", "%s", describe(owner))
		}
	case name == "message.timestamp.difference.max.ms":
		for _, successor := range []string{"before", "after"} {
			successor = strings.Replace(key, "difference", successor, 1)
			values[successor] = cmp.Or(values[successor], values[key])
		}
		delete(values, key)
	case key == config.DeclaredKey: // nobody has set it, so it needs no note
		kraft.Unset(d.Image.Configs, owner, key)
	case isOwn, name == "message.format.version", name == "message.downconversion.enable":
		kraft.Unset(d.Image.Configs, owner, key)
		d.notes.add(unknownToKafka, "%s of %s", key, describe(owner))
	}
}

// brokerDefinition finds a broker's setting, also one of a listener. It returns nil for an unknown one.
func brokerDefinition(key string) *config.Definition {
	if rest, ok := strings.CutPrefix(key, "listener.name."); ok {
		_, key, _ = strings.Cut(rest, ".")
	}
	def, _ := config.LookupBroker(key)
	return def
}

func isPassword(owner kraft.Resource, key string) bool {
	def := brokerDefinition(key)
	return owner.Type == kraft.BrokerResource && def != nil && def.Type == config.Password
}

func (d *decision) adaptToKlamm() {
	im, klamm := d.Image, config.NewDynamic(config.Default())
	for owner, values := range im.Configs {
		if owner.Type == kraft.MetricsResource {
			d.adaptSubscriptionToKlamm(owner, values)
			continue
		}
		for key := range values {
			d.adaptSettingToKlamm(owner, key)
		}
		if owner.Type != kraft.TopicResource {
			continue
		}
		if strings.EqualFold(strings.TrimSpace(values["remote.storage.enable"]), "true") {
			d.refusals.add("topics have records in tiered storage, which klamm cannot read", "%s", owner.Name)
		} else if _, err := klamm.AlterTopic(values, nil); err != nil { // the default could delete records
			d.refusals.add("klamm does not accept the settings of topics. Change them in Kafka", "%s (%s)", owner.Name, err.Message)
		}
	}
	allowsEveryone := false
	for _, r := range d.reports {
		allowsEveryone = allowsEveryone || r.AllowsEveryone
	}
	for id, rule := range im.ACLs {
		b := binding(rule)
		switch fault := b.Fault(); {
		case fault == "":
		case allowsEveryone:
			d.refusals.add("klamm cannot keep these ACLs, and with allow.everyone.if.no.acl.found=true their resources "+
				"would be open to all. Replace them in Kafka, or turn that setting off", "%s on %s (%s)", b.Principal, b.Pattern, fault)
		case b.Permission == acl.Allow || b.Operation > acl.TwoPhaseCommit: // without it, nobody may do more
			delete(im.ACLs, id)
			d.notes.add("ACLs that klamm cannot keep are left out", "%s on %s (%s)", b.Principal, b.Pattern, fault)
		default:
			d.refusals.add("klamm cannot keep ACLs that deny. Replace them in Kafka", "%s on %s (%s)", b.Principal, b.Pattern, fault)
		}
	}
	for login := range im.Credentials {
		if _, known := scram.ByCode(login.Mechanism); !known || !isElement(coordName(kraft.QuotaName{Is: kraft.Named, Name: login.User})) {
			delete(im.Credentials, login)
			d.notes.add("passwords that klamm cannot keep are left out", "user %q", login.User)
		}
	}
	for e, values := range im.Quotas {
		for key := range values {
			if entity := quotaPath(e); entity == "" || !isQuota(e, key) {
				kraft.Unset(im.Quotas, e, key)
				d.notes.add("quotas that klamm cannot keep are left out", "%s of %q", key, e.User.Name+e.Client.Name+e.IP.Name)
			}
		}
	}
}

// adaptSubscriptionToKlamm keeps a subscription whole or not at all. Without its match it would select every client.
func (d *decision) adaptSubscriptionToKlamm(owner kraft.Resource, values map[string]string) {
	if _, err := config.ParseSubscription(values); err != nil {
		delete(d.Image.Configs, owner)
		d.notes.add("subscriptions to client metrics that klamm does not accept are left out", "%s (%s)", owner.Name, err.Message)
	}
}

func (d *decision) adaptSettingToKlamm(owner kraft.Resource, key string) {
	known := false
	switch owner.Type {
	case kraft.TopicResource:
		_, known = config.LookupTopic(key)
	case kraft.GroupResource:
		_, known = config.LookupGroup(key)
		known = known && owner.Name != ""
	case kraft.BrokerResource:
		known = brokerDefinition(key) != nil || strings.HasPrefix(key, "listener.name.") || slices.Contains(throttleKeys, key)
	}
	if !known {
		kraft.Unset(d.Image.Configs, owner, key)
		d.notes.add(unknownToKlamm, "%s of %s", key, describe(owner))
	}
	anySecret := slices.ContainsFunc(slices.Collect(maps.Values(d.reports)), func(r *Report) bool { return r.HasSecret })
	for _, r := range d.reports {
		if r.IsBroker && anySecret && !r.HasSecret && isPassword(owner, key) {
			d.refusals.add("klamm stores passwords encoded. Give all brokers the same password.encoder.secret, or delete these settings", "%s of %s", key, describe(owner))
		}
	}
}

// throttleKeys only exist as stored settings of brokers.
var throttleKeys = []string{"leader.replication.throttled.rate", "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second"}

func binding(a kraft.ACL) acl.Binding {
	return acl.Binding{
		Pattern: acl.Pattern{Type: acl.ResourceType(a.ResourceType), Name: a.Name, Kind: acl.PatternType(a.PatternType)},
		Entry:   acl.Entry{Principal: a.Principal, Host: a.Host, Operation: acl.Operation(a.Operation), Permission: acl.Permission(a.Permission)},
	}
}
