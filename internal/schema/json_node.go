package schema

import (
	"iter"
	"math"
)

// jsonNode is a schema or subschema without its annotations, in a form that is the same for all drafts. A value must
// satisfy all fields. A nil node or group of rules allows everything.
type jsonNode struct {
	kinds  jsonKind
	shared bool // it is the target of a $ref
	enum   *jsonEnum
	number *jsonNumberRules
	string *jsonStringRules
	array  *jsonArrayRules
	object *jsonObjectRules

	allOf        []*jsonNode // also has the target of $ref
	anyOf, oneOf []*jsonNode
	not          *jsonNode
	conditions   []jsonCondition

	unevaluatedItems, unevaluatedProperties *jsonNode
}

// The schemas true and false.
var (
	jsonAlways = &jsonNode{kinds: jsonAnyKind}
	jsonNever  = &jsonNode{}
)

var jsonAnyString = &jsonNode{kinds: jsonString}

// jsonEnum has the values of enum or const, in their canonical spelling.
type jsonEnum struct {
	values []string
	has    map[string]bool
	kinds  jsonKind
}

type jsonNumberRules struct {
	bounds     []jsonBound
	multipleOf jsonNumber // zero if there is none
}

type jsonStringRules struct {
	length  jsonRange
	pattern *jsonPattern
	format  string
}

type jsonArrayRules struct {
	length jsonRange
	unique bool
	prefix []*jsonNode
	rest   *jsonNode // for the items after the prefix

	contains          *jsonNode
	containsCount     jsonRange
	containsEvaluates bool // for unevaluatedItems
}

// item returns the schema of the item at an index, or nil.
func (r *jsonArrayRules) item(index int) *jsonNode {
	if index < len(r.prefix) {
		return r.prefix[index]
	}
	return r.rest
}

type jsonObjectRules struct {
	size       jsonRange
	required   []string
	names      []string // of properties, in the order of the text
	properties map[string]*jsonNode
	patterns   []jsonPatternProperty
	additional *jsonNode
	keys       *jsonNode // propertyNames
}

type jsonPatternProperty struct {
	pattern *jsonPattern
	schema  *jsonNode
}

// property returns the schemas of the property with a name, and whether they are those of an additional one.
func (r *jsonObjectRules) property(name string, budget *jsonBudget) (schemas []*jsonNode, additional bool) {
	budget.spendOn(name)
	if s := r.properties[name]; s != nil {
		schemas = append(schemas, s)
	}
	for _, p := range r.patterns {
		if p.pattern.matches(name, budget) {
			schemas = append(schemas, p.schema)
		}
	}
	if schemas == nil && r.additional != nil {
		return []*jsonNode{r.additional}, true
	}
	return schemas, schemas == nil
}

// jsonCondition is if, then and else. A dependency is one, too: if the object has a property, then a schema applies.
type jsonCondition struct{ test, then, otherwise *jsonNode }

// jsonRange has the inclusive limits of a count.
type jsonRange struct{ min, max int }

var jsonAnyCount = jsonRange{0, math.MaxInt}

func (r jsonRange) and(s jsonRange) jsonRange { return jsonRange{max(r.min, s.min), min(r.max, s.max)} }

// inPlace yields the subschemas that apply to the same value as n.
func (n *jsonNode) inPlace() iter.Seq[*jsonNode] {
	return func(yield func(*jsonNode) bool) {
		lists := [][]*jsonNode{n.allOf, n.anyOf, n.oneOf, {n.not}}
		for _, c := range n.conditions {
			lists = append(lists, []*jsonNode{c.test, c.then, c.otherwise})
		}
		for _, list := range lists {
			for _, s := range list {
				if s != nil && !yield(s) {
					return
				}
			}
		}
	}
}

// onlyRefers reports whether n means the same as its only allOf.
func (n *jsonNode) onlyRefers() bool {
	return len(n.allOf) == 1 && n.kinds == jsonAnyKind && n.enum == nil &&
		n.number == nil && n.string == nil && n.array == nil && n.object == nil &&
		n.anyOf == nil && n.oneOf == nil && n.not == nil && n.conditions == nil &&
		n.unevaluatedItems == nil && n.unevaluatedProperties == nil
}
