package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/types/descriptorpb"
)

// protobufImports are the compiled references of a schema. It is safe for concurrent use.
type protobufImports struct {
	derived sync.Map // see Descriptors

	references linker.Files
	byPath     map[string]linker.File // also has the built-in files that they import
	tokens     int
	own        string // the name for the schema's own file
}

// protobufFile is the compiled file of a schema.
type protobufFile struct {
	linker.File
	flaws Flaws
	// written is the parsed text, if the options of File are incomplete because their declarations are missing.
	written *descriptorpb.FileDescriptorProto
	// mapsFirst is set if the text has a map before a nested message. The clients for Go and Java count such a text
	// differently, and each can read its own records. So it is printed in that order.
	mapsFirst bool
}

// compileImports compiles the references of a schema. They are stored already, so their flaws do not count.
func compileImports(references []Source) (*protobufImports, error) {
	p := &protobufImports{byPath: map[string]linker.File{}, own: "default"} // as Confluent's registry calls it
	for slices.ContainsFunc(references, func(r Source) bool { return r.Name == p.own }) {
		p.own += "_"
	}
	c := &protobufCompiler{strictness: Stored}
	left := maxTokens
	for i, r := range references {
		r.Text = withoutBOM(r.Text)
		if err := checkProtobufLimits(r.Text, &left); err != nil {
			return nil, inSource(i, references, err)
		}
		c.sources = append(c.sources, r)
	}
	var err error
	if p.references, err = c.compile(); err != nil {
		return nil, err
	}
	p.tokens = maxTokens - left
	for _, file := range p.references {
		p.add(file)
	}
	return p, nil
}

func (p *protobufImports) add(file linker.File) {
	if p.byPath[file.Path()] != nil {
		return
	}
	p.byPath[file.Path()] = file
	for i := range file.Imports().Len() {
		p.add(file.FindImportByPath(file.Imports().Get(i).Path()))
	}
}

// compile compiles the text or the descriptor of a schema.
func (p *protobufImports) compile(text string, strictness Strictness, skipsEntries bool) (protobufFile, error) {
	left := maxTokens - p.tokens
	if err := checkProtobufLimits(text, &left); err != nil {
		return protobufFile{}, err
	}
	c := &protobufCompiler{sources: []Source{{p.own, text}}, own: p.own, compiled: p.byPath, strictness: strictness,
		skipsEntries: skipsEntries}
	files, err := c.compile()
	if (err != nil || c.written != nil) && metaOption().MatchString(text) && !strings.Contains(text, metaFile) {
		c.sources[0].Text += "\nimport \"" + metaFile + "\";"
		files, err = c.compile()
	}
	if err != nil {
		return protobufFile{}, err
	}
	c.File = files[0]
	return c.protobufFile, nil
}

// protobufCompiler compiles either the references of a schema, or its own file.
//
// Confluent's registry does not link files. So it stores texts with an import that is no reference, with options whose
// declarations it lacks, and with a hyphen in the package. These are flaws, and the records can still be decoded.
type protobufCompiler struct {
	sources      []Source
	own          string // "" for the references
	compiled     map[string]linker.File
	strictness   Strictness
	skipsEntries bool

	protobufFile // what is known about the own file
}

// compile returns the files of the sources. If they fail, it tries them without their options.
func (c *protobufCompiler) compile() (linker.Files, error) {
	files, failures := c.link(true)
	if len(failures) == 0 {
		return files, nil
	}
	files, fatal := c.link(false)
	switch {
	case len(fatal) > 0 && len(c.flaws) > 0: // it may be the cause
		return nil, c.flaws[0].error
	case len(fatal) > 0:
		return nil, c.withPosition(fatal[0])
	}
	for _, err := range failures {
		// The next version may use the same option at a further field, so the key leaves out where it is.
		c.flaws = append(c.flaws, flaw{c.withPosition(err), err.Error()[strings.LastIndex(err.Error(), ": ")+1:]})
	}
	return files, nil
}

// link makes one attempt, and returns its errors.
func (c *protobufCompiler) link(keepsOptions bool) (_ linker.Files, failures []error) {
	c.protobufFile = protobufFile{}
	var names []string
	for _, s := range c.sources {
		names = append(names, s.Name)
	}
	collect := func(err reporter.ErrorWithPos) error {
		if failures = append(failures, err); len(failures) > maxFlaws {
			return err
		}
		return nil
	}
	resolve := func(name string) (protocompile.SearchResult, error) { return c.resolve(name, keepsOptions) }
	compiler := protocompile.Compiler{Resolver: protocompile.ResolverFunc(resolve), MaxParallelism: 1,
		Reporter: reporter.NewReporter(collect, nil)}
	files, err := compiler.Compile(context.Background(), names...)
	if err != nil && len(failures) == 0 {
		failures = append(failures, err)
	}
	return files, failures
}

// standardImports finds the files that come with protoc.
var standardImports = protocompile.WithStandardImports(protocompile.CompositeResolver{})

func (c *protobufCompiler) resolve(name string, keepsOptions bool) (found protocompile.SearchResult, err error) {
	text, ok := builtIn(name)
	switch at := slices.IndexFunc(c.sources, func(s Source) bool { return s.Name == name }); {
	case at >= 0:
		text = c.sources[at].Text
	case c.compiled[name] != nil:
		return protocompile.SearchResult{Desc: c.compiled[name]}, nil
	case !ok:
		if found, err = standardImports.FindFileByPath(name); err == nil {
			return found, nil
		}
		text = "" // the file may only be needed for options
		c.noteMissing(name)
	}
	var file *descriptorpb.FileDescriptorProto
	if isDescriptor(text) {
		file, err = readDescriptor(name, text)
		found.Proto = file
	} else {
		found, file, err = c.readText(name, text, keepsOptions)
	}
	if err != nil {
		return found, err
	}
	if name == c.own && c.skipsEntries {
		skipEntries(file.MessageType)
	}
	return found, checkScopes(file.MessageType, len(file.GetPackage()), c.strictness)
}

func (c *protobufCompiler) noteMissing(name string) {
	const missing = "the import %s is not among the references; add one with that name"
	err := fmt.Errorf(missing, quoted(name))
	if at := strings.Index(c.sources[0].Text, `"`+name+`"`); at >= 0 && c.own != "" {
		err = errorAtOffset(c.sources[0].Text, at, missing, quoted(name))
	}
	c.flaws = append(c.flaws, flaw{err, "the import " + name})
}

// withPosition spells out the position in an error of the compiler.
func (c *protobufCompiler) withPosition(err error) error {
	located, ok := errors.AsType[reporter.ErrorWithPos](err)
	if !ok {
		return err
	}
	var place []string
	at := located.GetPosition()
	if at.Filename != c.own {
		place = append(place, "reference "+quoted(at.Filename))
	}
	if at.Line > 0 {
		place = append(place, fmt.Sprintf("line %d, column %d", at.Line, at.Col))
	}
	return errors.New(withHyphens(strings.Join(append(place, located.Unwrap().Error()), ": ")))
}
