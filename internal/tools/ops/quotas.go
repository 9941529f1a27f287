package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/lazy"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// Quota is the limits of a client.
type Quota struct {
	Who    string             `json:"who" col:"ENTITY,name"` // user=billing, client-id=x, ip=10.0.0.1; the default is "user=*"
	Limits map[string]float64 `json:"limits"`                // by Kafka's keys
	Shown  Limits             `json:"-" col:"QUOTAS"`
}

// Limits is a set of limits in readable form.
type Limits map[string]float64

// String returns the limits as name=value, by name.
func (l Limits) String() string {
	var parts []string
	for key, v := range l {
		name, ok := klammapi.QuotaNames[key]
		if !ok {
			name = key
		}
		text := withFraction(v)
		switch key {
		case "producer_byte_rate", "consumer_byte_rate":
			text = strings.ReplaceAll(klammapi.Bytes(v).String(), " ", "") + "/s"
		case "request_percentage":
			text += "%"
		case "controller_mutation_rate", "connection_creation_rate":
			text += "/s"
		}
		parts = append(parts, name+"="+text)
	}
	slices.Sort(parts)
	return strings.Join(parts, " ")
}

// withFraction returns a number with up to two decimals, and with more if it would otherwise look like 0.
func withFraction(v float64) string {
	if v > 0 && v < .1 {
		v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', 2, 64), 64) // two significant digits
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	whole, hundredths := math.Modf(math.Round(100*v) / 100)
	return klammapi.Count(whole).String() + strings.TrimRight(fmt.Sprintf(".%02.0f", 100*hundredths), ".0")
}

// Quotas returns all quotas.
func (c *Client) Quotas(ctx context.Context) ([]Quota, error) {
	resp, err := c.Conn.Admin.DescribeClientQuotas(ctx, false, nil)
	if err != nil {
		return nil, c.Conn.Failed("list quotas", err)
	}
	quotas := []Quota{}
	for _, d := range resp {
		q := Quota{Limits: map[string]float64{}}
		var who []string
		for _, e := range d.Entity {
			name := "*"
			if e.Name != nil {
				name = *e.Name
			}
			who = append(who, e.Type+"="+name)
		}
		slices.SortFunc(who, func(a, b string) int { return strings.Compare(b, a) }) // the user first
		for _, v := range d.Values {
			q.Limits[v.Key] = v.Value
		}
		q.Who, q.Shown = strings.Join(who, " "), q.Limits
		quotas = append(quotas, q)
	}
	slices.SortFunc(quotas, func(a, b Quota) int { return strings.Compare(a.Who, b.Who) })
	return quotas, nil
}

// QuotaUses returns the use of each quota at the broker where it is highest. It lacks brokers that do not answer soon,
// and those of Apache Kafka.
func (c *Client) QuotaUses(ctx context.Context) []klammapi.QuotaUse {
	cluster, err := c.Conn.Cluster(ctx)
	if err != nil {
		return nil
	}
	type client struct{ key, user, id string }
	most, mu := map[client]klammapi.QuotaUse{}, sync.Mutex{}
	c.Conn.askEach(ctx, cluster.Brokers, wire.OwnRequest{Path: "/quotas"}, func(_ int32, answer func(any) error) {
		var some []klammapi.QuotaUse
		if answer(&some) != nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for _, u := range some {
			who := client{u.Key, u.User, u.Client}
			if old, ok := most[who]; !ok || u.Rate > old.Rate {
				most[who] = u
			}
		}
	})
	return slices.SortedFunc(maps.Values(most), func(a, b klammapi.QuotaUse) int {
		return cmp.Or(cmp.Compare(b.Rate, a.Rate), strings.Compare(a.User+a.Client, b.User+b.Client))
	})
}

// quotaKey returns Kafka's key for a short name or for the key itself. ok is false for an unknown name.
func quotaKey(name string) (key string, ok bool) {
	for key, short := range klammapi.QuotaNames {
		if name == short || name == key {
			return key, true
		}
	}
	return "", false
}

// SetQuota changes limits of a client, given as type and name ("*" for the default). A nil limit is removed.
func (c *Client) SetQuota(ctx context.Context, who map[string]string, limits map[string]*float64, dry bool) error {
	var entity kadm.ClientQuotaEntity
	for kind, name := range who {
		e := kadm.ClientQuotaEntityComponent{Type: kind}
		if name != "*" {
			e.Name = kmsg.StringPtr(name)
		}
		entity = append(entity, e)
	}
	entry := kadm.AlterClientQuotaEntry{Entity: entity}
	for key, v := range limits {
		op := kadm.AlterClientQuotaOp{Key: key, Remove: v == nil}
		if v != nil {
			op.Value = *v
		}
		entry.Ops = append(entry.Ops, op)
	}
	alter := c.Conn.Admin.AlterClientQuotas
	if dry {
		alter = c.Conn.Admin.ValidateAlterClientQuotas
	}
	resp, err := alter(ctx, []kadm.AlterClientQuotaEntry{entry})
	if err != nil {
		return c.Conn.Failed("change quotas", err)
	}
	for _, r := range resp {
		if r.Err != nil {
			return Refused("change", "the quota", r.Err, r.ErrMessage)
		}
	}
	return nil
}

// Use returns the busiest client under one limit of the quota, or nil. all are the cluster's quotas, and uses is the
// answer of QuotaUses.
func (q Quota) Use(key string, all []Quota, uses []klammapi.QuotaUse) *klammapi.QuotaUse {
	named := func(who string) bool { return slices.ContainsFunc(all, func(o Quota) bool { return o.Who == who }) }
	for i, u := range uses {
		if u.Key == key && usesQuota(q.Who, u, named) {
			return &uses[i]
		}
	}
	return nil
}

// usesQuota reports whether a client is limited by a quota, such as "user=billing client-id=*". The quota of a name
// comes before that of all names.
func usesQuota(quota string, u klammapi.QuotaUse, named func(who string) bool) bool {
	var exact []string
	if u.User != "" {
		exact = append(exact, "user="+u.User)
	}
	if u.Client != "" {
		exact = append(exact, "client-id="+u.Client)
	}
	parts := strings.Split(quota, " ")
	if len(parts) != len(exact) {
		return false
	}
	for i, part := range parts {
		kind, _, _ := strings.Cut(exact[i], "=")
		if part != exact[i] && part != kind+"=*" {
			return false
		}
	}
	text := strings.Join(exact, " ")
	return text == quota || !named(text)
}

// nextEntity matches the beginning of a client's second part: after a comma, or after a blank as in Quota.Who. Other
// commas belong to a name, as in user=CN=app,OU=shop. Misspellings of client-id match, so that brokers refuse them.
var nextEntity = lazy.Regexp(`[, ]((?:user|ip|client[-_.]?(?:id|Id)?)=)`)

// onlyUser matches a client without the type of an entity. The attributes are those of Java's X500Principal.
var onlyUser = lazy.Regexp(`^(?:[^=]*$|User:|(?:CN|OU?|C|L|ST|STREET|DC|UID|EMAILADDRESS|[0-9.]+)=)`)

// ParseQuota reads a client, such as user=billing,client-id=app, and limits, such as produce=10MB/s, for SetQuota. A
// limit without a value is removed. A name, a principal or a distinguished name alone is a user.
func ParseQuota(client string, texts []string) (who map[string]string, limits map[string]*float64, err error) {
	if client != "" && onlyUser().MatchString(client) {
		client = "user=" + UserName(client)
	}
	who, limits = map[string]string{}, map[string]*float64{}
	for part := range strings.SplitSeq(nextEntity().ReplaceAllString(client, "\x00$1"), "\x00") {
		kind, name, ok := strings.Cut(part, "=")
		if !ok || kind == "" {
			return nil, nil, &Error{Kind: Usage, Text: fmt.Sprintf("%q is not a client", client), Next: "For example: klamm quota set user=billing produce=10MB/s"}
		}
		who[kind] = name
	}
	for _, text := range texts {
		name, value, _ := strings.Cut(text, "=")
		key, known := quotaKey(name)
		if !known {
			return nil, nil, &Error{Kind: Usage, Text: fmt.Sprintf("%q is not a limit", name), Next: "Limits are produce, consume, requests, changes and connections."}
		}
		if limits[key] = nil; value == "" {
			continue
		}
		if user := who["user"]; user != UserName(user) { // such a quota can still be removed
			return nil, nil, badInput("Write user="+UserName(user)+".", "a quota of user=%s would apply to nobody, "+
				"because quotas name users without their principal type", user)
		}
		value = strings.TrimSpace(strings.TrimSuffix(strings.TrimSuffix(value, "/s"), "%"))
		n, err := strconv.ParseFloat(value, 64)
		if err != nil {
			bytes, err := ParseBytes(value)
			if err != nil {
				return nil, nil, err
			}
			n = float64(bytes)
		}
		limits[key] = &n
	}
	return who, limits, nil
}

// QuotaEntity returns a client as Quota.Who names it.
func QuotaEntity(who map[string]string) string {
	var parts []string
	for _, kind := range slices.Backward(slices.Sorted(maps.Keys(who))) {
		parts = append(parts, kind+"="+who[kind])
	}
	return strings.Join(parts, " ")
}

// QuotaOf returns the limits that are set for exactly this client.
func (c *Client) QuotaOf(ctx context.Context, who map[string]string) (Limits, error) {
	all, err := c.Quotas(ctx)
	if at := slices.IndexFunc(all, func(q Quota) bool { return q.Who == QuotaEntity(who) }); at >= 0 {
		return all[at].Limits, nil
	}
	return nil, err
}
