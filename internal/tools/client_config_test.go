package tools_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"klamm/internal/base/shell"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testport"
	"klamm/internal/tools/clientprops"
)

// clientConfigOf starts a broker whose listener CLIENT has SCRAM, and returns the folder of --client-config.
func clientConfigOf(t *testing.T, protocol, name string, settings map[string]string) (dir, said string) {
	certificate, _ := testbroker.Certificate(t)
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), testbroker.Settings(certificate, settings, map[string]string{
		"listeners": "CLIENT://" + testport.Host + ":0", "listener.security.protocol.map": "CLIENT:" + protocol,
		"inter.broker.listener.name": "CLIENT", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
		"listener.name.client.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required ` +
			`username="admin" password="p" user_admin="p";`,
	})))
	u := userOf(t, strings.TrimPrefix(r.Listeners, "CLIENT://"))
	admin := "security.protocol=" + protocol + "\nsasl.mechanism=PLAIN\n" +
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="p";`
	if protocol == "SASL_SSL" {
		admin += "\nssl.truststore.type=PEM\nssl.truststore.certificates=" +
			strings.ReplaceAll(certificate["ssl.truststore.certificates"], "\n", `\n`)
	}
	u.login, dir = "--command-config "+u.file("admin.properties", admin), t.TempDir()
	_, said = u.with(`pä\ss:word`).run("user create "+name+" --client-config "+shell.Word(dir), 0)
	u.login = "--command-config " + shell.Word(filepath.Join(dir, "java.properties"))
	if stdout, all := u.run("broker list", 0); all != stdout {
		t.Errorf("with its own file, klamm says %s", all)
	}
	return dir, said
}

func readFile(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestClientSettingsReachTheRegistry(t *testing.T) {
	t.Parallel()
	for protocol, scheme := range map[string]string{"SASL_PLAINTEXT": "http", "SASL_SSL": "https"} {
		dir, _ := clientConfigOf(t, protocol, "shop", map[string]string{"schema.registry.listen": "0.0.0.0:0"})
		java, err := clientprops.Read(filepath.Join(dir, "java.properties"))
		url, login := java["schema.registry.url"], java["basic.auth.user.info"]
		if err != nil || !strings.HasPrefix(url, scheme+"://"+testport.Host+":") ||
			java["basic.auth.credentials.source"] != "USER_INFO" {
			t.Fatalf("%s: %v, %v", protocol, java, err)
		}
		cas := x509.NewCertPool()
		cas.AppendCertsFromPEM([]byte(java["schema.registry.ssl.truststore.certificates"]))
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: cas}, DisableKeepAlives: true}}
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url+"/subjects", nil)
		name, password, _ := strings.Cut(login, ":")
		req.SetBasicAuth(name, password)
		if resp, err := client.Do(req); err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusOK {
			t.Errorf("%s: %v, %v", protocol, resp, err)
		}
		python := readFile(t, dir, "schema-registry.properties")
		if !strings.Contains(python, "\nurl="+url+"\nbasic.auth.user.info="+login+"\n") ||
			strings.Contains(python, "ssl.ca.location=") != (scheme == "https") {
			t.Errorf("%s: the file for Python is\n%s", protocol, python)
		}
		lacks(t, readFile(t, dir, "librdkafka.properties"), "registry", "basic.auth")
	}
}

func TestClientSettingsLackARegistryThatCannotBeUsed(t *testing.T) {
	t.Parallel()
	dir, said := clientConfigOf(t, "SASL_PLAINTEXT", "shop", nil)
	lacks(t, strings.ToLower(strings.ReplaceAll(said, dir, "")+readFile(t, dir, "java.properties")), "registry")

	dir, said = clientConfigOf(t, "SASL_PLAINTEXT", "team:shop", map[string]string{"schema.registry.listen": "127.0.0.1:0"})
	if lacks(t, readFile(t, dir, "java.properties"), "registry"); !strings.Contains(said, "cannot have a colon") {
		t.Errorf("the command says %s", said)
	}
}
