//go:build interop

package schemas

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
)

// This is the part that CI runs.
func TestPythonJavaAndGoExchangeGeneratedCode(t *testing.T) {
	w := workshop(t.TempDir())
	java, _ := w.java(t)
	python, _ := w.python(t)
	a := applications{w, java, []client{python, java, franzGo}}
	t.Run("Versions", a.testVersions)
	t.Run("Protobuf", func(t *testing.T) { a.testProtobuf(t, modes[:1]) })
	t.Run("AvroClasses", a.testAvroClasses)
}

func TestAllSerializersExchangeRecords(t *testing.T) {
	w := workshop(t.TempDir())
	java, flink := w.java(t)
	python, withKnownImports := w.python(t)
	a := applications{w, java, []client{python, java, franzGo, w.javaScript(t), w.confluentGo(t), flink,
		withKnownImports}}
	t.Run("Versions", a.testVersions)
	t.Run("Protobuf", func(t *testing.T) { a.testProtobuf(t, modes) })
	t.Run("AvroClasses", a.testAvroClasses)
	t.Run("AvroEvents", a.testAvroEvents)
	t.Run("Logins", a.testLogins)
}

// applications are clients with their generated code. Each of them writes, and all of them read.
type applications struct {
	workshop
	java    client
	clients []client
}

func (a applications) writers(format string) []client {
	return slices.DeleteFunc(slices.Clone(a.clients), func(c client) bool { return !c.has(format) })
}

func without(clients []client, names ...string) []client {
	return slices.DeleteFunc(slices.Clone(clients), func(c client) bool { return slices.Contains(names, c.name) })
}

// format is a type of schemas, with its files in testdata.
type format struct{ name, extension, referenceName string }

var (
	avroFormat     = format{"AVRO", ".avsc", "shop.Customer"}
	protobufFormat = format{"PROTOBUF", ".proto", "customer.proto"}
	jsonFormat     = format{"JSON", ".json", "customer.json"}
)

// order returns a request for an order in the version of a release.
func (w workshop) order(t *testing.T, f format, release string) request {
	r := request{Type: f.name, Message: "shop.Order", File: release + f.extension, Generated: w.folder(release),
		Record: object{"code": "o-1", "customer": object{"name": "Zoë"}, "tags": object{"gift": "yes"}}}
	if f != protobufFormat {
		dir := strings.ToLower(f.name) + "/"
		r.Schema, r.References = read(t, dir+r.File), []reference{{f.referenceName, read(t, dir+"customer"+f.extension)}}
	}
	if release != "first" {
		r.Record["quantity"] = 3.0
	}
	if release == "refused" {
		r.Record["code"] = 1.0
	}
	return r
}

// to returns a request for a topic, with the subject that the request's strategy gives it.
func (r request) to(topic string) request {
	switch r.Topic = topic; r.Strategy {
	case "RECORD":
		r.Subject = r.Message
	case "TOPIC_RECORD":
		r.Subject = topic + "-" + r.Message
	default:
		r.Subject = topic + "-value"
	}
	return r
}

// topicOf returns a name that no other subtest has.
func topicOf(t *testing.T) string {
	return strings.Join(strings.Split(t.Name(), "/")[2:], "-")
}

// testVersions writes two versions of a schema with a reference, and then tries an incompatible one.
func (a applications) testVersions(t *testing.T) {
	s := startShop(t)
	for _, f := range []format{avroFormat, protobufFormat, jsonFormat} {
		var commonIDs []int
		for _, writer := range a.writers(f.name) {
			t.Run(f.name+"/"+writer.name, func(t *testing.T) {
				topic := topicOf(t)
				orders := []request{a.order(t, f, "first").to(topic), a.order(t, f, "second").to(topic)}
				ids := s.produce(t, writer, orders...)
				if !slices.Contains(writer.ownIDs, f.name) {
					if commonIDs != nil && !slices.Equal(ids, commonIDs) {
						t.Errorf("the versions have the ids %v, and %v for another client\n%s\n%s", ids, commonIDs,
							s.text(t, ids[0]), s.text(t, commonIDs[0]))
					}
					commonIDs = ids
				}
				s.consume(t, a.clients, topic, orders...)

				got := s.serialize(t, writer, a.order(t, f, "refused").to(topic))
				if got.Code != 409 || !strings.Contains(got.Error, "code: ") {
					t.Errorf("a number for the string code: %+v", got)
				}
			})
		}
	}
	a.askWire(t, s)
}

// protoSample is a file in testdata/protobuf, with a record for some of its messages.
type protoSample struct {
	file    string
	records map[string]object // by the full name of the message
	// besideMaps are the messages inside one that has a map. With mapsFirst, their indexes depend on whether the
	// entries of maps count.
	besideMaps []string
	mapsFirst  bool
	// unreadableBy is a client that cannot read it from any registry.
	unreadableBy string
}

var (
	euros  = object{"currency": "EUR", "cents": 250.0}
	line   = object{"sku": "tea", "count": 2.0}
	note   = object{"pages": object{"1": "fragile"}, "author": object{"login": "kim"}}
	slot   = object{"height": 30.0, "width": 40.0}
	tax    = object{"percent": 19.0, "region": "DE"}
	parcel = object{"town": "Köln", "net_weight": 4.0, "postal_code": "50667", "floor": 0.0, "on_delivery": euros,
		"recipient": object{"name": "Zoë"}, "sizes": []any{"SIZE_LARGE"}}
)

var protoSamples = []protoSample{
	{file: "parcel.proto", records: map[string]object{
		"shop.Parcel":   parcel,
		"shop.Returned": {"reason": "too small", "days": 3.0},
	}},
	// JavaScript's deserializer asks for the imports of an import as texts, and takes them for descriptors.
	{file: "refund.proto", unreadableBy: "javascript", records: map[string]object{
		"shop.Refund": {"amount": euros, "within": object{"days": 14.0}},
	}},
	{file: "cart.proto", records: map[string]object{
		"shop.Cart":             {"labels": object{"gift": "yes"}, "lines": object{"a": line}, "state": "STATE_OPEN"},
		"shop.Cart.Line":        line,
		"shop.Cart.Note":        note,
		"shop.Cart.Note.Author": {"login": "kim"},
	}, besideMaps: []string{"shop.Cart.Line", "shop.Cart.Note", "shop.Cart.Note.Author"}, mapsFirst: true},
	{file: "shelf.proto", records: map[string]object{
		"shop.Shelf":       {"slots": object{"a": slot}, "stock": object{"tea": 7.0}},
		"shop.Shelf.Slot":  slot,
		"shop.Shelf.Label": {"text": "Tea"},
	}, besideMaps: []string{"shop.Shelf.Slot", "shop.Shelf.Label"}},
	{file: "offer.proto", records: map[string]object{
		"shop.Offer": {"price": 2.5, "title": "Tea", "seats": 3.0, "share": 0.25, "grade": "GRADE_GOOD"},
	}},
	{file: "invoice.proto", records: map[string]object{
		"shop.Invoice": {"number": "i-1", "ceiling": 9.5, "town": "Bern", "rates": []any{7.0, 19.0}, "kind": "DEBIT",
			"tax": tax},
		"shop.Invoice.Tax": tax,
	}},
}

// mode is the settings of a serializer.
type mode struct {
	name              string
	normalize, lookUp bool
}

var modes = []mode{{"register", false, false}, {"normalize", true, false}, {"look-up", false, true},
	{"look-up-normalized", true, true}}

// keepsEntries reports whether the registry's schema has the entries of maps at their places in the descriptor.
func (m mode) keepsEntries(c client) bool {
	return (c.entries == countedAndSent || c.entries == countedUnlessNormalized) && !m.normalize && !m.lookUp
}

// miscounts reports whether a writer's indexes for the messages beside maps may not fit the registry's schema. No
// registry can then tell the readers which message it has meant.
func (m mode) miscounts(writer client, sample protoSample) bool {
	if writer.entries == countedButNotSent {
		return true
	}
	counts := writer.entries == countedAndSent || writer.entries == countedUnlessNormalized && !m.normalize
	return sample.mapsFirst && counts && !m.keepsEntries(writer)
}

// servesMapsFirst reports whether the registry's text has the maps of a sample before its nested messages. Confluent's
// deserializer for Go then counts their entries, although the writer has not.
func (m mode) servesMapsFirst(writer client, sample protoSample) bool {
	return m.normalize || sample.mapsFirst && !m.keepsEntries(writer)
}

// testProtobuf writes each sample from generated code, and compares its id with that of the file's text.
func (a applications) testProtobuf(t *testing.T, modes []mode) {
	for _, m := range modes {
		t.Run(m.name, func(t *testing.T) {
			// The imports have one subject each, whose latest version would depend on the earlier modes.
			s := startShop(t)
			for _, sample := range protoSamples {
				for _, writer := range a.writers("PROTOBUF") {
					if m.lookUp && slices.Contains(writer.ownIDs, "PROTOBUF") {
						continue // nobody has registered its references
					}
					t.Run(sample.file+"/"+writer.name, func(t *testing.T) { a.exchange(t, s, sample, m, writer) })
				}
			}
			a.askWire(t, s)
		})
	}
}

func (a applications) exchange(t *testing.T, s shop, sample protoSample, m mode, writer client) {
	topic := topicOf(t)
	var requests []request
	readers := without(a.clients, sample.unreadableBy)
	for _, message := range slices.Sorted(maps.Keys(sample.records)) {
		if slices.Contains(sample.besideMaps, message) {
			if m.miscounts(writer, sample) {
				continue
			}
			if m.servesMapsFirst(writer, sample) {
				readers = without(readers, "confluent-go")
			}
		}
		requests = append(requests, request{Type: "PROTOBUF", Message: message, File: sample.file,
			Generated: a.folder("first"), Normalize: m.normalize, LookUp: m.lookUp,
			Record: sample.records[message]}.to(topic))
	}
	registerText := func(subject string) int {
		r := request{Type: "PROTOBUF", File: sample.file, Subject: subject, Normalize: m.normalize}
		id, err := registerInGo(t, s.api(t), r)
		must(t, err)
		return id
	}
	if m.lookUp {
		registerText(topic + "-value")
	}
	ids := s.produce(t, writer, requests...)
	s.consume(t, readers, topic, requests...)

	if !slices.Contains(writer.ownIDs, "PROTOBUF") {
		differs := sample.mapsFirst && m.keepsEntries(writer)
		if ofText := registerText("text-of-" + sample.file); (ids[0] != ofText) != differs {
			t.Errorf("the generated code has the id %d, and the text %d; want them to differ: %v\n%s\n%s",
				ids[0], ofText, differs, s.text(t, ids[0]), s.text(t, ofText))
		}
	}
}

func (s shop) text(t *testing.T, id int) string {
	text, err := s.api(t).SchemaTextByID(t.Context(), id)
	must(t, err)
	return text
}

// survivors are values that Wire must find in the texts that declare a message.
var survivors = map[string][]string{
	"Offer":   {`"Angebote für 東京"`, `"Größe in €"`, "odd"},
	"Invoice": {`"Zürich"`},
}

// askWire gives each Protobuf text of the registry to the parser of Confluent's client for Java.
func (a applications) askWire(t *testing.T, s shop) {
	t.Run("Wire", func(t *testing.T) {
		versions, err := s.api(t).AllSchemas(t.Context())
		must(t, err)
		seen := map[int]bool{}
		for _, v := range versions {
			if v.Type != sr.TypeProtobuf || seen[v.ID] {
				continue
			}
			seen[v.ID] = true
			got := a.java.ask(t, request{Action: "parse", Schema: v.Schema.Schema})
			if got.Error != "" {
				t.Errorf("version %d of %s: %s\n%s", v.Version, v.Subject, got.Error, v.Schema.Schema)
			}
			for message, values := range survivors {
				for _, value := range values {
					if strings.Contains(got.Text, "message "+message+" {") && !strings.Contains(got.Text, value) {
						t.Errorf("%s has lost %s. Wire reads it as\n%s", v.Subject, value, got.Text)
					}
				}
			}
		}
		if len(seen) == 0 {
			t.Error("the registry has no Protobuf schema")
		}
	})
}

// testAvroClasses writes a generated class, which carries its whole schema, to a subject that has it with a reference.
func (a applications) testAvroClasses(t *testing.T) {
	s := startShop(t)
	s.klamm(t, "schema", "add", "shop.Customer", "testdata/avro/customer.avsc", "--yes")
	for _, m := range modes {
		t.Run(m.name, func(t *testing.T) {
			r := a.order(t, avroFormat, "first").to(topicOf(t))
			r.Normalize, r.LookUp = m.normalize, m.lookUp
			s.klamm(t, "schema", "add", r.Subject, "testdata/avro/first.avsc", "--yes",
				"--reference", "shop.Customer=shop.Customer")
			id := s.produce(t, a.java, r)[0]
			versions, err := s.api(t).Schemas(t.Context(), r.Subject)
			must(t, err)
			if len(versions) != 1 || versions[0].ID != id {
				t.Errorf("the class has the id %d, and its subject the versions %+v", id, versions)
			}
			s.consume(t, a.clients, r.Topic, r)
		})
	}
}

// testAvroEvents has several types in a topic, by a union of references to the schemas that an IDL file gives.
func (a applications) testAvroEvents(t *testing.T) {
	s := startShop(t)
	records := map[string]object{
		"events.Placed":    {"basket": "b-1", "total": euros},
		"events.Paid":      {"card": "visa", "amount": euros},
		"events.Cancelled": {"reason": "too late"},
	}
	for name := range records {
		s.klamm(t, "schema", "add", name, filepath.Join(a.folder("first"), "avro", name+".avsc"), "--yes")
	}
	exchange := func(t *testing.T, clients []client, names ...string) {
		union := request{Type: "AVRO", File: "events.avdl", Generated: a.folder("first"), UseLatest: true,
			Schema: jsonText(names)}
		add := []string{"schema", "add", "--type", "avro", "--yes"}
		for _, name := range names {
			add = append(add, "--reference", name+"="+name)
			union.References = append(union.References, reference{name, s.klamm(t, "schema", "show", name)})
		}
		for _, writer := range clients {
			t.Run(writer.name, func(t *testing.T) {
				r := union.to(topicOf(t))
				if out, err := s.try(t, r.Schema, slices.Concat(add, []string{r.Subject, "-"})...); err != nil {
					t.Fatalf("the union: %v\n%s", err, out)
				}
				var events []request
				for _, name := range names {
					r.Message, r.Record = name, records[name]
					events = append(events, r)
				}
				s.produce(t, writer, events...)
				s.consume(t, clients, r.Topic, events...)
			})
		}
	}
	clients := without(a.writers("AVRO"), "flink") // which takes only one type of records
	t.Run("apart", func(t *testing.T) { exchange(t, clients, "events.Placed", "events.Cancelled") })
	t.Run("both-define-Money", func(t *testing.T) {
		// The Avro libraries of these clients refuse the second definition.
		exchange(t, without(clients, "python", "javascript", "franz-go"), "events.Placed", "events.Paid")
	})
}
