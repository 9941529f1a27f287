package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"klamm/internal/testkit/testport"
	"klamm/internal/tools/cli"
)

func TestTheCredentialsOfAContextGoToItsBrokersOnly(t *testing.T) {
	const module = "org.apache.kafka.common.security.plain.PlainLoginModule required"
	// Both clusters take the same password, so a command succeeds wherever it sends that.
	prod, other := testport.Address(t), testport.Address(t)
	for _, addr := range []string{prod, other} {
		brokerWith(t, `listeners=INNER://127.0.0.1:0,OUTER://`+addr+`
inter.broker.listener.name=INNER
listener.security.protocol.map=INNER:PLAINTEXT,OUTER:SASL_PLAINTEXT
authorizer.class.name=kafka.security.authorizer.AclAuthorizer
super.users=User:ANONYMOUS
sasl.enabled.mechanisms=PLAIN
listener.name.outer.plain.sasl.jaas.config=`+module+` user_shop="secret";`)
	}
	listed := strings.Replace(prod, "127.0.0.1", "localhost", 1)
	dir := t.TempDir()
	login := filepath.Join(dir, "client.properties")
	text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
		"sasl.jaas.config=" + module + ` username="shop" password="secret";`
	if err := os.WriteFile(login, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	const withheld, unauthenticated = "does not send it that context's credentials", "Name its context with -c"
	grant := "grant it: klamm -b " + listed + " acl allow"
	for _, c := range []struct {
		line, context, brokers string
		code                   int
		says                   string
	}{
		{line: "context add prod -b " + listed + " --command-config " + login},
		{line: "topic list -b " + listed},
		{line: "topic list", brokers: strings.ToUpper(listed)},
		{line: "topic list -c prod -b " + prod}, // only advertised
		{line: "topic list -b " + other, code: 1, says: unauthenticated},
		{line: "topic list -b " + listed + "," + other, code: 1, says: unauthenticated},
		{line: "topic list -c prod -b " + other, code: 1, says: withheld},
		{line: "topic list", context: "prod", brokers: listed + "," + other, code: 1, says: withheld},
		{line: "context add other -b " + other, context: "prod", code: 1, says: withheld},
		{line: "topic list -c prod -b " + other + " --command-config " + login},
		{line: "topic create orders -c prod", code: 4, says: grant},
		{line: "topic create orders -o json --command-config " + login, code: 4, says: grant},
	} {
		var out strings.Builder
		vars := map[string]string{"KLAMM_CONTEXT": c.context, "KLAMM_BROKERS": c.brokers}
		env := cli.Env{Stdout: &out, Stderr: &out, Now: time.Now, ConfigDir: dir,
			Getenv: func(key string) string { return vars[key] }}
		code := cli.Main(t.Context(), strings.Fields(c.line), env, "test")
		if code != c.code || !strings.Contains(out.String(), c.says) {
			t.Errorf("%v klamm %s: exit code %d, want %d with %q:\n%s", vars, c.line, code, c.code, c.says, &out)
		}
	}
}
