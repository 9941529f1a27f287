//go:build interop

package schemas

import (
	"bytes"
	"encoding/json"
	"flag"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"klamm/internal/schema"
	"klamm/internal/testkit/jsongen"
	"klamm/internal/testkit/testcluster"
)

var (
	jsonFirstSeed = flag.Uint64("json.seed", 1, "the first seed of the generated JSON Schemas")
	jsonSeeds     = flag.Uint64("json.seeds", 2000, "the number of seeds")
)

// exchangeJSONLines gives a Python program a line for each question, and returns the lines that it prints.
func exchangeJSONLines[Answer, Question any](t *testing.T, program string, questions []Question) (answers []Answer) {
	var in, stderr bytes.Buffer
	for _, q := range questions {
		if err := json.NewEncoder(&in).Encode(q); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), testcluster.Installed(t, "INTEROP_PYTHON"), "testdata/"+program)
	cmd.Stdin, cmd.Stderr, cmd.Env = &in, &stderr, append(cmd.Environ(), "HYPOTHESIS_STORAGE_DIRECTORY="+t.TempDir())
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &stderr)
	}
	for line := range bytes.Lines(out) {
		var answer Answer
		if err := json.Unmarshal(line, &answer); err != nil {
			t.Fatal(err)
		}
		answers = append(answers, answer)
	}
	return answers
}

type jsonQuestion struct {
	jsongen.Pair
	Seed         uint64
	GenerateFrom string // a schema for which Hypothesis adds documents

	parsed   [2]schema.Schema
	readable [2]bool // by the other schema, as klamm says
}

func jsonQuestions(t *testing.T) (questions []jsonQuestion) {
	for seed := *jsonFirstSeed; seed < *jsonFirstSeed+*jsonSeeds; seed++ {
		q := jsonQuestion{Pair: jsongen.New(seed, 60), Seed: seed}
		for i, text := range q.Schemas {
			var err error
			q.parsed[i], err = schema.Parse(schema.JSON, text, nil, schema.New)
			if err != nil && !strings.Contains(err.Error(), "leads into a cycle") {
				t.Fatalf("-json.seed=%d: %v", seed, err)
			}
		}
		// In 2019-09, Python overlooks that additionalProperties evaluates properties.
		both := q.Schemas[0] + q.Schemas[1]
		misjudged := strings.Contains(both, "2019-09") && strings.Contains(both, "unevaluatedProperties") &&
			strings.Contains(both, `"additionalProperties":{`)
		if slices.Contains(q.parsed[:], nil) || q.Schemas[0] == q.Schemas[1] || misjudged {
			continue
		}
		for writer, reader := range []int{1, 0} {
			q.readable[writer] = schema.Problems(q.parsed[reader], q.parsed[writer]) == nil
		}
		// Hypothesis is slow, and knows neither the later drafts nor recursion.
		if q.readable[0] != q.readable[1] && strings.Contains(both, "/draft-07/") && !strings.Contains(both, "$ref") {
			q.GenerateFrom = q.Schemas[slices.Index(q.readable[:], true)]
		}
		questions = append(questions, q)
	}
	return questions
}

func TestPythonAgreesOnJSONSchemas(t *testing.T) {
	questions := jsonQuestions(t)
	answers := exchangeJSONLines[struct {
		Documents []string
		Valid     [][2]bool
	}](t, "json_judge.py", questions)
	var validations, read, fromHypothesis, failures int
	for n, q := range questions {
		fromHypothesis += len(answers[n].Documents) - len(q.Documents)
		for d, document := range answers[n].Documents {
			valid := answers[n].Valid[d]
			for i, other := range []int{1, 0} {
				validations++
				err := schema.Validate(q.parsed[i], []byte(document))
				switch {
				case valid[i] != (err == nil):
					failures++
					t.Errorf("-json.seed=%d: %s is valid for Python: %v; klamm: %v\n%s", q.Seed, document, valid[i], err, q.Schemas[i])
				case q.readable[i] && valid[i] && !valid[other]:
					failures++
					t.Errorf("-json.seed=%d: compatible, but the reader refuses %s\nwriter %s\nreader %s", q.Seed, document,
						q.Schemas[i], q.Schemas[other])
				case q.readable[i] && valid[i]:
					read++
				}
			}
			if failures >= 10 {
				t.FailNow()
			}
		}
	}
	t.Logf("%d pairs, %d validations, %d documents from Hypothesis; compatible readers have accepted %d documents",
		len(questions), validations, fromHypothesis, read)
	if read < len(questions) || fromHypothesis < len(questions)/10 {
		t.Error("too few documents have tested a verdict")
	}
}

func TestPydanticModelsEvolve(t *testing.T) {
	versions := exchangeJSONLines[struct{ Schema, Document string }, any](t, "json_pydantic.py", nil)
	var parsed []schema.Schema
	for _, v := range versions {
		s, err := schema.Parse(schema.JSON, v.Schema, nil, schema.New)
		if err != nil {
			t.Fatal(err)
		}
		if err := schema.Validate(s, []byte(v.Document)); err != nil {
			t.Errorf("%s: %v", v.Document, err)
		}
		parsed = append(parsed, s)
	}
	if problems := schema.Problems(parsed[1], parsed[0]); problems != nil {
		t.Errorf("the new version cannot read the old one: %v", problems)
	}
	var paths []string
	for _, p := range schema.Problems(parsed[0], parsed[1]) {
		paths = append(paths, p.Path)
	}
	slices.Sort(paths)
	if got, want := strings.Join(slices.Compact(paths), " "), "count labels{} note payment position state"; got != want {
		t.Errorf("the old version has problems with %s, want %s", got, want)
	}
}
