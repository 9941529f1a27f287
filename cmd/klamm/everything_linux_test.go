package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
	"klamm/internal/testkit/testsize"
	"klamm/internal/tools/cli"
)

// sessionsAboutAddresses choose their clusters themselves, so they cannot run in a context with a login.
var sessionsAboutAddresses = []string{"completion", "connect", "context", "meant", "setup"}

// Features that pass their own tests have failed together: any quota of request time made klamm's own requests panic.
// So the sessions and the console run once more, with TLS, a login, rules, every kind of quota, racks and two log dirs.
func TestEverythingSwitchedOn(t *testing.T) {
	testsize.SkipInSample(t, "it repeats the sessions")
	t.Parallel()
	dir := t.TempDir()
	ca := testcluster.NewCA(t)
	store := ca.Issue("broker", testport.Host).KeyStore
	const login = `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret"`
	var plain string // for Kafka's tools, and for the commands that name a broker
	cluster, _ := adjustedCluster(t, map[string]string{
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:admin;User:ANONYMOUS",
		"inter.broker.listener.name": "BROKERS", "listener.security.protocol.map": "SASL_SSL:SASL_SSL,BROKERS:SASL_SSL,PLAINTEXT:PLAINTEXT",
		"listener.name.brokers.plain.sasl.jaas.config": login + ` user_admin="secret";`,
		"sasl.enabled.mechanisms":                      "PLAIN,SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.sasl_ssl.plain.sasl.jaas.config": login + ` user_admin="secret";`, "max.connection.creation.rate": "10000",
		"ssl.keystore.type": "PEM", "ssl.keystore.location": store, "ssl.truststore.type": "PEM", "ssl.truststore.location": ca.CertFile,
	}, func(broker int, s map[string]string) {
		address := testport.Address(t)
		if broker == 1 {
			plain = address
		}
		s["listeners"] = "SASL_SSL://127.0.0.1:0,BROKERS://127.0.0.1:0,PLAINTEXT://" + address
		s["log.dirs"] += "," + s["log.dirs"] + "-second"
		s["broker.rack"] = fmt.Sprint("rack-", broker)
	})
	properties := filepath.Join(dir, "client.properties")
	must(t, os.WriteFile(properties, []byte("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config="+login+";\n"+
		"ssl.truststore.type=PEM\nssl.truststore.location="+ca.CertFile+"\n"), 0o600))
	run := func(configDir string, lines ...string) {
		for _, line := range lines {
			var out strings.Builder
			env := cli.Env{Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out, Now: time.Now, Getenv: func(string) string { return "" }, ConfigDir: configDir}
			if code := cli.Main(t.Context(), strings.Fields(line), env, "test", commands()...); code != 0 {
				t.Errorf("klamm %s: exit code %d\n%s", line, code, &out)
			}
		}
	}
	useContext := []string{"context add secure -b " + cluster.BootstrapServers() + " --command-config " + properties, "context use secure"}
	run(dir, useContext...)
	run(dir, "quota set user=admin produce=1GB/s consume=1GB/s requests=10000 changes=100000",
		"quota set user=ANONYMOUS produce=1GB/s consume=1GB/s requests=10000 changes=100000",
		"quota set ip=127.0.0.1 connections=10000")

	files, err := filepath.Glob(filepath.Join("testdata", "sessions", "*.txtar"))
	must(t, err)
	setup := func(e *testscript.Env) error {
		useCluster(e, cluster)
		e.Setenv("KLAMM_BROKERS", "")
		e.Setenv("ONE_BROKER", plain)
		e.Setenv("PRINCIPAL", "User:admin")
		run(filepath.Join(e.Getenv("XDG_CONFIG_HOME"), "klamm"), useContext...)
		return nil
	}
	// The sessions share the cluster, so that the console has much to show. They take turns: some change all of it.
	for _, file := range files {
		if !slices.Contains(sessionsAboutAddresses, strings.TrimSuffix(filepath.Base(file), ".txtar")) {
			t.Run("session", func(t *testing.T) { testscript.Run(t, testscript.Params{Files: []string{file}, Setup: setup}) })
		}
	}
	t.Run("console", func(t *testing.T) {
		browser := testcluster.NewBrowser(t, cluster.Web, nil)
		browser.SignIn("admin", "secret")
		browser.VisitEveryKindOfPage("and 2 would be left") // no broker can give up its replicas
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
