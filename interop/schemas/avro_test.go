//go:build interop

package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"

	"klamm/internal/schema"
	"klamm/internal/testkit/testcluster"
)

var (
	firstSeed = flag.Uint64("avro.seed", 1, "the first seed of the generated Avro schemas")
	seeds     = flag.Uint64("avro.seeds", 20_000, "the number of seeds")
)

func TestMain(m *testing.M) { testcluster.Main(m) }

type question struct {
	Reader string `json:"reader"`
	Writer string `json:"writer,omitempty"`
}

type verdict struct {
	Text, Error string
	Compatible  bool
}

// isUndecided reports whether Java has thrown an exception in place of a verdict. It does so if the type of a default
// contains the record around it, and if the name and the aliases of a field match twice.
func (v verdict) isUndecided() bool {
	return strings.Contains(v.Error, "Schema fields not set yet") || strings.Contains(v.Error, "matches multiple fields")
}

// hasMistakenANamesake reports whether Java may have taken a type without a namespace for the record around its use.
func (v verdict) hasMistakenANamesake(text string) bool {
	return strings.Contains(v.Error, "Duplicate in union") && strings.Contains(text, `"namespace":""`)
}

// askAvro returns a verdict of Apache Avro for each question.
func askAvro(t *testing.T, questions []question) []verdict {
	var in, stderr bytes.Buffer
	for _, q := range questions {
		in.WriteString(jsonText(q) + "\n")
	}
	jars := testcluster.Installed(t, "AVRO_JARS")
	cmd := exec.CommandContext(t.Context(), "java", "-XX:TieredStopAtLevel=1", "-cp", jars+"/*", "testdata/AvroJudge.java")
	cmd.Stdin, cmd.Stderr = &in, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &stderr)
	}
	verdicts, answers := make([]verdict, len(questions)), json.NewDecoder(bytes.NewReader(out))
	for i := range verdicts {
		if err := answers.Decode(&verdicts[i]); err != nil {
			t.Fatal(err)
		}
	}
	return verdicts
}

// differences fails a test, and ends it before the output becomes unreadable.
type differences struct {
	*testing.T
	count int
}

func (d *differences) add(format string, args ...any) {
	d.Helper()
	d.Errorf(format, args...)
	if d.count++; d.count == 10 {
		d.FailNow()
	}
}

func TestApacheAvroAgreesOnCompatibility(t *testing.T) {
	var questions []question
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		a := jsonText(new(generator).schema(seed))
		b := a
		for noise := rand.New(rand.NewPCG(seed, 0)); b == a; {
			b = jsonText((&generator{noise: noise}).schema(seed))
		}
		questions = append(questions, question{a, b}, question{b, a})
	}
	d, verdicts := differences{T: t}, map[bool]int{}
	for i, java := range askAvro(t, questions) {
		if java.isUndecided() {
			continue
		}
		q, seed := questions[i], *firstSeed+uint64(i/2)
		reader, err1 := schema.Parse(schema.Avro, q.Reader, nil, schema.New)
		writer, err2 := schema.Parse(schema.Avro, q.Writer, nil, schema.New)
		err := errors.Join(err1, err2)
		if isStricter(err) {
			continue
		}
		if (err == nil) != (java.Error == "") {
			d.add("seed %d: Java says %q, and klamm %v\nreader %s\nwriter %s", seed, java.Error, err, q.Reader, q.Writer)
		}
		if err != nil || java.Error != "" {
			continue
		}
		if _, err := schema.CompiledAvro(reader); err != nil {
			d.add("seed %d: the Go library refuses it: %v\n%s", seed, err, q.Reader)
		}
		if reader.Text() != java.Text {
			d.add("seed %d: the texts differ\nklamm %s\nJava  %s", seed, reader.Text(), java.Text)
		}
		problems := schema.Problems(reader, writer)
		if java.Compatible != (len(problems) == 0) {
			d.add("seed %d: Java says %v, and klamm %v\nreader %s\nwriter %s", seed, java.Compatible, problems,
				q.Reader, q.Writer)
		}
		verdicts[java.Compatible]++
	}
	t.Logf("of %d pairs, %d are compatible and %d are not", len(questions), verdicts[true], verdicts[false])
	if len(questions) > 1000 && min(verdicts[true], verdicts[false]) < len(questions)/5 {
		t.Error("too few pairs have one of the verdicts")
	}
}

// isStricter reports whether klamm has refused what the specification forbids, and Java lets pass.
func isStricter(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "before its definition") || strings.Contains(err.Error(),
		`namespace "a."`))
}

func TestApacheAvroAgreesOnValidSchemas(t *testing.T) {
	var questions, printed []question
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		damaged := damage(rand.New(rand.NewPCG(seed, 0)), new(generator).schema(seed))
		questions = append(questions, question{Reader: jsonText(damaged)})
	}
	d, verdicts := differences{T: t}, map[bool]int{}
	for i, java := range askAvro(t, questions) {
		text, seed := questions[i].Reader, *firstSeed+uint64(i)
		s, err := schema.Parse(schema.Avro, text, nil, schema.New)
		if err == nil {
			printed = append(printed, question{Reader: s.Text()})
		}
		if isStricter(err) && java.Error == "" {
			_, err = schema.Parse(schema.Avro, text, nil, schema.Stored)
		}
		switch {
		case java.isUndecided(), java.hasMistakenANamesake(text):
		case err == nil && strings.Contains(java.Error, `"type" MUST be a primitive`): // {"type":"A"}, which becomes "A"
		case (err == nil) != (java.Error == ""):
			d.add("seed %d: Java says %q, and klamm %v\n%s", seed, java.Error, err, text)
		default:
			verdicts[err == nil]++
		}
	}
	t.Logf("of %d schemas, both accept %d and refuse %d", len(questions), verdicts[true], verdicts[false])
	for i, java := range askAvro(t, printed) {
		if java.Error != "" && !java.isUndecided() && !java.hasMistakenANamesake(printed[i].Reader) {
			d.add("Java refuses a text that klamm would serve: %s\n%s", java.Error, printed[i].Reader)
		}
	}
}
