package cli

import (
	"cmp"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/config"
	"klamm/internal/klammapi"
	"klamm/internal/security/certs"
	"klamm/internal/tools/clientprops"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/provision"
	"klamm/internal/tools/schemas"
)

// This file has the option with which the commands for users give an application its settings.

func defineClientConfig(f *pflag.FlagSet) {
	f.String("client-config", "", "write settings for Java, librdkafka and the schema registry into this folder")
}

// clientConfig is the folder of --client-config. It is nil without that option.
type clientConfig struct {
	provision.Client
	dir string
}

// newClientConfig describes the listener that the command itself uses.
func newClientConfig(in *input, sha256 bool) (*clientConfig, error) {
	if in.str("client-config") == "" {
		return nil, nil
	}
	own, err := in.ownLogin()
	if err != nil {
		return nil, err
	}
	if own.Mechanism == "" {
		return nil, usageNext("Connect to the listener that the application will use, with --command-config.",
			"--client-config needs a listener with SASL, and this one takes no passwords")
	}
	c := &clientConfig{Client: provision.Client{User: in.args[0], Mechanism: "SCRAM-SHA-512", TLS: own.TLS != nil}}
	if sha256 {
		c.Mechanism = "SCRAM-SHA-256"
	}
	if own.Mechanism != c.Mechanism {
		in.note("klamm: you authenticate with %s, and the application with %s. Check that the listener offers both.",
			own.Mechanism, c.Mechanism)
	}
	if c.TLS {
		c.AnyHost = !own.TLS.VerifyHost
		if c.CAs, err = certs.Trusted(own.TLS, func(string) {}); err != nil {
			return nil, err
		}
	}
	brokers, err := in.client.KnownBrokers(in)
	if err != nil {
		return nil, err
	}
	for _, b := range slices.DeleteFunc(brokers, klammapi.Broker.Away) {
		i := strings.LastIndexByte(b.Address, ':') // an IPv6 address has no brackets there
		c.Brokers = append(c.Brokers, net.JoinHostPort(b.Address[:i], b.Address[i+1:]))
	}
	if c.Registries, err = in.registryURLs(c.User); err != nil {
		return nil, err
	}
	c.dir, err = filepath.Abs(in.str("client-config"))
	return c, cmp.Or(err, provision.CheckValue("user", c.User), provision.CheckValue("path", c.dir), c.CheckDir(c.dir))
}

// registryURLs returns the URLs of the cluster's schema registry for a user. If there is one without them, it says why.
func (in *input) registryURLs(user string) ([]string, error) {
	const lacks = "klamm: the client settings lack the schema registry, because "
	urls, err := in.client.RegistryURLs(in)
	switch {
	case err != nil:
		return nil, err
	case len(urls) == 0:
		if isOn, _ := in.client.Registry(schemas.NewCache()).IsOn(in); isOn {
			in.note(lacks +
				"no broker has reported its URL, which needs klamm 0.7.0. Add it as in docs/guide/schemas.md.")
		}
	case strings.Contains(user, ":"):
		in.note(lacks + "a login over HTTP cannot have a colon in its name. If the application needs it, choose another name.")
		return nil, nil
	}
	return urls, nil
}

func (in *input) ownLogin() (config.Client, error) {
	at, _ := in.cluster() // the command has connected with it
	props, err := clientprops.Read(at.CommandConfig)
	if err != nil {
		return config.Client{}, err
	}
	return config.ParseClient(props)
}

// prepare finds the usual reasons for which write would fail, before the cluster changes.
func (c *clientConfig) prepare(password string) error {
	if c == nil {
		return nil
	}
	if err := provision.CheckValue("password", password); err != nil {
		return err
	}
	c.Password = password
	return os.MkdirAll(c.dir, 0o700)
}

// write writes the files, and names them in the command's result.
func (c *clientConfig) write(r *result, data map[string]string) error {
	if err := provision.Write(c.dir, c.Files(c.dir)); err != nil {
		return ops.InPart(err, "the password is set, but the client settings are not written")
	}
	data["java"], data["librdkafka"] = filepath.Join(c.dir, provision.JavaFile), filepath.Join(c.dir, provision.LibrdkafkaFile)
	r.head = append(r.head, "For Java and klamm: "+data["java"], "For librdkafka and kcat: "+data["librdkafka"])
	if len(c.Registries) > 0 {
		data["registry"] = filepath.Join(c.dir, provision.RegistryFile)
		r.head = append(r.head, "For Python's SchemaRegistryClient: "+data["registry"])
	}
	return nil
}
