package node_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
)

// KIP-226: a client changes the key of a listener, and the store contains it encoded. An unreadable key is rejected.
func TestTheCertificatesOfAListenerAreChangedWhileTheBrokerRuns(t *testing.T) {
	before, oldClient := testbroker.Certificate(t)
	after, newClient := testbroker.Certificate(t)
	dir := t.TempDir()
	properties := testbroker.Config(t, dir, testbroker.Settings(before, map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "security.inter.broker.protocol": "PLAINTEXT", "password.encoder.secret": "s",
	}))
	r := testbroker.Start(t, properties)
	addrs := strings.Fields(r.Listeners)
	seed := kgo.SeedBrokers(strings.TrimPrefix(addrs[1], "SSL://"))
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := r.Client(t, seed, kgo.DialTLSConfig(oldClient)).Ping(ctx); err != nil {
		t.Fatal(err)
	}
	admin := kadm.NewClient(r.Client(t, kgo.SeedBrokers(strings.TrimPrefix(addrs[0], "PLAINTEXT://"))))
	set := func(keys ...string) error {
		var changes []kadm.AlterConfig
		for _, k := range keys {
			v := after[k]
			changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: "listener.name.ssl." + k, Value: &v})
		}
		res, err := admin.AlterBrokerConfigs(ctx, changes, 1)
		if err != nil {
			t.Fatal(err)
		}
		return res[0].Err
	}
	if err := set("ssl.keystore.key"); err == nil {
		t.Error("a key was taken that is not the certificate's")
	}
	if err := set("ssl.keystore.key", "ssl.keystore.certificate.chain", "ssl.truststore.certificates"); err != nil {
		t.Fatal(err)
	}
	for { // brokers follow a change shortly after its answer
		err := r.Client(t, seed, kgo.DialTLSConfig(newClient), kgo.RequestRetries(0)).Ping(ctx)
		if err == nil {
			break
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			t.Fatalf("with the new certificate: %v", err)
		}
	}
	if err := r.Client(t, seed, kgo.DialTLSConfig(oldClient), kgo.RequestRetries(0)).Ping(ctx); err == nil {
		t.Error("the old certificate is still shown")
	}
	described, err := admin.DescribeBrokerConfigs(ctx, 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range described[0].Configs {
		if strings.HasSuffix(c.Key, "ssl.keystore.key") && c.Value != nil {
			t.Errorf("%s is shown: %s", c.Key, *c.Value)
		}
	}
}
