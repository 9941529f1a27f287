package kafkatool

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/lazy"
	"klamm/internal/config"
)

var quotaKeys = []string{"consumer_byte_rate", "producer_byte_rate", "request_percentage", "controller_mutation_rate"}

var scramMechanisms = map[string]kadm.ScramMechanism{"SCRAM-SHA-256": kadm.ScramSha256, "SCRAM-SHA-512": kadm.ScramSha512}

func isScram(key string) bool { return scramMechanisms[key] != 0 }

// checkClientKeys returns an error for keys that users, clients or addresses do not have.
func checkClientKeys(entities []entity, add, del []string) error {
	kind, what, known := "clients", "quota", quotaKeys
	if len(entities) == 1 && entities[0].kind == "users" {
		kind, what, known = "users", "quota and SCRAM credential", slices.AppendSeq(slices.Clone(known), maps.Keys(scramMechanisms))
	}
	if entities[0].kind == "ips" {
		known = []string{"connection_creation_rate"}
	}
	unknown := func(keys []string) []string {
		return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return slices.Contains(known, key) })
	}
	const text = "Only %s configs can be %s for '%s' using --bootstrap-server. Unexpected config names: %s"
	switch add, del = unknown(add), unknown(del); {
	case len(add)+len(del) == 0:
		return nil
	case entities[0].kind == "ips":
		return says(text, "connection quota", "added", "ips", strings.Join(slices.Concat(add, del), ","))
	case len(add) > 0:
		return says(text, what, "added", kind, "Set("+strings.Join(add, ", ")+")")
	}
	return says(text, what, "deleted", kind, "ArrayBuffer("+strings.Join(del, ", ")+")")
}

// alterClients changes quotas and SCRAM credentials of users, clients and addresses.
func alterClients(c *call, entities []entity, add map[string]string, del []string) error {
	added := slices.Sorted(maps.Keys(add))
	if err := checkClientKeys(entities, added, del); err != nil {
		return err
	}
	switch keys := slices.Concat(added, del); {
	case !slices.ContainsFunc(keys, isScram):
		return alterQuotas(c, entities, add, del)
	case entities[0].isDefault:
		return says("The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials using --bootstrap-server.")
	case len(slices.DeleteFunc(keys, isScram)) > 0:
		return says("Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server.")
	}
	return alterScram(c, *entities[0].name, add, del)
}

func alterQuotas(c *call, entities []entity, add map[string]string, del []string) error {
	if len(del) > 0 {
		present, err := c.quotas(entities)
		if err != nil {
			return err
		}
		absent := slices.DeleteFunc(slices.Clone(del), func(key string) bool {
			return len(present) > 0 && slices.ContainsFunc(present[0].Values, func(v kadm.ClientQuotaValue) bool { return v.Key == key })
		})
		if len(absent) > 0 {
			return says("Invalid config(s): %s", strings.Join(absent, ","))
		}
	}
	entry := kadm.AlterClientQuotaEntry{Entity: quotaEntity(entities)}
	for key, text := range add {
		v, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
		if err != nil {
			return says("Cannot parse quota configuration value for %s: %s", key, text)
		}
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: key, Value: v})
	}
	for _, key := range del {
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: key, Remove: true})
	}
	resp, err := c.adm.AlterClientQuotas(c, []kadm.AlterClientQuotaEntry{entry})
	if err != nil {
		return err
	}
	for _, r := range resp {
		if r.Err != nil {
			return &refusal{exception(r.Err, r.ErrMessage)}
		}
	}
	return nil
}

var quotaTypes = map[string]string{"users": "user", "clients": "client-id", "ips": "ip"}

func quotaEntity(entities []entity) kadm.ClientQuotaEntity {
	var out kadm.ClientQuotaEntity
	for _, e := range entities {
		out = append(out, kadm.ClientQuotaEntityComponent{Type: quotaTypes[e.kind], Name: e.name})
	}
	return out
}

const (
	defaultIterations = 4096
	minIterations     = 4096
	maxIterations     = 16384
)

// scramCredential has the password at its end, because that may contain commas.
var scramCredential = lazy.Regexp(`^\s*(?:iterations=(?:-1|(-?\d+)),\s*)?password=(.*)$`)

func alterScram(c *call, user string, add map[string]string, del []string) error {
	var deletes []kadm.DeleteSCRAM
	for _, key := range del {
		deletes = append(deletes, kadm.DeleteSCRAM{User: user, Mechanism: scramMechanisms[key]})
	}
	var upserts []kadm.UpsertSCRAM
	for key, text := range add {
		m := scramCredential().FindStringSubmatch(text)
		if m == nil {
			return says("Invalid credential property %s. Use [password=...] or [iterations=...,password=...]", key)
		}
		iterations, err := strconv.ParseInt(cmp.Or(m[1], strconv.Itoa(defaultIterations)), 10, 32)
		if err != nil {
			return says("Invalid credential property %s: the number of iterations is too high", key)
		}
		u := kadm.UpsertSCRAM{User: user, Mechanism: scramMechanisms[key], Iterations: int32(iterations), Password: m[2]}
		if u.Iterations < minIterations {
			return says("Iterations %d is less than the minimum %d required for %s", u.Iterations, minIterations, key)
		}
		if u.Iterations > maxIterations {
			return &refusal{exception(kerr.UnacceptableCredential, "Too many iterations")}
		}
		if u.Password == "" {
			return fmt.Errorf("password must be specified for %s", key)
		}
		upserts = append(upserts, u)
	}
	resp, err := c.adm.AlterUserSCRAMs(c, deletes, upserts)
	if err != nil {
		return err
	}
	for _, r := range resp.Sorted() {
		if r.Err != nil {
			return &refusal{exception(r.Err, r.ErrMessage)}
		}
	}
	return nil
}

func (c *call) quotas(entities []entity) (kadm.DescribedClientQuotas, error) {
	var filter []kadm.DescribeClientQuotaComponent
	for _, e := range entities {
		f := kadm.DescribeClientQuotaComponent{Type: quotaTypes[e.kind], MatchName: e.name, MatchType: kmsg.QuotasMatchTypeExact}
		switch {
		case e.isDefault:
			f.MatchType = kmsg.QuotasMatchTypeDefault
		case e.name == nil:
			f.MatchType = kmsg.QuotasMatchTypeAny
		}
		filter = append(filter, f)
	}
	return c.adm.DescribeClientQuotas(c, true, filter)
}

func describeQuotas(c *call, entities []entity) error {
	quotas, err := c.quotas(entities)
	if err != nil {
		return err
	}
	for _, q := range quotas {
		names := map[string]string{}
		for _, e := range q.Entity {
			kind := map[string]string{"user": "user-principal", "client-id": "client-id", "ip": "ip"}[e.Type]
			if e.Name == nil {
				names[e.Type] = "the default " + kind
			} else {
				names[e.Type] = fmt.Sprintf("%s '%s'", kind, *e.Name)
			}
		}
		var who []string
		for _, kind := range []string{"user", "client-id", "ip"} {
			if names[kind] != "" {
				who = append(who, names[kind])
			}
		}
		values := slices.SortedFunc(slices.Values(q.Values), func(a, b kadm.ClientQuotaValue) int { return cmp.Compare(a.Key, b.Key) })
		var limits []string
		for _, v := range values {
			limits = append(limits, v.Key+"="+config.RenderDouble(v.Value))
		}
		c.printf("Quota configs for %s are %s\n", strings.Join(who, ", "), strings.Join(limits, ", "))
	}
	return nil
}

func describeScram(c *call, user *string) error {
	var names []string
	if user != nil {
		names = []string{*user}
	}
	users, err := c.adm.DescribeUserSCRAMs(c, names...)
	if err != nil {
		return err
	}
	for _, u := range users.Sorted() {
		if errors.Is(u.Err, kerr.ResourceNotFound) {
			continue
		}
		if u.Err != nil {
			return &refusal{exception(u.Err, u.ErrMessage)}
		}
		var creds []string
		for _, i := range u.CredInfos {
			creds = append(creds, fmt.Sprintf("%s=iterations=%d", i.Mechanism, i.Iterations))
		}
		c.printf("SCRAM credential configs for user-principal '%s' are %s\n", u.User, strings.Join(creds, ", "))
	}
	return nil
}
