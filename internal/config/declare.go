package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/protocol/record"
)

// The tags of a field declare its setting. Parsing, validation, DescribeConfigs, `klamm serve --help` and
// docs/reference/settings.md all use these tags.
//
//	key      the name in server.properties, or of the topic's setting
//	default  the value as it would stand in the file; without the tag the setting is null unless set
//	kafka    Kafka's default, where klamm has a safer one
//	min, max the bounds of a number
//	oneof    the words that are allowed, separated by commas
//	check    a validator by its name in checks
//	true     of a bool field whose setting is a word or a list: the word that makes it true
//	is       more properties, separated by spaces: the type where the field's type does not show it (long, password, string, list),
//	         the importance (low, high), where it can change while brokers run (per-broker, cluster-wide; running: only there),
//	         internal (not shown to clients), own (klamm's own, or with another default than Kafka's),
//	         kafka4 (as in Kafka 4.4)
//	doc      its meaning, in a sentence or two
//
// Two more are for fields of LogConfig:
//
//	broker    the settings of the broker that hold for topics without this one, by precedence. One that has no declaration of its
//	          own has the topic's.
//	broker-is properties in which that one differs
//
// A second field with the same key has no doc. It has the properties of the first. The last word of the key is the unit
// of a time.Duration.

// field is the field for the value of a setting.
type field struct {
	index []int
	key   string
	word  string        // of the tag true
	unit  time.Duration // of a time.Duration
}

// declared returns the settings that the fields of T declare, and those fields.
func declared[T any]() (defs []*Definition, fields []field) {
	for _, f := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		if f.Type.Kind() == reflect.Struct {
			for _, inner := range reflect.VisibleFields(f.Type) {
				inner.Index = append(slices.Clone(f.Index), inner.Index...)
				defs, fields = declare(inner, defs, fields)
			}
		}
		defs, fields = declare(f, defs, fields)
	}
	return defs, fields
}

func declare(f reflect.StructField, defs []*Definition, fields []field) ([]*Definition, []field) {
	key, ok := f.Tag.Lookup("key")
	if !ok {
		return defs, fields
	}
	if _, ok := f.Tag.Lookup("doc"); ok {
		defs = append(defs, definitionOf(f))
	}
	return defs, append(fields, field{f.Index, key, f.Tag.Get("true"), unitOf(key)})
}

// definitionOf reads the tags of a field.
func definitionOf(f reflect.StructField) *Definition {
	d := &Definition{Name: f.Tag.Get("key"), Type: typeOfField(f.Type), Importance: Medium, Doc: f.Tag.Get("doc"), check: validatorOf(f.Tag)}
	d.Default, d.HasDefault = f.Tag.Lookup("default")
	d.KafkaDefault = f.Tag.Get("kafka")
	d.set(f.Tag.Get("is"))
	d.brokerKeys, d.brokerIs = strings.Fields(f.Tag.Get("broker")), f.Tag.Get("broker-is")
	return d
}

// typeOfField returns the type of a setting that does not name one.
func typeOfField(t reflect.Type) Type {
	switch t.Kind() {
	case reflect.Bool:
		return Boolean
	case reflect.Int64:
		if t != reflect.TypeFor[time.Duration]() {
			return Long
		}
		return Int
	case reflect.Int, reflect.Int16, reflect.Int32:
		return Int
	case reflect.Float64:
		return Double
	case reflect.Slice:
		return List
	}
	return String
}

// set applies the words of the tag is.
func (d *Definition) set(words string) {
	for _, w := range strings.Fields(words) {
		switch w {
		case "int":
			d.Type = Int
		case "long":
			d.Type = Long
		case "short":
			d.Type = Short
		case "string":
			d.Type = String
		case "password":
			d.Type = Password
		case "list":
			d.Type = List
		case "low":
			d.Importance = Low
		case "high":
			d.Importance = High
		case "per-broker":
			d.Update = PerBroker
		case "cluster-wide":
			d.Update = ClusterWide
		case "running":
			d.Update, d.running = ClusterWide, true
		case "internal":
			d.Internal = true
		case "own":
			d.Own = true
		case "kafka4":
			d.Kafka4 = true
		default:
			panic(fmt.Sprintf("config: setting %s is %q", d.Name, w))
		}
	}
}

// checks are the validators that the tag check names.
var checks = map[string]validator{"protocolVersion": protocolVersion, "throttledReplicas": throttledReplicas, "topicPatterns": topicPatterns, "offsetReset": offsetReset,
	"distinctWords": distinctWords, "subjectStrategy": subjectStrategy}

func validatorOf(tag reflect.StructTag) validator {
	least, hasMin := tag.Lookup("min")
	most, hasMax := tag.Lookup("max")
	words, hasWords := tag.Lookup("oneof")
	name, hasCheck := tag.Lookup("check")
	low, err := strconv.ParseInt(cmp.Or(least, "0"), 10, 64)
	switch {
	case err != nil || hasCheck && checks[name] == nil:
		panic("config: tag " + string(tag))
	case hasCheck:
		return checks[name]
	case hasWords:
		return oneOf(strings.Split(words, ",")...)
	case hasMin && hasMax:
		return between(low, most)
	case hasMin:
		return atLeast(low)
	}
	return nil
}

// unitOf returns the unit in the last word of a key, or 0 if it has none.
func unitOf(key string) time.Duration {
	switch key[strings.LastIndexByte(key, '.')+1:] {
	case "ms":
		return time.Millisecond
	case "seconds":
		return time.Second
	case "minutes":
		return time.Minute
	case "hours":
		return time.Hour
	}
	return 0
}

// fill sets the fields of the struct that to points to. Fields of settings that are null stay zero.
func fill(to any, fields []field, values map[string]any) {
	v := reflect.ValueOf(to).Elem()
	for _, f := range fields {
		if value, ok := values[f.key]; ok {
			f.set(v.FieldByIndex(f.index), value)
		}
	}
}

func (f field) set(to reflect.Value, value any) {
	switch to := to.Addr().Interface().(type) {
	case *time.Duration:
		*to = scaled(value.(int64), f.unit)
		return
	case *ProtocolVersion:
		*to, _ = parseProtocolVersion(value.(string))
		return
	case *OffsetReset:
		*to, _ = parseOffsetReset(value.(string))
		return
	case *map[string]int:
		*to, _ = parsePerIP(value.(string))
		return
	case *record.TimestampType:
		if value == "LogAppendTime" {
			*to = record.LogAppendTime
		}
		return
	}
	switch value := value.(type) {
	case int64:
		to.SetInt(value)
	case []string:
		if f.word != "" {
			to.SetBool(slices.Contains(value, f.word))
			return
		}
		if len(value) > 0 {
			to.Set(reflect.ValueOf(value))
		}
	case string:
		if f.word != "" {
			to.SetBool(value == f.word)
			return
		}
		to.SetString(value)
	default: // a bool or a float64
		to.Set(reflect.ValueOf(value))
	}
}
