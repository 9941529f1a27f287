package kafkatool

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/base/textfile"
)

// option is one option of a tool.
type option struct {
	name     string
	short    string // the letter that stands for it, or ""
	newName  string // its name in Kafka 4.4, if that is another
	arg      string // the name of its argument; "" if it takes none
	optional bool   // the argument may be missing
	bits     int    // if not 0, the argument is a whole number of this size
	many     bool   // it may be given several times
	client   bool   // it names the file with the properties of the client
	property string // the property of the client that it sets, or ""
	help     string
	instead  string // if not "", the option is refused, and this is the next step
}

func (o option) withShort(letter string) option {
	o.short = letter
	return o
}

// noEffect is the help of an option that is only accepted so that scripts need no change.
const noEffect = "Has no effect."

const useBroker = "Give the address of a broker with --bootstrap-server."

// common are the options that all tools have.
var common = []option{{name: "help", short: "h", help: "Print usage information."}, {name: "version", short: "v", help: "Display Kafka version."}}

var (
	bootstrapOption = option{name: "bootstrap-server", arg: "server(s) to use for bootstrapping", help: "REQUIRED: host:port of one or more brokers, separated by commas."}
	configOption    = option{name: "command-config", client: true, arg: "config file", help: "Properties of the client: security.protocol, sasl.*, ssl.*"}
	// The tools of Kafka 2.8 and older have --zookeeper, and many scripts still do.
	zooKeeperOption  = option{name: "zookeeper", arg: "host:port", instead: useBroker}
	controllerOption = option{name: "bootstrap-controller", arg: "host:port", instead: "klamm has no KRaft controllers. " + useBroker}
)

// arguments is a parsed command line.
type arguments struct {
	raw    []string
	values map[string][]string // by option; an option without argument has an empty list
	words  []string
	order  []givenOption
}

// givenOption is one occurrence of an option, with its full name.
type givenOption struct{ name, value string }

// parse parses options like Kafka's option parser. Names begin with one or two dashes and can be shortened as long as
// they are unique. The value follows = or is the next word.
func parse(table []option, args []string) (*arguments, error) {
	a := &arguments{raw: args, values: map[string][]string{}}
	table = append(append([]option{}, table...), common...)
	for i := 0; i < len(args); i++ {
		if args[i] == "--" { // the other words are no options
			a.words = append(a.words, args[i+1:]...)
			break
		}
		if !strings.HasPrefix(args[i], "-") || args[i] == "-" || isNumber(args[i]) {
			a.words = append(a.words, args[i])
			continue
		}
		name, value, inline := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		o, err := lookup(table, name)
		if err != nil {
			return a, err
		}
		if o.instead != "" {
			return a, says("klamm does not support --%s. %s", o.name, o.instead)
		}
		if a.values[o.name] == nil {
			a.values[o.name] = []string{}
		}
		a.order = append(a.order, givenOption{name: o.name})
		if o.arg == "" {
			continue
		}
		if !inline {
			if i+1 == len(args) || !o.takes(table, args[i+1]) {
				if o.optional {
					continue
				}
				return a, usage("Option %s requires an argument", o.name)
			}
			i++
			value = args[i]
		}
		a.values[o.name] = append(a.values[o.name], value)
		a.order[len(a.order)-1].value = value
	}
	return a, nil
}

// takes reports whether the next word is the argument of the option. Kafka would take any word for an argument that is
// required, so that --group $UNSET --dry-run would be no dry run.
func (o option) takes(table []option, word string) bool {
	if o.optional {
		return !strings.HasPrefix(word, "-") || isNumber(word)
	}
	name, dashes := strings.CutPrefix(word, "--")
	name, _, _ = strings.Cut(name, "=")
	return !dashes || !slices.ContainsFunc(table, func(other option) bool {
		return name != "" && (strings.HasPrefix(other.name, name) || other.newName == name)
	})
}

func isNumber(s string) bool {
	_, err := strconv.ParseInt(s, 10, 64)
	return err == nil
}

func lookup(table []option, name string) (option, error) {
	var near []option
	for _, o := range table {
		if name != "" && (o.name == name || o.newName == name || o.short == name) {
			return o, nil
		}
		if strings.HasPrefix(o.name, name) && name != "" && o.instead == "" {
			near = append(near, o)
		}
	}
	if len(near) == 1 {
		return near[0], nil
	}
	return option{}, usage("%s is not a recognized option", name)
}

func (a *arguments) has(name string) bool { return a.values[name] != nil }

// value returns the last argument of an option, "" without one.
func (a *arguments) value(name string) string {
	v := a.values[name]
	if len(v) == 0 {
		return ""
	}
	return v[len(v)-1]
}

func (a *arguments) all(name string) []string { return a.values[name] }

// number returns the argument of an option with bits, or def if there is none. checkOptions has checked it.
func (a *arguments) number(name string, def int64) int64 {
	if n, err := textfile.Int(a.value(name), 64); err == nil {
		return n
	}
	return def
}

// command returns the action of a tool that has commands. checkOptions has checked it.
func (a *arguments) command() string { return a.words[0] }

// oneOf returns the first of the options that was given, or "".
func (a *arguments) oneOf(names ...string) string {
	if at := slices.IndexFunc(names, a.has); at >= 0 {
		return names[at]
	}
	return ""
}

// exactlyOne returns an error with the message unless exactly one of the options was given.
func (a *arguments) exactlyOne(message string, names ...string) error {
	if a.count(names...) != 1 {
		return wrongUsage(message)
	}
	return nil
}

// count returns how many of the options were given.
func (a *arguments) count(names ...string) (n int) {
	for _, name := range names {
		if a.has(name) {
			n++
		}
	}
	return n
}

// require returns an error that names the first missing option.
func (a *arguments) require(names ...string) error {
	for _, name := range names {
		if !a.has(name) {
			return wrongUsage(fmt.Sprintf("Missing required argument \"[%s]\"", name))
		}
	}
	return nil
}
