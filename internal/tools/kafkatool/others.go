package kafkatool

import (
	"cmp"
	"encoding/base64"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

var tokensTool = tool{name: "kafka-delegation-tokens.sh", does: "create, renew, expire and describe delegation tokens", check: checkTokenOptions, run: delegationTokens, options: []option{
	bootstrapOption, configOption, {name: "create", help: "Create a token."}, {name: "describe", help: "Describe tokens."}, {name: "expire", help: "Expire a token."},
	{name: "expiry-time-period", arg: "ms", help: "With --expire: until then; -1 at once."}, {name: "hmac", arg: "base64", help: "The token's HMAC."},
	{name: "max-life-time-period", arg: "ms", help: "With --create: -1 for the brokers' limit."}, {name: "owner-principal", many: true, arg: "type:name", help: "The token's owner."},
	{name: "renew", help: "Renew a token."}, {name: "renew-time-period", arg: "ms", help: "With --renew: -1 for the brokers' default."}, {name: "renewer-principal", many: true, arg: "type:name", help: "Who may renew it."},
}}

func principals(texts []string) ([]kadm.Principal, error) {
	var out []kadm.Principal
	for _, text := range texts {
		kind, name, ok := strings.Cut(text, ":")
		if !ok {
			return nil, usage("expected a string in format principalType:principalName but got %s", text)
		}
		out = append(out, kadm.Principal{Type: kind, Name: name})
	}
	return out, nil
}

func principalText(p kadm.Principal) string { return p.Type + ":" + p.Name }

func checkTokenOptions(a *arguments) error {
	return cmp.Or(
		a.needs("max-life-time-period", "create"),
		a.needs("renew-time-period", "renew"),
		a.needs("expiry-time-period", "expire"),
		a.needs("expire", "expiry-time-period"),
	)
}

func delegationTokens(c *call) error {
	action, err := c.exactlyOne("Command must include exactly one action: --create, --renew, --expire or --describe", "create", "renew", "expire", "describe")
	if err != nil {
		return err
	}
	if err := c.require("command-config"); err != nil {
		return err
	}
	err = map[string]func(*call) error{"create": createToken, "renew": prolongToken, "expire": prolongToken, "describe": describeTokens}[action](c)
	var wrong wrongUsage
	if err == nil || errors.As(err, &wrong) {
		return err
	}
	text := exception(err, "")
	c.errorf("%s\njava.util.concurrent.ExecutionException: %s\n", text, text)
	return exit(1)
}

const tokenTime = "2006-01-02T15:04"

func (c *call) printTokens(tokens ...kadm.DelegationToken) {
	c.printf("\n%-15s %-30s %-15s %-15s %-25s %-15s %-15s %-15s", "TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE")
	for _, t := range tokens {
		var renewers []string
		for _, r := range t.Renewers {
			renewers = append(renewers, principalText(r))
		}
		c.printf("\n%-15s %-30s %-15s %-15s %-25s %-15s %-15s %-15s", t.TokenID, base64.StdEncoding.EncodeToString(t.HMAC), principalText(t.Owner), principalText(t.TokenRequesterPrincipal),
			"["+strings.Join(renewers, ", ")+"]", t.IssueTimestamp.Format(tokenTime), t.ExpiryTimestamp.Format(tokenTime), t.MaxTimestamp.Format(tokenTime))
	}
	c.printf("\n")
}

func createToken(c *call) error {
	renewers, err := principals(c.all("renewer-principal"))
	if err != nil {
		return err
	}
	owners, err := principals(c.all("owner-principal"))
	if err != nil {
		return err
	}
	life, err := c.number("max-life-time-period", -1)
	if err != nil {
		return err
	}
	c.printf("Calling create token operation with renewers :[%s] , max-life-time-period :%d\n", strings.Join(c.all("renewer-principal"), ", "), life)
	req := kadm.CreateDelegationToken{Renewers: renewers}
	if life >= 0 {
		req.MaxLifetime = time.Duration(life) * time.Millisecond
	}
	if len(owners) > 0 {
		req.Owner = &owners[0]
	}
	t, err := c.adm.CreateDelegationToken(c, req)
	if err != nil {
		return err
	}
	c.printf("Created delegation token with tokenId : %s\n", t.TokenID)
	c.printTokens(t)
	return nil
}

// prolongToken renews or expires a token: both set the time at which it ends.
func prolongToken(c *call) error {
	if err := c.require("hmac"); err != nil {
		return err
	}
	hmac, err := base64.StdEncoding.DecodeString(c.value("hmac"))
	if err != nil {
		return usage("--hmac is not base64: %v", err)
	}
	if c.has("renew") {
		period, err := c.number("renew-time-period", -1)
		if err != nil {
			return err
		}
		c.printf("Calling renew token operation with hmac :%s , renew-time-period :%d\n", c.value("hmac"), period)
		ends, err := c.adm.RenewDelegationToken(c, hmac, time.Duration(period)*time.Millisecond)
		if err == nil {
			c.printf("Completed renew operation. New expiry date : %s\n", ends.Format(tokenTime))
		}
		return err
	}
	period, err := c.number("expiry-time-period", -1)
	if err != nil {
		return err
	}
	c.printf("Calling expire token operation with hmac :%s , expire-time-period :%d\n", c.value("hmac"), period)
	ends, err := c.adm.ExpireDelegationToken(c, hmac, time.Duration(period)*time.Millisecond)
	if err == nil {
		c.printf("Completed expire operation. New expiry date : %s\n", ends.Format(tokenTime))
	}
	return err
}

func describeTokens(c *call) error {
	owners, err := principals(c.all("owner-principal"))
	if err != nil {
		return err
	}
	if len(owners) == 0 {
		c.printf("Calling describe token operation for current user.\n")
	} else {
		c.printf("Calling describe token operation for owners: %s\n", strings.Join(c.all("owner-principal"), ", "))
	}
	tokens, err := c.adm.DescribeDelegationTokens(c, owners...)
	if err != nil {
		return err
	}
	c.printf("Total number of tokens : %d\n", len(tokens))
	c.printTokens(tokens...)
	return nil
}

var featuresTool = tool{name: "kafka-features.sh", does: "describe the finalized features of a cluster", run: describeFeatures, options: []option{
	bootstrapOption, configOption, {name: "bootstrap-controller", arg: "host:port", help: "A KRaft controller; klamm has none."},
}}

func describeFeatures(c *call) error {
	if len(c.words) != 1 || c.words[0] != "describe" {
		return errors.New("only `describe` is known: features other than transaction.version belong to KRaft")
	}
	versions, err := c.adm.ApiVersions(c)
	if err != nil && len(versions) == 0 {
		return err
	}
	for _, v := range versions.Sorted() {
		if err = v.Err; err != nil {
			continue
		}
		raw := v.Raw()
		for _, f := range raw.SupportedFeatures {
			level := int16(0)
			for _, fin := range raw.FinalizedFeatures {
				if fin.Name == f.Name {
					level = fin.MaxVersionLevel
				}
			}
			c.printf("Feature: %s\tSupportedMinVersion: %d\tSupportedMaxVersion: %d\tFinalizedVersionLevel: %d\tEpoch: %d\n", f.Name, f.MinVersion, f.MaxVersion, level, raw.FinalizedFeaturesEpoch)
		}
		break // all brokers of a cluster say the same
	}
	return err
}

// Requests that only KRaft clusters answer. The tools say so as Kafka's do against ZooKeeper mode.
var (
	quorumTool = tool{name: "kafka-metadata-quorum.sh", does: "belongs to KRaft; says so", run: func(c *call) error {
		text := kafkaErrors + "UnsupportedVersionException: The node does not support DESCRIBE_QUORUM"
		c.errorf("%s\njava.util.concurrent.ExecutionException: %s\n", text, text)
		return exit(1)
	}, options: []option{bootstrapOption, configOption, {name: "status", help: noEffect}, {name: "replication", help: noEffect}}}
	clientMetricsTool = tool{name: "kafka-client-metrics.sh", does: "belongs to KRaft; says so", run: func(c *call) error {
		text := "The node does not support " + byRelease("LIST_CLIENT_METRICS_RESOURCES", "LIST_CONFIG_RESOURCES")
		c.printf("Error while executing client metrics command : %s\n", text)
		c.logged("ERROR", "org.apache.kafka.tools.ClientMetricsCommand", "%sUnsupportedVersionException: %s\n", kafkaErrors, text)
		return exit(1)
	}, options: []option{bootstrapOption, configOption, {name: "list", help: noEffect}, {name: "describe", help: noEffect}}}
)
