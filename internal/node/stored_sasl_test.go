package node

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	"klamm/internal/protocol/config"
)

func TestADynamicSASLSettingIsRefusedOrReported(t *testing.T) {
	const own = "listener.name.sso.oauthbearer."
	const audience, reauth = own + "sasl.oauthbearer.expected.audience", own + "connections.max.reauth.ms"
	cfg, _, err := config.FromProperties(map[string]string{"listeners": "PLAINTEXT://h:1,SSO://h:2",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSO:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "OAUTHBEARER",
		"sasl.oauthbearer.jwks.endpoint.url": "file:///keys", "sasl.oauthbearer.expected.issuer": "a", audience: "all"})
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	a, d := &access{cfg: cfg, log: slog.New(slog.NewTextHandler(&log, nil))}, config.NewDynamic(cfg)
	d.CheckBroker(a.checkStoredSASL)
	d.OnBroker(func(_ []string, now *config.Broker) { a.followStoredSASL(now) })
	if _, err := d.ValidateBroker(map[string]*string{audience: new("kafka")}, true); err == nil || !strings.Contains(err.Message, audience) {
		t.Errorf("a new audience: %v", err)
	}

	d.ApplyBroker(map[string]string{audience: "kafka", reauth: "1000"})
	if got := slices.Sorted(maps.Keys(a.missingChecks())); !slices.Equal(got, []string{reauth, audience}) {
		t.Errorf("with stored settings, missing are %v", got)
	}
	if _, err := d.ValidateBroker(map[string]*string{audience: new("kafka"), "log.retention.ms": new("1")}, true); err != nil {
		t.Errorf("a change that removes one of them: %v", err)
	}
	d.ApplyBroker(map[string]string{audience: "kafka"})
	d.ApplyBroker(nil)
	if got := a.missingChecks(); len(got) > 0 || strings.Count(log.String(), "level=ERROR") != 2 {
		t.Errorf("after their removal, missing are %v, and the log has\n%s", got, &log)
	}
}
