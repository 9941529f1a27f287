package provision

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf16"

	"klamm/internal/config"
	"klamm/internal/security/certs"
)

// Client has the settings of an application that logs in with SCRAM.
type Client struct {
	Brokers        []string
	Registries     []string // the URLs of the schema registry, which takes the same login
	TLS            bool
	CAs            []*x509.Certificate // none for those of the system
	AnyHost        bool                // the names in the brokers' certificates are not checked
	Mechanism      string
	User, Password string
}

// The files of a Client.
const (
	JavaFile       = "java.properties"
	LibrdkafkaFile = "librdkafka.properties"
	RegistryFile   = "schema-registry.properties" // librdkafka refuses the keys that it does not know
)

// Files returns the settings for a directory, whose path is absolute.
func (c Client) Files(dir string) []File {
	files := []File{{JavaFile, c.java(), secret}, {LibrdkafkaFile, c.librdkafka(filepath.Join(dir, caFile)), secret}}
	if len(c.Registries) > 0 {
		files = append(files, File{RegistryFile, c.registry(filepath.Join(dir, caFile)), secret})
	}
	if c.CAs != nil {
		files = append(files, File{caFile, certs.EncodePEM(c.CAs), public})
	}
	return files
}

// CheckDir returns an error if Files would replace a file that is not this user's.
func (c Client) CheckDir(dir string) error {
	before, _, _ := config.ReadProperties(filepath.Join(dir, JavaFile)) // a file that cannot be read is not the user's
	if strings.Contains(before["sasl.jaas.config"], "username="+quoteJAAS(c.User)) {
		return nil
	}
	for _, f := range c.Files(dir) {
		data, err := os.ReadFile(filepath.Join(dir, f.Name))
		if err == nil && !bytes.Equal(data, f.Data) {
			return fmt.Errorf("%s exists, and is not that of User:%s: name another folder", filepath.Join(dir, f.Name), c.User)
		}
	}
	return nil
}

func (c Client) common(comment string) []string {
	protocol := "SASL_PLAINTEXT"
	if c.TLS {
		protocol = "SASL_SSL"
	}
	return []string{
		"# " + comment, "bootstrap.servers=" + strings.Join(c.Brokers, ","),
		"security.protocol=" + protocol, "sasl.mechanism=" + c.Mechanism,
	}
}

// java has the CAs inline, so that the file works anywhere.
func (c Client) java() []byte {
	login := fmt.Sprintf("org.apache.kafka.common.security.scram.ScramLoginModule required username=%s password=%s;",
		quoteJAAS(c.User), quoteJAAS(c.Password))
	lines := append(c.common("For Java clients, and for --command-config of klamm and Kafka's tools."),
		"sasl.jaas.config="+escapeProperty(login))
	if c.CAs != nil {
		lines = append(lines, "ssl.truststore.type=PEM", trustLine(c.CAs))
	}
	if c.AnyHost {
		lines = append(lines, "ssl.endpoint.identification.algorithm=")
	}
	if len(c.Registries) > 0 {
		lines = append(lines, c.javaRegistry()...)
	}
	return []byte(strings.Join(lines, "\n") + "\n")
}

// javaRegistry repeats the TLS settings, because the serializers only read them with their own prefix.
func (c Client) javaRegistry() []string {
	const prefix = "schema.registry."
	lines := []string{"", "# For Confluent's serializers.", prefix + "url=" + strings.Join(c.Registries, ","),
		"basic.auth.credentials.source=USER_INFO", "basic.auth.user.info=" + escapeProperty(c.User+":"+c.Password)}
	if c.CAs != nil {
		lines = append(lines, prefix+"ssl.truststore.type=PEM", prefix+trustLine(c.CAs))
	}
	if c.AnyHost {
		lines = append(lines, prefix+"ssl.endpoint.identification.algorithm=")
	}
	return lines
}

// registry has no escapes, like the file for librdkafka beside which applications read it.
func (c Client) registry(ca string) []byte {
	lines := []string{"# For the SchemaRegistryClient of Confluent's library for Python.",
		"url=" + strings.Join(c.Registries, ","), "basic.auth.user.info=" + c.User + ":" + c.Password}
	if c.CAs != nil {
		lines = append(lines, "ssl.ca.location="+ca)
	}
	return []byte(strings.Join(lines, "\n") + "\n")
}

const trustKey = "ssl.truststore.certificates="

func trustLine(cas []*x509.Certificate) string {
	return trustKey + escapeProperty(string(certs.EncodePEM(cas)))
}

// librdkafka has no escapes, as kcat reads it.
func (c Client) librdkafka(ca string) []byte {
	lines := append(c.common("For librdkafka and its bindings, and for kcat -F."),
		"sasl.username="+c.User, "sasl.password="+c.Password)
	if c.CAs != nil {
		lines = append(lines, "ssl.ca.location="+ca)
	}
	if c.AnyHost {
		lines = append(lines, "ssl.endpoint.identification.algorithm=none")
	}
	return []byte(strings.Join(lines, "\n") + "\n")
}

// CheckValue returns an error if a client would not read a name or a password from the files as it is.
func CheckValue(what, text string) error {
	if strings.ContainsFunc(text, unicode.IsControl) || strings.TrimSpace(text) != text || strings.Contains(text, "${") {
		return fmt.Errorf("client settings cannot have a %s with control characters, with ${, or with spaces at its ends", what)
	}
	return nil
}

func quoteJAAS(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
}

// escapeProperty returns ASCII, because Java reads properties as Latin-1.
func escapeProperty(text string) string {
	var b strings.Builder
	for _, unit := range utf16.Encode([]rune(text)) {
		switch {
		case unit == '\\':
			b.WriteString(`\\`)
		case unit == '\n':
			b.WriteString(`\n`)
		case unit < ' ' || unit > '~':
			fmt.Fprintf(&b, `\u%04x`, unit)
		default:
			b.WriteByte(byte(unit))
		}
	}
	return b.String()
}
