//go:build interop

package interop

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"klamm/internal/testkit/testcluster"
)

// The broker has a network namespace, so the test is a visitor from another machine.
func TestTheConsoleServesRecordsOnlyToClientsOfItsListener(t *testing.T) {
	t.Parallel()
	machine := testcluster.NewNetwork(t).AddHost()
	host := machine.IP.String()
	const local = "PLAINTEXT://127.0.0.1:9092"
	sasl := "SASL_PLAINTEXT://" + host + ":9093"
	secured := `
inter.broker.listener.name=SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
  username="broker" password="secret" user_broker="secret";`
	const record, login = "card 4111", "sign in"
	visitor := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}} // without a proxy
	for name, c := range map[string]struct{ listeners, settings, shown string }{
		"SASL first":        {sasl + "," + local, secured, login},
		"SASL last":         {local + "," + sasl, secured, login},
		"SASL and open":     {sasl + "," + local, secured + "\nweb.console=open", login},
		"loopback":          {local, "", "set web.console=open"},
		"loopback and open": {local, "web.console=open", record},
		"all addresses":     {"PLAINTEXT://:9092", "advertised.listeners=" + local, record},
		"without a console": {"PLAINTEXT://:9092", "advertised.listeners=" + local + "\nweb.console=off", "not found"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBroker(t, "broker.id=1", "web.listen=0.0.0.0:8080", "listeners="+c.listeners, c.settings)
			b.Enter = machine.Enter()
			b.Start()
			command(t, "env", append(machine.Enter(), testcluster.Binary(), "topic", "create", "pay")...).ok(t)
			command(t, "env", append(machine.Enter(), testcluster.Binary(), "produce", "pay", record)...).ok(t)
			for path, want := range map[string]string{
				"/topics/pay/download": c.shown, "/topics/pay": c.shown, "/readyz": "ready", "/metrics": "klamm_",
			} {
				resp, err := visitor.Get("http://" + host + ":8080" + path)
				if err != nil {
					t.Fatal(err)
				}
				body, err := io.ReadAll(resp.Body)
				_ = resp.Body.Close()
				text := strings.ToLower(string(body))
				if err != nil || !strings.Contains(text, want) || want != record && strings.Contains(text, record) {
					t.Errorf("%s: want %q, got status %d, %v: %.300s", path, want, resp.StatusCode, err, text)
				}
			}
		})
	}
}
