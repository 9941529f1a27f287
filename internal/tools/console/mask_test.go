package console

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/tools/schemas"
)

func TestMaskedFieldsAreHidden(t *testing.T) {
	for value, want := range map[string]string{
		`{"card":{"number":"4111","ends":12},"id":12345678901234567890}`: `{"card":{"ends":"(hidden)","number":"(hidden)"},"id":12345678901234567890}`,
		`[{"people":[{"\u006dail":"a@b"}]}]`:                             `[{"people":[{"mail":"(hidden)"}]}]`,
		`{"id":1} {"card":{"number":"4111"}}`:                            `{"id":1}`,
		`{"card":{"number":"4111"`:                                       `(hidden)`,
		`"{\"card\":{\"number\":4111}}"`:                                 `(hidden)`,
	} {
		rec := &kgo.Record{Value: []byte(value)}
		if (hiddenFields{"card.*", "people.mail"}).apply(rec, ""); string(rec.Value) != want {
			t.Errorf("%s is shown as %s, want %s", value, rec.Value, want)
		}
	}
}

func TestAMaskWithoutAFieldIsRefused(t *testing.T) {
	if _, err := New(Options{Masks: []string{"orders"}}); err == nil {
		t.Error("the console starts, and would hide nothing")
	}
}

func TestMasksHoldForUnknownFieldsAndTheValuesOfUnions(t *testing.T) {
	for format, c := range map[schemas.Format]struct{ value, want string }{
		schemas.Protobuf: {`{"@unknown":[{"number":7,"bytes":"4111"}],"id":1}`, `{"@unknown":"(hidden)","id":1}`},
		schemas.Avro:     {`{"card":{"@type":"map","@value":{"number":"4111"}}}`, `{"card":{"@type":"map","@value":{"number":"(hidden)"}}}`},
	} {
		rec := &kgo.Record{Value: []byte(c.value)}
		if (hiddenFields{"card.number"}).apply(rec, format); string(rec.Value) != c.want {
			t.Errorf("got %s, want %s", rec.Value, c.want)
		}
	}
}

func TestAMaskForAPartOfAProtobufValueHidesTheValue(t *testing.T) {
	rec := &kgo.Record{Value: []byte(`{"at":"01:02:03.000000000","born":"1990-03-01","n":1,"name":"a","pay":12.5}`)}
	hiddenFields{"*.year", "pay.value", "at.*"}.apply(rec, schemas.Protobuf)
	if want := `{"at":"(hidden)","born":"(hidden)","n":1,"name":"a","pay":"(hidden)"}`; string(rec.Value) != want {
		t.Errorf("got %s, want %s", rec.Value, want)
	}
}
