package schema

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// jsonMaxURIBytes limits an $id, which each relative $id and $ref below it copies.
const jsonMaxURIBytes = 1 << 10

// jsonCompiler turns a schema and its references into nodes, and links them.
type jsonCompiler struct {
	flaws       *Flaws
	nodes       map[*jsonValue]*jsonNode
	resources   map[*jsonValue]*jsonResource // by their roots
	patterns    map[string]*jsonPattern
	documents   []*jsonDocument
	byName      map[string]*jsonResource
	byURI       map[string]*jsonResource
	links       []jsonLink
	linked      int // how many of the links have their targets
	patternTime time.Duration
	err         error // the first one
}

// jsonDocument is the schema or one of its references.
type jsonDocument struct {
	name       string // empty for the schema
	strictness Strictness
	root       *jsonResource
	byURI      map[string]*jsonResource
}

// jsonResource is a document or a subschema with an $id. Pointers and anchors are relative to it.
type jsonResource struct {
	document *jsonDocument
	root     *jsonValue
	uri      *url.URL
	draft    jsonDraft
	anchors  map[string]*jsonValue
	dynamic  map[string]*jsonNode // by $dynamicAnchor; $recursiveAnchor has the empty name
}

// jsonLink is a $ref, $dynamicRef or $recursiveRef. Its target is node.allOf[slot].
type jsonLink struct {
	node     *jsonNode
	slot     int
	value    *jsonValue
	resource *jsonResource
	dynamic  bool
	anchor   string
}

func newJSONCompiler() *jsonCompiler {
	return &jsonCompiler{
		nodes: map[*jsonValue]*jsonNode{}, resources: map[*jsonValue]*jsonResource{}, patterns: map[string]*jsonPattern{},
		byName: map[string]*jsonResource{}, byURI: map[string]*jsonResource{},
	}
}

func (d *jsonDocument) wrap(err error) error {
	if d.name == "" {
		return err
	}
	return fmt.Errorf("reference %s: %w", quoted(d.name), err)
}

func (c *jsonCompiler) fail(r *jsonResource, v *jsonValue, format string, args ...any) {
	if c.err == nil {
		c.err = r.document.wrap(v.errorf(format, args...))
	}
}

// flaw notes a mistake that only a new schema is refused for.
func (c *jsonCompiler) flaw(r *jsonResource, v *jsonValue, format string, args ...any) {
	if r.document.strictness == New && c.err == nil && !c.flaws.isFull() {
		c.flaws.add(v.errorf(format, args...))
	}
}

// jsonBase is the URI of a schema without an $id. It is only compared with others.
func jsonBase() *url.URL { return &url.URL{Scheme: "schema", Host: "registry", Path: "/"} }

// resolveJSONURI resolves a reference without a fragment. It returns nil for one that is malformed or too long.
func resolveJSONURI(base *url.URL, reference string) *url.URL {
	if reference == "" {
		return base
	}
	u, err := base.Parse(reference)
	if err != nil || len(u.String()) > jsonMaxURIBytes {
		return nil
	}
	return u
}

// addDocument compiles a text, which may refer to the earlier ones.
func (c *jsonCompiler) addDocument(name, text string, strictness Strictness) (*jsonValue, error) {
	d := &jsonDocument{name: name, strictness: strictness, byURI: map[string]*jsonResource{}}
	v, err := readJSONValue(text, strictness)
	if err != nil {
		return nil, d.wrap(err)
	}
	d.root = &jsonResource{document: d, root: v, uri: resolveJSONURI(jsonBase(), name), draft: jsonDraft7}
	if d.root.uri == nil {
		d.root.uri = jsonBase()
	}
	d.byURI[d.root.uri.String()], c.resources[v] = d.root, d.root
	if c.compile(v, d.root) == nil {
		c.fail(d.root, v, "a schema must be an object or a boolean, and this is %v", v.kind)
	}
	for _, earlier := range c.documents {
		if u := resolveJSONURI(d.root.uri, earlier.name); u != nil {
			c.byURI[u.String()] = earlier.root
		}
	}
	// A target below an unknown keyword is compiled late, and may add links.
	for ; c.linked < len(c.links) && c.err == nil; c.linked++ {
		c.link(c.linked)
	}
	c.documents = append(c.documents, d)
	c.byName[name] = d.root
	for uri, r := range d.byURI {
		c.byURI[uri] = r
	}
	return v, c.err
}

// identify reads the keywords that give a schema its draft and its names.
func (k *jsonKeywords) identify(n *jsonNode) {
	isRoot := k.value == k.root
	if isRoot {
		k.readDraft()
	}
	keyword := "$id"
	if k.draft == jsonDraft4 {
		keyword = "id"
	}
	// Up to draft 7, $ref hides the keywords beside it. But generators expect the $id of a document to count.
	hidden := k.draft < jsonDraft2019 && k.value.member("$ref") != nil && !isRoot
	if v := k.get(keyword, jsonDraft4, jsonString); v != nil && !hidden {
		k.readID(v)
	}
	if v := k.get("$anchor", jsonDraft2019, jsonString); v != nil {
		k.addAnchor(v.text())
	}
	if v := k.get("$dynamicAnchor", jsonDraft2020, jsonString); v != nil {
		k.addAnchor(v.text())
		k.addDynamicAnchor(v.text(), n)
	}
	if k.draft == jsonDraft2019 && k.value == k.root {
		if v := k.get("$recursiveAnchor", jsonDraft2019, jsonBoolean); v != nil && v.literal == "true" {
			k.addDynamicAnchor("", n)
		}
	}
}

// readDraft reads $schema. Like Confluent's registry, it keeps the default draft for a dialect that it does not know,
// such as Snowplow's.
func (k *jsonKeywords) readDraft() {
	v := k.get("$schema", jsonDraft4, jsonString)
	if v == nil {
		return
	}
	_, address, _ := strings.Cut(strings.TrimSuffix(v.text(), "#"), "://")
	switch address {
	case "json-schema.org/draft-04/schema":
		k.draft = jsonDraft4
	case "json-schema.org/draft-06/schema":
		k.draft = jsonDraft6
	case "json-schema.org/draft-07/schema", "json-schema.org/schema":
		k.draft = jsonDraft7
	case "json-schema.org/draft/2019-09/schema":
		k.draft = jsonDraft2019
	case "json-schema.org/draft/2020-12/schema":
		k.draft = jsonDraft2020
	}
}

func (k *jsonKeywords) readID(v *jsonValue) {
	address, anchor, _ := strings.Cut(v.text(), "#")
	uri := resolveJSONURI(k.uri, address)
	switch {
	case uri == nil:
		k.flawAt(v, "it must be a URI of at most %d bytes", jsonMaxURIBytes)
		return
	case k.value == k.root:
		k.uri = uri
		k.document.byURI[uri.String()] = k.jsonResource
	case *uri != *k.uri:
		k.jsonResource = &jsonResource{document: k.document, root: k.value, uri: uri, draft: k.draft}
		k.resources[k.value] = k.jsonResource
		k.readDraft()
		// Generators repeat a subschema together with its $id.
		if k.document.byURI[uri.String()] == nil {
			k.document.byURI[uri.String()] = k.jsonResource
		}
	}
	if anchor != "" {
		k.addAnchor(anchor)
	}
}

func (k *jsonKeywords) addAnchor(name string) {
	if k.anchors == nil {
		k.anchors = map[string]*jsonValue{}
	}
	if k.anchors[name] == nil {
		k.anchors[name] = k.value
	}
}

func (k *jsonKeywords) addDynamicAnchor(name string, n *jsonNode) {
	if k.dynamic == nil {
		k.dynamic = map[string]*jsonNode{}
	}
	k.dynamic[name] = n
}

// references notes the references of a schema. It comes last, because $ref may hide the other keywords.
func (k *jsonKeywords) references(n *jsonNode) {
	add := func(v *jsonValue, dynamic bool) {
		if v != nil {
			k.links = append(k.links, jsonLink{node: n, slot: len(n.allOf), value: v, resource: k.jsonResource, dynamic: dynamic})
			n.allOf = append(n.allOf, jsonAlways)
		}
	}
	v := k.get("$ref", jsonDraft4, jsonString)
	if v != nil && k.draft < jsonDraft2019 {
		*n = jsonNode{kinds: jsonAnyKind}
	}
	add(v, false)
	if k.draft == jsonDraft2019 {
		add(k.get("$recursiveRef", jsonDraft2019, jsonString), true)
	}
	add(k.get("$dynamicRef", jsonDraft2020, jsonString), true)
}

// link finds the target of the link with an index.
func (c *jsonCompiler) link(index int) {
	l := c.links[index]
	address, fragment, _ := strings.Cut(l.value.text(), "#")
	r := c.findResource(l.resource, address)
	if r == nil {
		c.fail(l.resource, l.value, "%q is not among the references, and klamm reads neither files nor URLs; "+
			"register that schema, and add a reference with this name", clipped(address))
		return
	}
	if decoded, err := url.PathUnescape(fragment); err == nil {
		fragment = decoded
	}
	v, scope := c.findValue(r, fragment)
	if v == nil || v.kind&(jsonObject|jsonBoolean) == 0 {
		c.fail(l.resource, l.value, "there is no schema at %q", clipped(l.value.text()))
		return
	}
	target := c.compile(v, scope)
	l.setTarget(target)
	c.links[index].dynamic, c.links[index].anchor = l.dynamic && r.dynamic[fragment] == target, fragment
}

func (l jsonLink) setTarget(n *jsonNode) {
	l.node.allOf[l.slot] = n
	if n != jsonAlways && n != jsonNever {
		n.shared = true
	}
}

// findResource prefers a resource of the same document, because people copy a schema together with its $id.
func (c *jsonCompiler) findResource(from *jsonResource, address string) *jsonResource {
	if address == "" {
		return from
	}
	uri, plain := resolveJSONURI(from.uri, address), resolveJSONURI(jsonBase(), address)
	switch {
	case uri != nil && from.document.byURI[uri.String()] != nil:
		return from.document.byURI[uri.String()]
	case c.byName[address] != nil:
		return c.byName[address]
	case uri != nil && c.byURI[uri.String()] != nil:
		return c.byURI[uri.String()]
	case plain != nil:
		return c.byURI[plain.String()]
	}
	return nil
}

// findValue returns the value at a JSON pointer or an anchor, and the resource that it lies in.
func (c *jsonCompiler) findValue(r *jsonResource, fragment string) (*jsonValue, *jsonResource) {
	if fragment != "" && fragment[0] != '/' {
		return r.anchors[fragment], r
	}
	v := r.root
	for _, token := range strings.Split(fragment, "/")[1:] {
		i, err := strconv.Atoi(token)
		if v.kind == jsonArray && err == nil && i >= 0 && i < len(v.children) {
			v = v.children[i]
		} else {
			v = v.member(strings.ReplaceAll(strings.ReplaceAll(token, "~1", "/"), "~0", "~"))
		}
		if v == nil {
			return nil, nil
		}
		if inner := c.resources[v]; inner != nil {
			r = inner
		}
	}
	return v, r
}

// finish completes the links when all documents are known. root is that of the schema.
func (c *jsonCompiler) finish(root *jsonValue) error {
	owners := map[string]int{}
	for _, r := range c.resources {
		for name := range r.dynamic {
			owners[name]++
		}
	}
	// A dynamic reference means the outermost resource with its anchor on the way to it. Every way begins at the root.
	for _, l := range c.links {
		outermost := c.resources[root].dynamic[l.anchor]
		switch {
		case !l.dynamic:
		case outermost != nil:
			l.setTarget(outermost)
		case owners[l.anchor] > 1:
			c.fail(l.resource, l.value, "klamm does not support a dynamic reference whose target depends on the evaluation "+
				"path; use $ref, or declare the anchor in the top-level schema")
		}
	}
	heights := map[*jsonNode]int{}
	for _, l := range c.links {
		if c.err == nil && l.node.height(heights, 0) > MaxDepth {
			c.fail(l.resource, l.value, "it leads into a cycle, or through more than %d schemas for the same value; "+
				"a recursion must pass through a property or an item", MaxDepth)
		}
	}
	return c.err
}

// height returns the length of the longest chain of schemas from n that apply to the same value, or more than
// MaxDepth.
func (n *jsonNode) height(known map[*jsonNode]int, depth int) int {
	if depth > MaxDepth {
		return MaxDepth + 1
	}
	height, ok := known[n]
	if ok {
		return height
	}
	for s := range n.inPlace() {
		height = max(height, 1+s.height(known, depth+1))
		if height > MaxDepth {
			return height
		}
	}
	known[n] = height
	return height
}
