package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"sigs.k8s.io/yaml"

	"klamm/internal/base/hostport"
	"klamm/internal/base/lazy"
	"klamm/internal/base/shell"
	"klamm/internal/base/spelling"
	"klamm/internal/base/textfile"
	"klamm/internal/base/wholefile"
	"klamm/internal/klammapi"
	"klamm/internal/tools/clientprops"
	"klamm/internal/tools/ops"
)

const defaultBroker = "127.0.0.1:9092"

// contexts is the file contexts.yaml: clusters by name.
type contexts struct {
	Version  int                     `json:"version,omitempty"` // of the format; a file without one has version 1
	Current  string                  `json:"current,omitempty"`
	Contexts map[string]clusterEntry `json:"contexts"`

	unknown map[string]any // fields of a later release that shares the file
}

type clusterEntry struct {
	Brokers         string `json:"brokers"`
	CommandConfig   string `json:"commandConfig,omitempty"`
	PasswordCommand string `json:"passwordCommand,omitempty"` // prints the password of the login
	Careful         bool   `json:"careful,omitempty"`         // the user types the name before data is lost

	name    string         // of the context; "" for none
	unknown map[string]any // as in contexts
	// credentialsFor has the listed brokers of the context, if the credentials are its own.
	credentialsFor []string
}

func (e Env) contextsFile() string { return filepath.Join(e.ConfigDir, "contexts.yaml") }

func (e Env) readContexts() (contexts, error) {
	c := contexts{Contexts: map[string]clusterEntry{}}
	text, err := textfile.Read(e.contextsFile())
	if errors.Is(err, fs.ErrNotExist) || e.ConfigDir == "" {
		return c, nil
	}
	if err != nil {
		return c, err
	}
	var head struct{ Version int }
	if yaml.Unmarshal([]byte(text), &head) == nil && head.Version > 1 {
		return c, fmt.Errorf("%s has version %d, and this release of klamm reads version 1; use the later release that wrote it", e.contextsFile(), head.Version)
	}
	var entries struct{ Contexts map[string]map[string]any }
	err = cmp.Or(yaml.Unmarshal([]byte(text), &c), yaml.UnmarshalStrict([]byte(text), &c.unknown), yaml.Unmarshal([]byte(text), &entries))
	err = cmp.Or(err, keepUnknown(c.unknown, "version", "current", "contexts"))
	for name, entry := range c.Contexts {
		entry.unknown = entries.Contexts[name]
		err = cmp.Or(err, keepUnknown(entry.unknown, "brokers", "commandConfig", "passwordCommand", "careful"))
		c.Contexts[name] = entry
	}
	if err != nil {
		return c, fmt.Errorf("%s cannot be read: %s", e.contextsFile(), yamlCause(err))
	}
	if c.Contexts == nil {
		c.Contexts = map[string]clusterEntry{}
	}
	return c, nil
}

// keepUnknown removes the known fields. It returns an error for one that looks misspelt, because a command would then
// act on another cluster, or without care.
func keepUnknown(fields map[string]any, known ...string) error {
	maps.DeleteFunc(fields, func(name string, _ any) bool {
		return slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(k, name) })
	})
	for name := range fields {
		if spelling.Nearest(name, known) != "" {
			return fmt.Errorf("unknown field %q", name)
		}
	}
	return nil
}

// withUnknown returns the fields of v, and the unknown ones that were read with it.
func withUnknown(v any, unknown map[string]any) map[string]any {
	fields := map[string]any{}
	maps.Copy(fields, unknown)
	_ = json.Unmarshal(must(json.Marshal(v)), &fields) // v is a plain struct
	return fields
}

var wrongType = lazy.Regexp(`cannot unmarshal \w+ into Go (?:struct field \S*?(\w+)|value) of type (\S+)`)

// yamlCause returns the cause in an error of the YAML library, without its steps and Go's types.
func yamlCause(err error) string {
	text := strings.Join(strings.Fields(err.Error()), " ")
	if m := wrongType().FindStringSubmatch(text); m != nil {
		wanted := cmp.Or(map[string]string{"bool": "true or false", "string": "one line of text"}[m[2]], "indented lines of the form name: value")
		return cmp.Or(m[1], "the file") + " must have " + wanted
	}
	for _, step := range []string{"yaml: ", "json: ", "unmarshal errors: "} {
		if _, cause, ok := strings.Cut(text, step); ok {
			text = cause
		}
	}
	return text
}

func (e Env) writeContexts(c contexts) error {
	file, entries := withUnknown(c, c.unknown), map[string]any{}
	for name, entry := range c.Contexts {
		entries[name] = withUnknown(entry, entry.unknown)
	}
	file["contexts"] = entries
	text, err := yaml.Marshal(file)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(e.ConfigDir, 0o700); err != nil {
		return err
	}
	return wholefile.Write(e.contextsFile(), func(f *os.File) error {
		_, err := f.Write(text)
		return err
	})
}

// cluster returns the brokers and the client properties. Flags have priority over the environment, and the environment
// over bootstrap.servers of --command-config, and that over the current context. An address of the current context
// keeps that context.
func (in *input) cluster() (clusterEntry, error) {
	all, err := in.readContexts()
	if err != nil {
		return clusterEntry{}, err
	}
	name := cmp.Or(in.contextName, strings.TrimSpace(in.Getenv("KLAMM_CONTEXT")))
	brokers := cmp.Or(in.brokers, in.Getenv("KLAMM_BROKERS"))
	if in.contextName != "" {
		brokers = in.brokers // the flag has priority over the environment
	}
	var at clusterEntry
	if name == "" && brokers == "" {
		name = all.Current
		// The settings of a file are for the cluster that it names.
		if own := clientprops.Brokers(in.commandConfig); own != "" && !shareBroker(own, all.Contexts[name].Brokers) {
			name, brokers = "", own
		}
	}
	if name == "" && in.commandConfig == "" && all.Contexts[all.Current].lists(brokers) {
		name = all.Current
	}
	if name != "" {
		entry, ok := all.Contexts[name]
		if !ok && strings.Contains(name, "=") { // rpk's -c
			return at, &ops.Error{Kind: ops.NotFound, Text: fmt.Sprintf("there is no context %q", name),
				Next: "-c means --context. For a setting, write --config."}
		}
		if !ok {
			return at, noContext(name, all)
		}
		at = entry
		at.name = name
		if in.commandConfig == "" && at.CommandConfig != "" {
			at.credentialsFor = at.listedBrokers()
		}
	}
	if brokers+at.Brokers+in.commandConfig == "" && in.OwnBroker != nil {
		brokers = in.OwnBroker()
	}
	at.Brokers = cmp.Or(brokers, at.Brokers, defaultBroker)
	if in.commandConfig != "" { // another login must not get the context's password
		at.CommandConfig, at.PasswordCommand = in.commandConfig, ""
	}
	at.PasswordCommand = cmp.Or(in.passwordCommand, at.PasswordCommand)
	return at, nil
}

func shareBroker(a, b string) bool {
	return slices.ContainsFunc(brokerList(a), func(addr string) bool { return slices.Contains(brokerList(b), addr) })
}

// warnOfProperties prints the doubts about the file of client properties.
func (in *input) warnOfProperties() {
	at, err := in.cluster()
	if err != nil || at.CommandConfig == "" {
		return
	}
	for _, w := range clientprops.Warnings(at.CommandConfig) {
		in.note("klamm: %s", shell.Clean(w))
	}
	if own := clientprops.Brokers(in.commandConfig); own != "" && in.brokers == "" && !shareBroker(own, at.Brokers) {
		in.note("klamm: connecting to %s, not to bootstrap.servers of %s. To use those, add -b %s.", shell.Clean(at.Brokers), in.commandConfig, shell.Word(own))
	}
}

func noContext(name string, all contexts) error {
	next := shell.Command("klamm context add", name, shell.Option("-b", "HOST:PORT")) + " creates it."
	if near := spelling.Nearest(name, slices.Collect(maps.Keys(all.Contexts))); near != "" {
		next = "Did you mean " + near + "?"
	}
	return &ops.Error{Kind: ops.NotFound, Text: fmt.Sprintf("there is no context %q", name), Next: next}
}

func (in *input) connect() (*ops.Client, error) {
	at, err := in.cluster()
	if err != nil {
		return nil, err
	}
	if in.secret == "" { // a further attempt does not ask again
		if in.secret, err = in.loginPassword(at); err != nil {
			return nil, err
		}
	}
	if err := in.checkBrokersOfContext(at); err != nil {
		return nil, err
	}
	return in.open(withDevBrokers(in, brokerList(at.Brokers)), at.CommandConfig)
}

func (in *input) open(brokers []string, commandConfig string) (*ops.Client, error) {
	security, err := clientprops.OptionsWithPassword(commandConfig, in.secret)
	if err != nil {
		return nil, err
	}
	client, err := ops.Open(in, brokers, security...)
	if err != nil {
		return nil, err
	}
	client.Conn.SetBrokerTimeout(silentBroker)
	return client, nil
}

// firstAnswerWait is how long a command waits for its first answer before it prints a notice.
const firstAnswerWait = 2 * time.Second

// noteSilence starts the timer that explains a long wait for the first answer.
func (e Env) noteSilence(client *ops.Client) *time.Timer {
	return time.AfterFunc(firstAnswerWait, func() {
		if client.Conn.Unanswered() {
			e.note("klamm: %s accepts connections, but has not answered for %v. Is this the client port of a broker? Still waiting; Ctrl-C ends.",
				strings.Join(client.Conn.Brokers(), ","), firstAnswerWait)
		}
	})
}

// silentBroker is how long lists wait for a broker that does not answer. They then lack its data.
const silentBroker = 3 * time.Second

// brokerList splits host:port,host:port. The default port is Kafka's.
func brokerList(text string) []string {
	var out []string
	for _, part := range textfile.List(text) {
		if part = hostport.Server(part); !strings.Contains(part, ":") || strings.HasSuffix(part, "]") {
			part += ":9092"
		}
		out = append(out, part)
	}
	return out
}

type contextRow struct {
	Mark     string `json:"-" col:" ,drop=2"`
	Current  bool   `json:"current,omitempty"`
	Name     string `json:"name" col:"CONTEXT,name"`
	Brokers  string `json:"brokers" col:"BROKERS"`
	Login    string `json:"commandConfig,omitempty" col:"COMMAND CONFIG,drop=1"`
	Password string `json:"passwordCommand,omitempty" col:"PASSWORD COMMAND,wide"`
	Careful  bool   `json:"careful" col:"CAREFUL"`
}

func contextCommands() []Command {
	return []Command{
		{Path: "context list", Short: "List named clusters", Example: "klamm context list", Local: true, Run: listContexts},
		{Path: "context describe", Args: "[NAME]", Max: 1, Short: "Show a named cluster, or the cluster that commands use now", Example: "klamm context describe prod", Local: true,
			Complete: contextNames, Run: showContext},
		{Path: "context add", Args: "NAME", Min: 1, Max: 1, Short: "Name a cluster, and check that it answers",
			Example: "klamm context add prod -b kafka1:9093,kafka2:9093 --command-config client.properties --careful",
			Flags: func(f *pflag.FlagSet) {
				f.String("password-command", "", "shell command that prints the password for the login of --command-config")
				f.Bool("careful", false, "ask for the name of a topic or group before its data is lost")
			}, Single: true, Run: addContext},
		{Path: "context use", Args: "NAME", Min: 1, Max: 1, Short: "Choose the cluster that commands use", Example: "klamm context use prod", Local: true,
			Complete: contextNames, Run: func(in *input) (*result, error) {
				all, err := in.readContexts()
				if err != nil {
					return nil, err
				}
				if _, ok := all.Contexts[in.args[0]]; !ok {
					return nil, noContext(in.args[0], all)
				}
				all.Current = in.args[0]
				return done(said(all.Current, "Commands now use %s.", all.Current), in.writeContexts(all))
			}},
		{Path: "context remove", Args: "NAME", Min: 1, Max: 1, Short: "Remove the name of a cluster; the cluster itself does not change",
			Example: "klamm context remove prod", Local: true, Complete: contextNames, Run: func(in *input) (*result, error) {
				all, err := in.readContexts()
				if err != nil {
					return nil, err
				}
				if _, ok := all.Contexts[in.args[0]]; !ok {
					return nil, noContext(in.args[0], all)
				}
				delete(all.Contexts, in.args[0])
				if all.Current == in.args[0] {
					all.Current = ""
				}
				return done(said(in.args[0], "Forgot %s.", in.args[0]), in.writeContexts(all))
			}},
	}
}

func listContexts(in *input) (*result, error) {
	all, err := in.readContexts()
	if err != nil {
		return nil, err
	}
	rows := []contextRow{}
	for _, name := range slices.Sorted(maps.Keys(all.Contexts)) {
		e := all.Contexts[name]
		row := contextRow{Name: name, Brokers: e.Brokers, Login: e.CommandConfig, Password: e.PasswordCommand, Careful: e.Careful}
		if name == all.Current {
			row.Mark, row.Current = "*", true
		}
		rows = append(rows, row)
	}
	r := &result{data: rows}
	if len(rows) == 0 {
		r.head = []string{"There are no named clusters. Commands use " + defaultBroker + ". Name a cluster: klamm context add NAME -b HOST:PORT"}
	}
	return r, nil
}

func showContext(in *input) (*result, error) {
	if len(in.args) > 0 {
		in.contextName = in.args[0]
	}
	at, err := in.cluster()
	if err != nil {
		return nil, err
	}
	row := contextRow{Name: at.name, Brokers: at.Brokers, Login: at.CommandConfig, Password: at.PasswordCommand, Careful: at.Careful}
	return &result{data: row, rows: []contextRow{row}}, nil
}

func addContext(in *input) (*result, error) {
	at, err := in.cluster()
	if err != nil {
		return nil, err
	}
	if at.CommandConfig != "" {
		if at.CommandConfig, err = filepath.Abs(at.CommandConfig); err != nil {
			return nil, err
		}
	}
	info, err := in.client.Conn.Cluster(in)
	if err != nil {
		return nil, err
	}
	all, err := in.readContexts()
	if err != nil {
		return nil, err
	}
	name := in.args[0]
	at.Careful = in.on("careful") || all.Contexts[name].Careful && !in.flags.Changed("careful")
	all.Contexts[name] = at
	becomesCurrent := len(all.Contexts) == 1 && all.Current != name
	if becomesCurrent {
		all.Current = name
	}
	r := said(name, "Context %s reaches %s of cluster %s.", name, klammapi.Plural(len(info.Brokers), "broker"), info.ID)
	if all.Current != name {
		r.head[0] += " Use it with: " + shell.Command("klamm context use", name)
	}
	if becomesCurrent && in.Terminal {
		r.tail = []string{"It is now the current context: commands without -b or -c act on this cluster."}
	}
	return done(r, in.writeContexts(all))
}

// completer returns the candidates for the next argument.
type completer func(in *input) []string

func contextNames(in *input) []string {
	all, _ := in.readContexts() // no completion without the file
	return slices.Sorted(maps.Keys(all.Contexts))
}

func topicNames(in *input) []string {
	if in.client == nil {
		return nil
	}
	topics, _ := in.client.TopicNames(in) // no completion without a cluster
	return topics
}

func deletedNames(in *input) []string {
	if in.client == nil {
		return nil
	}
	topics, _ := in.client.DeletedTopics(in) // no completion without a cluster
	return names(topics)
}

func groupNames(in *input) []string {
	if in.client == nil {
		return nil
	}
	groups, _ := in.client.GroupNames(in) // no completion without a cluster
	return groups
}

// completionTimeout is how long a shell waits for names from the cluster.
const completionTimeout = 300 * time.Millisecond

// completeOption lets the shell complete the value of an option, if the command has it.
func completeOption(cmd *cobra.Command, name string, env Env, g *globals, complete completer) {
	_ = cmd.RegisterFlagCompletionFunc(name, func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		return completion(cmd, env, *g, complete, args, prefix), cobra.ShellCompDirectiveNoFileComp
	})
}

func completion(cmd *cobra.Command, env Env, g globals, complete completer, args []string, prefix string) []string {
	ctx, cancel := context.WithTimeout(context.Background(), completionTimeout)
	defer cancel()
	in := &input{Context: ctx, Env: env, args: args, flags: cmd.Flags(), globals: g}
	if client, err := in.connect(); err == nil {
		defer client.Close()
		in.client = client
	}
	var out []string
	for _, name := range complete(in) {
		if strings.HasPrefix(name, prefix) && shell.Clean(name) == name {
			out = append(out, name)
		}
	}
	return out
}

// outside returns the transport to a schema registry or a console, which also trusts the CAs of the cluster's client.
func (in *input) outside() http.RoundTripper {
	at, _ := in.cluster() // the command has connected with it
	return clientprops.HTTP(at.CommandConfig, func(warning string) { in.note("%s.", warning) })
}
