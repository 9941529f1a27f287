package kafkatool

import (
	"fmt"
	"strconv"
	"strings"
)

// option is one option of a tool.
type option struct {
	name     string
	arg      string // the name of its argument; "" if it takes none
	optional bool   // the argument may be missing
	numeric  bool   // the argument is a number
	many     bool   // it may be given several times
	property string // the property of the client that it sets, or ""
	help     string
}

// noEffect is the help of an option that is only accepted so that scripts need no change.
const noEffect = "Has no effect."

// common are the options that all tools have.
var common = []option{{name: "help", help: "Print usage information."}, {name: "version", help: "Display Kafka version."}}

var (
	bootstrapOption = option{name: "bootstrap-server", arg: "server(s) to use for bootstrapping", help: "REQUIRED: host:port of one or more brokers, separated by commas."}
	configOption    = option{name: "command-config", arg: "config file", help: "Properties of the client: security.protocol, sasl.*, ssl.*"}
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
		if a.values[o.name] == nil {
			a.values[o.name] = []string{}
		}
		a.order = append(a.order, givenOption{name: o.name})
		if o.arg == "" {
			continue
		}
		if !inline {
			if i+1 == len(args) || strings.HasPrefix(args[i+1], "--") && !isNumber(args[i+1]) {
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

func isNumber(s string) bool {
	_, err := strconv.ParseInt(s, 10, 64)
	return err == nil
}

func lookup(table []option, name string) (option, error) {
	var near []option
	for _, o := range table {
		if o.name == name {
			return o, nil
		}
		if strings.HasPrefix(o.name, name) && name != "" {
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

// number returns the argument of a numeric option, or def if the option is not given.
func (a *arguments) number(name string, def int64) (int64, error) {
	return a.numberOfSize(name, def, 64)
}

// numberOfSize is like number, for an integer of that many bits.
func (a *arguments) numberOfSize(name string, def int64, bits int) (int64, error) {
	if !a.has(name) {
		return def, nil
	}
	text := a.value(name)
	n, err := strconv.ParseInt(text, 10, bits)
	if err != nil {
		return 0, usage("Cannot parse argument '%s' of option %s", text, name)
	}
	return n, nil
}

// exactlyOne returns which of the actions was given.
func (a *arguments) exactlyOne(message string, actions ...string) (string, error) {
	var given []string
	for _, name := range actions {
		if a.has(name) {
			given = append(given, name)
		}
	}
	if len(given) != 1 {
		return "", wrongUsage(message)
	}
	return given[0], nil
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
