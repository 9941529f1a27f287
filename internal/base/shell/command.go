// Package shell keeps names from acting in an operator's shell or terminal. Any client chooses the names of its groups
// and transactions, and klamm prints them in messages and in commands to paste.
package shell

import (
	"fmt"
	"slices"
	"strings"
)

// Flag is an option of a command, with its value if it has one.
type Flag struct{ words []string }

// Option returns an option for Command. Its name is not quoted.
func Option(name string, value ...any) Flag {
	f := Flag{[]string{name}}
	for _, v := range value {
		f.words = append(f.words, Word(fmt.Sprint(v)))
	}
	return f
}

// Quoted is an argument of Command that is in quotes even if it needs none.
type Quoted string

// Command returns a command line to paste. It begins with path, such as "klamm group show", which is not quoted. An
// argument is a Flag, a []string of names, or any other value as one name. Names come before the flags, except that
// from the first one with a leading dash on, they follow "--".
func Command(path string, args ...any) string {
	var names, flags, dashed []string
	add := func(name string, quote func(string) string) {
		switch {
		case dashed != nil:
			dashed = append(dashed, quote(name))
		case strings.HasPrefix(name, "-"):
			dashed = []string{"--", quote(name)}
		default:
			names = append(names, quote(name))
		}
	}
	for _, arg := range args {
		switch arg := arg.(type) {
		case Flag:
			flags = append(flags, arg.words...)
		case Quoted:
			add(string(arg), quote)
		case []string:
			for _, name := range arg {
				add(name, Word)
			}
		default:
			add(fmt.Sprint(arg), Word)
		}
	}
	return strings.Join(slices.Concat([]string{path}, names, flags, dashed), " ")
}
