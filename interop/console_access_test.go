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

func TestTheHTTPPortsGiveOtherMachinesNoMoreThanTheKafkaListener(t *testing.T) {
	t.Parallel()
	machine, ca := testcluster.NewNetwork(t).AddHost(), testcluster.NewCA(t)
	host := machine.IP.String()
	const local = "listeners=PLAINTEXT://127.0.0.1:9092"
	secured := local + ",SASL_SSL://" + host + ":9093\nssl.keystore.location=" + ca.Issue("broker", host).KeyStore + `
sasl.enabled.mechanisms=PLAIN
web.metrics.token=token
listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_al="pw";`
	visitor := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: ca.Client()},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	// A request is a URL without the host, and an optional token. A response is a status, with + for the topic's name.
	for settings, responses := range map[string]map[string]string{
		local: {"http://:8080/api/v1/topics": "403", "http://:8080/metrics": "200", "http://:8080/readyz": "200",
			"http://:8081/subjects": "403"},
		local + "\nweb.open=api,metrics\nschema.registry.open=true": {"http://:8080/api/v1/topics": "200+",
			"http://:8080/metrics": "200+", "http://:8081/subjects": "200", "http://:8080/topics": "403"},
		"listeners=PLAINTEXT://:9092\nadvertised." + local: {"http://:8080/api/v1/topics": "200+", "http://:8080/metrics": "200+",
			"http://:8081/subjects": "200"},
		secured: {"http://:8080/api/v1/topics": "403", "http://al:pw@:8080/api/v1/topics": "403", "https://:8080/api/v1/topics": "401",
			"https://al:pw@:8080/api/v1/topics": "200+", "http://:8080/metrics": "200", "http://:8080/metrics token": "403",
			"https://:8080/metrics token": "200+", "http://:8080/insyncz": "200", "http://:8080/login": "307",
			"https://:8080/login": "200", "http://al:pw@:8081/subjects": "403", "https://al:pw@:8081/subjects": "200"},
		secured + "\nweb.without.tls=true": {"http://:8080/login": "200", "http://:8080/api/v1/topics": "401",
			"http://:8080/metrics token": "200+", "http://al:pw@:8081/subjects": "403"},
	} {
		b := newBroker(t, "broker.id=1", "web.listen=0.0.0.0:8080", "schema.registry.listen=0.0.0.0:8081", settings)
		b.Enter = machine.Enter()
		b.Start()
		command(t, "env", append(machine.Enter(), testcluster.Binary(), "topic", "create", "payroll")...).ok(t)
		command(t, "env", append(machine.Enter(), testcluster.Binary(), "produce", "payroll", "x")...).ok(t)
		for request, want := range responses {
			url, token, hasToken := strings.Cut(strings.Replace(request, ":808", host+":808", 1), " ")
			req, _ := http.NewRequest(http.MethodGet, url, http.NoBody)
			if hasToken {
				req.Header.Set("Authorization", "Bearer "+token)
			}
			resp, err := visitor.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			body, _ := io.ReadAll(resp.Body)
			_ = resp.Body.Close()
			if got := resp.Status[:3] + map[bool]string{true: "+"}[strings.Contains(string(body), "payroll")]; got != want {
				t.Errorf("%s: got %s, want %s: %.200s\nwith %s", request, got, want, body, settings)
			}
		}
		b.Stop()
	}
}
