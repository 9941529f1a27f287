package tools_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/compat/kafkatool"
	"klamm/internal/compat/zkdoctor"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/clientprops"
	"klamm/internal/tools/ops"
)

// klamm's own tools read the same client properties as Kafka's tools.
func TestToolsConnectWithTheirClientProperties(t *testing.T) {
	keys, _ := testbroker.Certificate(t)
	const plainUser = `org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";`
	for _, c := range []struct {
		protocol, mechanism string
		broker, client      map[string]string
	}{
		{"SSL", "", testbroker.Settings(keys, map[string]string{"ssl.client.auth": "required"}), keys},
		{"SASL_PLAINTEXT", "PLAIN", map[string]string{"listener.name.sasl_plaintext.plain.sasl.jaas.config": testbroker.PlainUsers}, map[string]string{"sasl.jaas.config": plainUser}},
		{"SASL_SSL", "SCRAM-SHA-512", testbroker.Settings(keys, map[string]string{"listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config": testbroker.ScramLogin}),
			map[string]string{"sasl.jaas.config": testbroker.ScramLogin, "ssl.truststore.certificates": keys["ssl.truststore.certificates"]}},
	} {
		t.Run(c.protocol, func(t *testing.T) {
			t.Parallel()
			set := testbroker.Settings(map[string]string{"listeners": c.protocol + "://127.0.0.1:0", "security.inter.broker.protocol": c.protocol}, c.broker)
			client := testbroker.Settings(c.client, map[string]string{"security.protocol": c.protocol})
			if c.mechanism != "" {
				set["sasl.enabled.mechanisms"], set["sasl.mechanism.inter.broker.protocol"] = c.mechanism, c.mechanism
				client["sasl.mechanism"] = c.mechanism
			}
			r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), set))
			addr := r.Addr
			file := writeProperties(t, client)
			var stdout, stderr strings.Builder
			if exit := kafkatool.Main(t.Context(), "kafka-topics.sh", []string{"--bootstrap-server", addr, "--command-config", file, "--create", "--topic", "seen"}, nil, &stdout, &stderr); exit != 0 {
				t.Fatalf("exit %d\n%s%s", exit, stdout.String(), stderr.String())
			}
			opts, err := clientprops.Options(file)
			if err != nil {
				t.Fatal(err)
			}
			connect := func(addr string) (*kgo.Client, error) {
				return kgo.NewClient(append(slices.Clone(opts), kgo.SeedBrokers(addr))...)
			}
			answers, err := zkdoctor.Ask(t.Context(), connect, []string{addr})
			if err != nil || len(answers.Brokers) != 1 || answers.Brokers[0].Err != "" || len(answers.Brokers[0].Topics) != 1 {
				t.Errorf("the doctor gets %+v, %v", answers, err)
			}
			short := writeProperties(t, testbroker.Settings(client, map[string]string{"default.api.timeout.ms": "300", "security.protocol": "PLAINTEXT"}))
			if exit := kafkatool.Main(context.Background(), "kafka-topics.sh", []string{"--bootstrap-server", addr, "--command-config", short, "--list"}, nil, &stdout, &stderr); exit == 0 {
				t.Error("a tool gets in without")
			}
			bare, err := ops.Open(t.Context(), []string{addr})
			if err != nil {
				t.Fatal(err)
			}
			defer bare.Close()
			_, err = bare.Topics(t.Context(), ops.TopicFilter{})
			if e, ok := errors.AsType[*ops.Error](err); !ok || !strings.Contains(e.Next, "security.protocol") {
				t.Errorf("without properties, the error does not name the protocol: %v", err)
			}
		})
	}
}

func writeProperties(t *testing.T, props map[string]string) string {
	t.Helper()
	var text strings.Builder
	for _, key := range slices.Sorted(maps.Keys(props)) {
		fmt.Fprintf(&text, "%s=%s\n", key, strings.ReplaceAll(props[key], "\n", `\n`))
	}
	file := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(file, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
