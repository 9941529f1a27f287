package cli

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/spelling"
	"klamm/internal/base/textfile"
)

// optionError returns the message for an error of the parser. For an unknown option, it suggests the nearest one.
func optionError(command string, f *pflag.FlagSet, err error) error {
	next := command + " --help lists the options."
	var unknown *pflag.NotExistError
	var cut *pflag.ValueRequiredError
	var invalid *pflag.InvalidValueError
	switch {
	case errors.As(err, &unknown):
		name, typed := unknown.GetSpecifiedName(), "--"+unknown.GetSpecifiedName()
		if short := unknown.GetSpecifiedShortnames(); short != "" {
			name, typed = short, "-"+short
		}
		if near := nearestOption(name, f); near != "" {
			next = fmt.Sprintf("Did you mean --%s?", near)
		}
		return usageNext(next, "%s is not an option", typed)
	case errors.As(err, &cut):
		return usageNext(next, "--%s needs a value", cut.GetFlag().Name)
	case errors.As(err, &invalid):
		reason := invalid.Unwrap().Error()
		switch invalid.GetFlag().Value.Type() {
		case "int", "int32", "int64":
			reason = "want a number"
		case "int32Slice":
			reason = "want numbers separated by commas"
		case "duration":
			reason = "want a duration such as 30s"
		}
		return usageNext(next, "--%s %q: %s", invalid.GetFlag().Name, invalid.GetValue(), reason)
	}
	return usageNext(next, "%v", err)
}

// list is an option with several items. pflag would read it as CSV, and drop all lines but the first.
type list struct {
	pflag.Value
	pflag.SliceValue
}

// readAsTyped makes an option read numbers and lists as people type and paste them.
func readAsTyped(o *pflag.Flag) {
	slice, _ := o.Value.(pflag.SliceValue)
	readAsDecimal(o)
	if strings.HasSuffix(o.Value.Type(), "Slice") {
		o.Value = list{o.Value, slice}
		if o.DefValue == "[]" { // pflag's help knows this default only by the type of the value
			o.DefValue = ""
		}
	}
}

// Set implements pflag.Value.
func (l list) Set(text string) error {
	if err := textfile.CheckList(text); err != nil {
		return err
	}
	return l.Value.Set(strings.Join(textfile.List(text), ","))
}

// decimal is an option with numbers. pflag would take 010 for an octal number, and refuse white space around it.
type decimal struct{ pflag.Value }

func readAsDecimal(o *pflag.Flag) {
	if strings.HasPrefix(o.Value.Type(), "int") {
		o.Value = decimal{o.Value}
	}
}

// Set implements pflag.Value.
func (d decimal) Set(text string) error {
	numbers := strings.Split(text, ",")
	for i, s := range numbers {
		if n, err := textfile.Int(s, 64); err == nil {
			numbers[i] = strconv.FormatInt(n, 10)
		}
	}
	return d.Value.Set(strings.Join(numbers, ","))
}

func nearestOption(name string, f *pflag.FlagSet) string {
	if len(name) < 2 {
		return "" // a single letter is near to every short name
	}
	var names []string
	f.VisitAll(func(o *pflag.Flag) {
		if !o.Hidden {
			names = append(names, o.Name)
		}
	})
	for _, own := range names {
		if strings.HasSuffix(name, "-"+own) || strings.HasPrefix(name, own+"-") { // such as Kafka's --add-config
			return own
		}
	}
	return spelling.Nearest(name, names)
}

// given returns those of the options that the user has given, with their dashes.
func (in *input) given(names ...string) (out []string) {
	for _, name := range names {
		if in.flags.Changed(name) {
			out = append(out, "--"+name)
		}
	}
	return out
}

// checkValues returns an error for the first given option whose value no command can use.
func checkValues(command string, f *pflag.FlagSet, mayBeZero []string) (err error) {
	f.Visit(func(o *pflag.Flag) {
		if fault := valueFault(o); fault != "" && err == nil && !slices.Contains(mayBeZero, o.Name) {
			err = usageNext(command+" --help lists the options.", "--%s %s", o.Name, fault)
		}
	})
	return err
}

func valueFault(o *pflag.Flag) string {
	text := o.Value.String()
	switch o.Value.Type() {
	case "string":
		// Commands take "" for an option that is not given. An unset variable of a script must not select the default.
		if text == "" && o.Name != "key" {
			return "is empty"
		}
	case "int", "int32", "int64":
		least, most := int64(1), int64(math.MaxInt32)
		if o.DefValue == "-1" { // partitions, offsets and ids begin at 0
			least = 0
		}
		if o.Value.Type() == "int64" {
			most = math.MaxInt64
		}
		if n, _ := strconv.ParseInt(text, 10, 64); n < least || n > most {
			return fmt.Sprintf("%s: want a number from %d to %d", text, least, most)
		}
	case "duration":
		if d, _ := time.ParseDuration(text); d <= 0 {
			return text + ": want a duration above 0"
		}
	}
	return ""
}
