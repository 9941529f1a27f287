package wire

import (
	"bytes"
	"reflect"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// shape describes the encoding of a structure in one version of a message. It is used to compute the cost of a request
// before it is decoded: an array element may take one byte in the message, and hundreds in memory and in the response.
//
// kmsg has no such description. So it is derived from kmsg's encoder: a version has a field if the encoding changes
// with the field's value. TestEveryRequestIsWeighedToItsEnd compares the result with random messages.
type shape struct {
	steps   []step
	compact bool // lengths are in compact form
	tagged  bool // tagged fields follow
	least   int  // minimum size of the structure in bytes
}

type stepKind uint8

const (
	stepFixed    stepKind = iota // width bytes
	stepString                   // a length of two bytes or in compact form, and text
	stepBytes                    // a length of four bytes or in compact form, and data
	stepArray                    // elements of width bytes in memory
	stepStruct                   // an embedded structure
	stepOptional                 // one byte, negative for null, and a structure
)

type step struct {
	kind  stepKind
	width int
	elem  *shape // of an array, a structure or an optional structure
}

// weight is the cost of a request.
type weight struct {
	memory  int // size of the decoded message in bytes
	entries int // structures and strings, which may each have a counterpart in the response
	numbers int // elements in arrays of numbers and ids
	longest int // bytes of the longest string
	names   int // bytes of the strings in the structures around the present position
}

// tagMemory is the approximate memory of an unknown tagged field in kmsg.
const tagMemory = 100

// usualTagBytes is the size above which a tagged field is weighed as if it were full of further tagged fields. kmsg
// decodes such inner fields in some requests.
const usualTagBytes = 64

// usualNames is the number of bytes that entryMemory includes for the names above an entry, such as its group and its
// topic. Further bytes count once for each entry, because handlers and coordinators copy or hash the names that often.
const usualNames = 512

// weigh adds the cost of a structure to w. If the structure is incomplete, r is bad afterwards.
func (s *shape) weigh(r *reader, w *weight) {
	outer := w.names
	for i := range s.steps {
		st := &s.steps[i]
		switch st.kind {
		case stepFixed:
			r.span(st.width)
		case stepString:
			text, _ := r.str(s.compact)
			w.memory += len(text)
			w.longest, w.names = max(w.longest, len(text)), w.names+len(text)
		case stepBytes:
			w.memory += len(r.nullableBytes(s.compact))
		case stepArray:
			st.elem.weighArray(r, w, r.arrayLen(s.compact, max(st.elem.least, 1)), st.width)
		case stepOptional:
			if present := r.span(1); !r.bad && int8(present[0]) >= 0 {
				w.memory += st.width
				st.elem.weigh(r, w)
			}
		case stepStruct:
			st.elem.weigh(r, w)
		}
		if r.bad {
			return
		}
	}
	w.names = outer
	if s.tagged {
		w.addTags(r)
	}
}

func (w *weight) addTags(r *reader) {
	for n := r.uvarint(); n > 0 && !r.bad; n-- {
		r.uvarint()
		size := len(r.span(int(r.uvarint())))
		w.memory += tagMemory + size
		if size > usualTagBytes {
			w.memory += size / 2 * tagMemory // a field has at least two bytes
		}
	}
}

func (s *shape) weighArray(r *reader, w *weight, n, width int) {
	w.memory += n * (width + max(w.names-usualNames, 0))
	if len(s.steps) == 1 && s.steps[0].kind == stepFixed && !s.tagged { // numbers
		w.numbers += n
		r.span(n * s.steps[0].width)
		return
	}
	w.entries += n
	for ; n > 0 && !r.bad; n-- {
		s.weigh(r, w)
	}
}

// shapes caches the shapes, by key and version.
var shapes [kmsg.MaxKey + 1][32]atomic.Pointer[shape]

// shapeOf returns the shape of a request's body. It only uses the key and the version of req.
func shapeOf(req kmsg.Request) *shape {
	known := &shapes[req.Key()][req.GetVersion()]
	if s := known.Load(); s != nil {
		return s
	}
	probe := kmsg.RequestForKey(req.Key())
	probe.SetVersion(req.GetVersion())
	l := shapeLearner{msg: probe}
	s := l.learn(reflect.ValueOf(probe).Elem())
	known.Store(s)
	return s
}

// shapeLearner derives shapes by changing the fields of msg.
type shapeLearner struct{ msg kmsg.Request }

func (l *shapeLearner) encode() []byte { return l.msg.AppendTo(nil) }

// learn returns the shape of a structure within the message.
func (l *shapeLearner) learn(v reflect.Value) *shape {
	s := &shape{compact: l.msg.IsFlexible(), tagged: l.msg.IsFlexible()}
	if s.tagged {
		s.least = 1
	}
	for i := range v.NumField() {
		if name := v.Type().Field(i).Name; name == "Version" || name == "UnknownTags" {
			continue
		}
		l.learnField(s, v.Field(i))
	}
	return s
}

func (l *shapeLearner) learnField(s *shape, f reflect.Value) {
	before := reflect.New(f.Type()).Elem()
	before.Set(f)
	defer f.Set(before)
	lengthBytes := func(n int) int {
		if s.compact {
			return 1
		}
		return n
	}
	const sample = "some"
	switch f.Kind() {
	case reflect.Slice:
		if f.Type().Elem().Kind() == reflect.Uint8 {
			if l.grows(f, reflect.Zero(f.Type()), reflect.ValueOf([]byte(sample))) == len(sample) {
				s.add(step{kind: stepBytes}, lengthBytes(4))
			}
			return
		}
		one := reflect.MakeSlice(f.Type(), 1, 1)
		if d, ok := one.Index(0).Addr().Interface().(interface{ Default() }); ok {
			d.Default()
		}
		growth := l.grows(f, reflect.Zero(f.Type()), one)
		if elem := l.learnElement(f.Index(0)); growth > 0 && growth == elem.least {
			s.add(step{kind: stepArray, width: int(f.Type().Elem().Size()), elem: elem}, lengthBytes(4))
		}
	case reflect.String:
		if l.grows(f, reflect.ValueOf(""), reflect.ValueOf(sample)) == len(sample) {
			s.add(step{kind: stepString}, lengthBytes(2))
		}
	case reflect.Pointer:
		l.learnPointer(s, f, lengthBytes(2))
	case reflect.Struct:
		if elem := l.learn(f); len(elem.steps) > 0 { // otherwise it is a tagged field
			s.add(step{kind: stepStruct, elem: elem}, elem.least)
		}
	default:
		if width := l.fixedWidth(f); width > 0 {
			s.add(step{kind: stepFixed, width: width}, width)
		}
	}
}

func (l *shapeLearner) learnPointer(s *shape, f reflect.Value, lengthBytes int) {
	none := reflect.Zero(f.Type())
	switch f.Type().Elem().Kind() {
	case reflect.String:
		text := "some"
		if l.grows(f, none, reflect.ValueOf(&text)) == len(text) {
			s.add(step{kind: stepString}, lengthBytes)
		}
	case reflect.Struct:
		one := reflect.New(f.Type().Elem())
		if d, ok := one.Interface().(interface{ Default() }); ok {
			d.Default()
		}
		growth := l.grows(f, none, one)
		if elem := l.learn(f.Elem()); growth > 0 && growth == elem.least {
			s.add(step{kind: stepOptional, width: int(f.Type().Elem().Size()), elem: elem}, 1)
		}
	}
}

// learnElement returns the shape of an array element, which may be a structure or a single value.
func (l *shapeLearner) learnElement(v reflect.Value) *shape {
	switch v.Kind() {
	case reflect.Struct:
		return l.learn(v)
	case reflect.String:
		if l.msg.IsFlexible() {
			return &shape{steps: []step{{kind: stepString}}, compact: true, least: 1}
		}
		return &shape{steps: []step{{kind: stepString}}, least: 2}
	}
	s := &shape{}
	if width := l.fixedWidth(v); width > 0 {
		s.add(step{kind: stepFixed, width: width}, width)
	}
	return s
}

func (s *shape) add(st step, least int) {
	s.least += least
	if n := len(s.steps); st.kind == stepFixed && n > 0 && s.steps[n-1].kind == stepFixed {
		s.steps[n-1].width += st.width
		return
	}
	s.steps = append(s.steps, st)
}

// grows returns the difference in length between the message with the second value and with the first. It leaves the
// second value in place.
func (l *shapeLearner) grows(f, first, second reflect.Value) int {
	f.Set(first.Convert(f.Type()))
	n := len(l.encode())
	f.Set(second.Convert(f.Type()))
	return len(l.encode()) - n
}

// fixedWidth returns the width of a number, bool or id. It is 0 if the version does not have the field, or has it as a
// tagged field.
func (l *shapeLearner) fixedWidth(f reflect.Value) int {
	before := reflect.New(f.Type()).Elem()
	before.Set(f)
	defer f.Set(before)
	unchanged := l.encode()
	f.SetZero()
	zero := l.encode()
	switch {
	case f.Kind() == reflect.Bool:
		f.SetBool(true)
	case f.CanInt():
		f.SetInt(1)
	case f.CanUint():
		f.SetUint(1)
	case f.CanFloat():
		f.SetFloat(1)
	case f.Kind() == reflect.Array:
		f.Index(0).SetUint(1)
	}
	one := l.encode()
	if len(zero) != len(unchanged) || len(one) != len(unchanged) || bytes.Equal(one, zero) {
		return 0
	}
	return int(f.Type().Size())
}
