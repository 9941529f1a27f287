package filter

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/base/lazy"
	"klamm/internal/base/spelling"
)

// A missing field makes no error in an expression, because records differ. So a misspelled one would deny records that
// exist. Each record is checked for the fields of the expression, and a sample supplies the names to suggest.
const (
	firstSampled  = 100 // records
	sampleEvery   = 1000
	sampledBytes  = 256 << 10 // of a value
	pathsSampled  = 2000
	deepestSample = 8
	longestName   = 200
)

func isSample(checked int) bool { return checked <= firstSampled || checked%sampleEvery == 0 }

// survey is what the records have shown about the names of an expression.
type survey struct {
	sought    []*use // the fields and headers
	missing   []*use // those that no record has had
	namesakes field  // has the fields that are named like a used part of the record

	rareSampled int // records that were sampled because they have a missing name somewhere
	anyObject   bool
	someKey     []byte
	sampled     map[string]string // the last names of existing fields, by their paths as a filter has them
}

func (u *use) isHeader() bool { return len(u.path) == 2 && u.path[0] == "headers" }

func (u *usedFields) beginSurvey() {
	u.sampled = map[string]string{}
	for _, use := range u.uses {
		first := use.path[0]
		if first != "fields" && slices.Contains(recordParts, first) && u.root.child([]byte(first)) == nil {
			u.namesakes.add(use.path[:1])
		}
		if use.field == nil && len(use.path) > 1 { // a header, or something like offset.x, which never exists
			use.field = &field{}
		}
		if use.field != nil && use.field != &u.root {
			u.sought = append(u.sought, use)
		}
	}
	u.missing = slices.Clone(u.sought)
}

func (u *usedFields) anySeen() bool {
	return len(u.sought) < len(u.uses) || slices.ContainsFunc(u.sought, func(use *use) bool { return use.field.seen })
}

func (u *usedFields) facts() (facts []*bool) {
	for _, use := range u.sought {
		facts = append(facts, &use.field.seen)
	}
	for _, namesake := range u.namesakes.children {
		facts = append(facts, &namesake.seen)
	}
	return facts
}

// check takes note of the present record.
func (u *usedFields) check(checked int) {
	r, isSample := u.record, isSample(checked)
	for _, namesake := range u.namesakes.children {
		if !namesake.seen && isSample && len(r.Value) <= sampledBytes && mayHaveName(r.Value, []byte(namesake.name)) {
			u.namesakes.decode(r.Value)
		}
	}
	if len(u.missing) == 0 {
		return
	}
	hasName := false
	u.missing = slices.DeleteFunc(u.missing, func(use *use) bool {
		switch {
		case use.field.seen:
		case use.isHeader():
			_, use.field.seen = u.data(use.path)
		case use.inValue && mayHaveName(r.Value, use.name):
			hasName = true
			u.decoded()
		case !use.inValue && use.root != nil:
			u.fieldAt(use)
		}
		return use.field.seen
	})
	if hasName && u.rareSampled < firstSampled { // perhaps a rare field in another place
		u.rareSampled, isSample = u.rareSampled+1, true
	}
	u.anyObject = u.anyObject || byteAt(r.Value, startOf(r.Value)) == '{'
	if len(u.missing) == 0 || !isSample {
		return
	}
	if len(r.Value) <= sampledBytes {
		u.sample("", "", decodeAll(r.Value), 0)
	}
	if len(r.Key) > 0 && len(r.Key) <= longestName {
		u.someKey = bytes.Clone(r.Key)
		u.sample("key", "", decodeAll(r.Key), 0)
	}
	for _, h := range r.Headers {
		u.sample(pathText("headers", h.Key), h.Key, decodeAll(h.Value[:min(len(h.Value), longestName)]), 0)
	}
}

// sample notes the paths in a value.
func (u *usedFields) sample(path, name string, value any, depth int) {
	if len(u.sampled) >= pathsSampled || len(path) > longestName || depth > deepestSample {
		return
	}
	if name != "" {
		u.sampled[path] = strings.Clone(name)
	}
	switch v := value.(type) {
	case map[string]any:
		for name, child := range v {
			u.sample(pathText(path, name), name, child, depth+1)
		}
	case []any:
		for _, item := range v {
			u.sample(cmp.Or(path, "fields")+"[0]", "", item, depth+1)
		}
	}
}

var identifier = lazy.Regexp(`^[\pL_][\pL\d_]*$`)

// pathText returns the path of a field as a filter has it. parent is "" for a field of the value itself.
func pathText(parent, name string) string {
	switch {
	case name == typeMember && parent == "":
		return name
	case !identifier().MatchString(name) || slices.Contains(operatorWords, name):
		return cmp.Or(parent, "fields") + "[" + strconv.Quote(name) + "]"
	case parent == "" && !slices.Contains(recordParts, name):
		return name
	}
	return cmp.Or(parent, "fields") + "." + name
}

// doubts names the fields and headers that no record has had, and the fields that a part of the record hides.
func (u *usedFields) doubts(checked int) (doubts []string) {
	for _, namesake := range u.namesakes.children {
		if namesake.seen {
			doubts = append(doubts, fmt.Sprintf("In a filter, %s is the %[1]s of the record. Some values also have a field "+
				"with that name, which is fields.%[1]s.", namesake.name))
		}
	}
	for _, use := range u.sought {
		if use.field.seen || checked == 0 {
			continue
		}
		written := use.path[0]
		for _, name := range use.path[1:] {
			written = pathText(written, name)
		}
		text := "No checked record has the field " + written + "."
		if use.isHeader() {
			text = fmt.Sprintf("No checked record has the header %q.", use.name)
		}
		switch meant := u.nearest(use, written); {
		case strings.Contains(meant, "[0]"):
			text += fmt.Sprintf(" It is in a list, whose first item is %s. To check all items, use any().", meant)
		case meant != "":
			text += " Did you mean " + meant + "?"
		case use.mayText && len(use.path) == 1:
			text += fmt.Sprintf(" For a text, write %q with the quotes.", written)
		case use.inValue && !u.anyObject:
			text += " The values are not JSON objects. Avro and Protobuf need a schema registry."
		case use.path[0] == "key" && u.someKey != nil:
			text += " One key is " + keyInDoubt(u.someKey) + "."
		}
		doubts = append(doubts, text)
	}
	return doubts
}

// nearest returns the path of the existing field that was probably meant, or "".
func (u *usedFields) nearest(use *use, written string) string {
	paths := slices.SortedFunc(maps.Keys(u.sampled), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
	})
	name, names := use.path[len(use.path)-1], slices.Collect(maps.Values(u.sampled))
	nearPath, nearName := spelling.Nearest(written, paths), spelling.Nearest(name, names)
	for _, fits := range []func(path, last string) bool{
		func(path, last string) bool { return last == name && path == nearPath },
		func(_, last string) bool { return strings.EqualFold(last, name) },
		func(_, last string) bool { // first-name is a subtraction
			return !identifier().MatchString(last) && strings.Contains(last, name) && strings.Contains(u.text, last)
		},
		func(path, last string) bool { return last == nearName && path == nearPath },
		func(_, last string) bool { return last == nearName },
	} {
		i := slices.IndexFunc(paths, func(path string) bool { return path != written && fits(path, u.sampled[path]) })
		if i >= 0 {
			return paths[i]
		}
	}
	return ""
}
