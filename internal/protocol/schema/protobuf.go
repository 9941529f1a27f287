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
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// protobufSchema is a schema in Protobuf.
type protobufSchema struct {
	files      linker.Files // the references, and then the schema
	text       func() string
	normalized func() string
}

func (s *protobufSchema) Text() string       { return s.text() }
func (s *protobufSchema) Normalized() string { return s.normalized() }

func (s *protobufSchema) file() linker.File { return s.files[len(s.files)-1] }

// CompiledProtobuf returns the descriptor of a Protobuf schema, and the messages of the schema and its references. The
// messages have the positions by which records name them: those that the compiler adds for maps come last.
func CompiledProtobuf(s Schema) (protoreflect.FileDescriptor, protoregistry.MessageTypeResolver, error) {
	p, ok := s.(*protobufSchema)
	if !ok {
		return nil, nil, fmt.Errorf("the schema is not of type %s", Protobuf)
	}
	return p.file(), p.files.AsResolver(), nil
}

func parseProtobuf(text string, references []Source, strictness Strictness) (Schema, error) {
	if strictness == New && strings.TrimSpace(withoutBOM(text)) == "" {
		return nil, errors.New("the schema is empty")
	}
	files, err := compileProtobuf(text, references, strictness)
	if err != nil {
		return nil, err
	}
	if strictness == New || isDescriptor(text) {
		// Readers only get the printed text, so that must be valid. The compiler also checks less in a descriptor.
		if text, files, err = reprint(files, references); err != nil {
			return nil, err
		}
	}
	s := &protobufSchema{files: files}
	// A decoder needs no text. A stored schema that cannot be printed keeps its spelling.
	printed := func(sorted bool) string {
		if printed, err := printProtobuf(s.file(), sorted); err == nil {
			return printed
		}
		return text
	}
	s.text = sync.OnceValue(func() string { return printed(false) })
	s.normalized = sync.OnceValue(func() string { return printed(true) })
	return s, nil
}

// reprint prints the last of some files, and compiles that text.
func reprint(files linker.Files, references []Source) (string, linker.Files, error) {
	file := files[len(files)-1]
	text, err := printProtobuf(file, false)
	if err != nil {
		return "", nil, err
	}
	if len(text) > MaxBytes {
		return "", nil, fmt.Errorf("the formatted schema has %d bytes, and the limit is %d", len(text), MaxBytes)
	}
	if files, err = compileProtobuf(text, references, New); err != nil {
		return "", nil, fmt.Errorf("after formatting: %w", err)
	}
	if !haveSameOrder(file.Messages(), files[len(files)-1].Messages()) {
		return "", nil, errors.New("formatting would change the positions of its messages; replace its groups with messages")
	}
	return text, files, nil
}

func haveSameOrder(a, b protoreflect.MessageDescriptors) bool {
	if a.Len() != b.Len() {
		return false
	}
	for i := range a.Len() {
		m, n := a.Get(i), b.Get(i)
		if !(m.IsMapEntry() && n.IsMapEntry()) && (m.Name() != n.Name() || !haveSameOrder(m.Messages(), n.Messages())) {
			return false
		}
	}
	return true
}

// compileProtobuf returns the files of the references, and then that of the text. Other registries accept options whose
// declarations they do not have. So if a stored text fails, it is tried without options.
func compileProtobuf(text string, references []Source, strictness Strictness) (linker.Files, error) {
	own := "default" // as Confluent's registry calls it
	for slices.ContainsFunc(references, func(r Source) bool { return r.Name == own }) {
		own += "_"
	}
	sources := append(slices.Clone(references), Source{own, text})
	left := maxTokens
	for i := range sources {
		sources[i].Text = withoutBOM(sources[i].Text)
		if err := checkProtobufLimits(sources[i].Text, &left); err != nil {
			return nil, inSource(i, references, err)
		}
	}
	all := func(string) bool { return true }
	files, err := linkProtobuf(sources, strictness, all)
	if err != nil && metaOption().MatchString(text) && !strings.Contains(text, metaFile) {
		sources[len(references)].Text += "\nimport \"" + metaFile + "\";"
		files, err = linkProtobuf(sources, strictness, all)
	}
	if err != nil && len(references) > 0 {
		isOwn := func(name string) bool { return name == own }
		if lenient, err := linkProtobuf(sources, strictness, isOwn); err == nil {
			return lenient, nil
		}
	}
	if err != nil && strictness == Stored {
		files, err = linkProtobuf(sources, strictness, func(string) bool { return false })
	}
	return files, withPosition(err, own)
}

func linkProtobuf(sources []Source, strictness Strictness, keepsOptions func(name string) bool) (linker.Files, error) {
	texts := map[string]string{}
	var names []string
	for _, s := range sources {
		texts[s.Name], names = s.Text, append(names, s.Name)
	}
	resolver := protocompile.ResolverFunc(func(name string) (found protocompile.SearchResult, err error) {
		text, ok := texts[name]
		if !ok {
			if text, ok = builtIn(name); !ok {
				return found, fmt.Errorf("the import %s is not among the references; add one with that name", quoted(name))
			}
		}
		if isDescriptor(text) {
			found.Proto, err = readDescriptor(name, text)
		} else {
			found, err = readProtobuf(name, text, keepsOptions(name))
		}
		if err != nil {
			return found, err
		}
		file := found.Proto
		if file == nil {
			file = found.ParseResult.FileDescriptorProto()
		}
		return found, checkScopes(file.MessageType, len(file.GetPackage()), strictness)
	})
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(resolver), MaxParallelism: 1}
	return compiler.Compile(context.Background(), names...)
}

// withPosition spells out the position in an error of the compiler. own is the name of the schema's file.
func withPosition(err error, own string) error {
	located, ok := errors.AsType[reporter.ErrorWithPos](err)
	if !ok {
		return err
	}
	var place []string
	at := located.GetPosition()
	if at.Filename != own {
		place = append(place, "reference "+quoted(at.Filename))
	}
	if at.Line > 0 {
		place = append(place, fmt.Sprintf("line %d, column %d", at.Line, at.Col))
	}
	return errors.New(strings.Join(append(place, located.Unwrap().Error()), ": "))
}
