package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// places writes a properties file and a folder with one file, and returns their paths.
func places(t *testing.T) (file, dir string) {
	t.Helper()
	dir = t.TempDir()
	file = filepath.Join(dir, "secrets.properties")
	for path, text := range map[string]string{file: "keystore=from the file\nuser=b\\u00fcro", filepath.Join(dir, "token"): "from the folder\n"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("A_SECRET", "from the environment")
	return file, dir
}

func loadText(t *testing.T, text string, env ...string) (*Broker, []Warning, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(path, []byte("broker.id=1\nlog.dirs=/tmp/x\nlisteners=PLAINTEXT://127.0.0.1:0\n"+text), 0o644); err != nil {
		t.Fatal(err)
	}
	return Load(path, nil, env)
}

func TestValuesComeFromFilesFoldersAndTheEnvironment(t *testing.T) {
	file, dir := places(t)
	for reference, want := range map[string]string{
		"${file:" + file + ":keystore}":  "from the file",
		"${file:" + file + ":user}":      "büro",
		"${directory:" + dir + ":token}": "from the folder",
		"${env:A_SECRET}":                "from the environment",
		"a ${env:A_SECRET} b":            "a from the environment b",
		"${vault:/x:y}":                  "${vault:/x:y}",
		"$5{x}":                          "$5{x}",
	} {
		b, _, err := loadText(t, "delegation.token.secret.key="+reference)
		if err != nil || b.Tokens.Secret != want {
			t.Errorf("%s is %q (%v), want %q", reference, b.Tokens.Secret, err, want)
		}
	}
	b, _, err := loadText(t, "", "KAFKA_DELEGATION_TOKEN_SECRET_KEY=${env:A_SECRET}")
	if err != nil || b.Tokens.Secret != "from the environment" {
		t.Errorf("a variable with a reference gives %q, %v", b.Tokens.Secret, err)
	}
}

func TestReferencesThatCannotBeResolvedStopTheStart(t *testing.T) {
	file, dir := places(t)
	const env = "config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"
	const files = "config.providers=file\nconfig.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n"
	for text, want := range map[string]string{
		"delegation.token.secret.key=${env:NO_SUCH_VARIABLE}":                                                        "does not have this variable",
		"delegation.token.secret.key=${file:" + file + ":nothing}":                                                   `does not have the key "nothing"`,
		"delegation.token.secret.key=${file:/no/such/file:x}":                                                        "no such file",
		"delegation.token.secret.key=${directory:" + dir + ":../x}":                                                  "must be that of a file in the directory",
		"config.providers=vault\nconfig.providers.vault.class=org.example.Vault":                                     "klamm does not load Java classes",
		env + "config.providers.env.param.allowlist.pattern=B_.*\ndelegation.token.secret.key=${env:A_SECRET}":       "does not allow this variable",
		files + "config.providers.file.param.allowed.paths=/etc\ndelegation.token.secret.key=${file:" + file + ":x}": "does not have this path",
	} {
		if _, _, err := loadText(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", text, err, want)
		}
	}
}

// Whoever may change settings would otherwise read the broker's files and environment.
func TestClientsCannotReadFilesByReferences(t *testing.T) {
	file, _ := places(t)
	b, err := newBroker(map[string]string{"broker.id": "1", "log.dirs": "/tmp/x", "listeners": "PLAINTEXT://127.0.0.1:0", "delegation.token.secret.key": "${file:" + file + ":keystore}"})
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(b.Tokens.Secret, "from the file") {
		t.Error("a setting that is applied while the broker runs was resolved")
	}
}

func TestOpenFilesWithSecretsAreNamed(t *testing.T) {
	file, _ := places(t)
	warned := func(text string) string {
		_, warnings, err := loadText(t, text)
		if err != nil {
			t.Fatal(err)
		}
		for _, w := range warnings {
			if strings.Contains(w.Message, "every account of this machine can read it") {
				return w.Message
			}
		}
		return ""
	}
	line := "delegation.token.secret.key=${file:" + file + ":keystore}"
	if got := warned(line); got != "" {
		t.Errorf("a reference to a private file is taken for a password: %s", got)
	}
	if err := os.Chmod(file, 0o644); err != nil {
		t.Fatal(err)
	}
	if got := warned(line); !strings.Contains(got, "chmod o-r "+file) {
		t.Errorf("a file that everybody can read is not named: %q", got)
	}
}

func TestToolsResolveReferences(t *testing.T) {
	file, _ := places(t)
	c, err := ParseClient(map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
		"sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required username="x" password="${file:` + file + `:keystore}";`})
	if err != nil || c.Login.Password != "from the file" {
		t.Errorf("the password is %q, %v", c.Login.Password, err)
	}
}

func TestOAuthSettings(t *testing.T) {
	const base = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSO:SASL_PLAINTEXT\nlisteners=PLAINTEXT://127.0.0.1:0,SSO://127.0.0.1:0\ninter.broker.listener.name=PLAINTEXT\n" +
		"listener.name.sso.sasl.enabled.mechanisms=OAUTHBEARER\n"
	b, _, err := loadText(t, base+"listener.name.sso.oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler\n"+
		"listener.name.sso.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required ssl.truststore.location=\"/ca.pem\";\n"+
		"sasl.oauthbearer.jwks.endpoint.url=https://example.org/keys\nlistener.name.sso.oauthbearer.sasl.oauthbearer.expected.audience=a,b\n")
	if err != nil {
		t.Fatal(err)
	}
	o := b.Security["SSO"].SASL.OAuth
	if o == nil || o.JWKS != "https://example.org/keys" || len(o.Audiences) != 2 || o.SubClaim != "sub" || o.TrustStore.Location != "/ca.pem" {
		t.Errorf("the settings are %+v", o)
	}
	for text, want := range map[string]string{
		"": "needs the keys that sign its tokens",
		"sasl.oauthbearer.jwks.endpoint.url=ftp://example.org/":                                                                                               "needs the keys that sign its tokens",
		"sasl.oauthbearer.jwks.endpoint.url=https://example.org/keys\norg.apache.kafka.sasl.oauthbearer.allowed.urls=https://example.com/keys":                "is not among the addresses",
		"sasl.oauthbearer.jwks.endpoint.url=https://example.org/keys\nlistener.name.sso.oauthbearer.sasl.server.callback.handler.class=org.example.Validator": "names a Java class",
	} {
		if _, _, err := loadText(t, base+text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %q", text, err, want)
		}
	}
}
