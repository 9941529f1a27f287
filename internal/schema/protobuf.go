package schema

import (
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// protobufSchema is a schema in Protobuf.
type protobufSchema struct {
	protobufFile
	imports    *protobufImports
	text       func() string
	normalized func() string
	identity   func() Identity
}

func (s *protobufSchema) Text() string       { return s.text() }
func (s *protobufSchema) Normalized() string { return s.normalized() }
func (s *protobufSchema) Identity() Identity { return s.identity() }

func (s *protobufSchema) HasRecord(name string) bool {
	_, ok := s.FindDescriptorByName(protoreflect.FullName(name)).(protoreflect.MessageDescriptor)
	return ok
}

// Descriptors are a Protobuf schema in the form that encodes and decodes records.
type Descriptors struct {
	// File has its messages at the positions by which records name them: those that the compiler adds for maps come last.
	File protoreflect.FileDescriptor
	// Types finds the messages and extensions of the schema and its references.
	Types linker.Resolver
	// OfImports is for what the caller derives from the imported files. The schemas that share those share it, too.
	OfImports *sync.Map
}

// CompiledProtobuf returns the descriptors of a Protobuf schema.
func CompiledProtobuf(s Schema) (Descriptors, error) {
	p, ok := s.(*protobufSchema)
	if !ok {
		return Descriptors{}, fmt.Errorf("the schema is not of type %s", Protobuf)
	}
	return Descriptors{p.File, append(linker.Files{p.File}, p.imports.references...).AsResolver(), &p.imports.derived}, nil
}

func parseProtobuf(in Input, compile func([]Source) (*protobufImports, error), flaws *Flaws) (Schema, error) {
	text := withoutBOM(in.Text)
	if in.Strictness == New && strings.TrimSpace(text) == "" {
		return nil, errors.New("the schema is empty")
	}
	imports, err := compile(in.References)
	if err != nil {
		return nil, err
	}
	file, err := imports.compile(text, in.Strictness, in.SkipsEntries)
	if err != nil {
		return nil, err
	}
	*flaws = file.flaws
	sent := text
	if in.Strictness == New || isDescriptor(text) {
		// Readers only get the printed text, so that must be valid. The compiler also checks less in a descriptor.
		if text, file, err = reprint(file, imports); err != nil {
			return nil, err
		}
	}
	// A decoder needs no text. A stored schema that cannot be printed keeps its spelling.
	printed := func(form protobufForm) string {
		if printed, err := file.print(form); err == nil {
			return printed
		}
		return text
	}
	s := &protobufSchema{protobufFile: file, imports: imports}
	s.text = sync.OnceValue(func() string { return printed(asWritten) })
	s.normalized = sync.OnceValue(func() string { return printed(sorted) })
	s.identity = sync.OnceValue(func() Identity {
		id := Identity{normalized: digestOf(printed(unplaced)), positions: positionsOf(file)}
		switch {
		case isDescriptor(sent):
			id.converted = [2]digest{digestOf(printed(outline)), digestOf(printed(bareOutline))}
		case mayBeConverted(sent, file):
			id.outline = digestOf(printed(outline))
		}
		return id
	})
	return s, nil
}

// reprint prints a file, and compiles that text.
func reprint(file protobufFile, imports *protobufImports) (string, protobufFile, error) {
	text, err := file.print(asWritten)
	if err != nil {
		return "", file, err
	}
	if len(text) > MaxBytes {
		return "", file, fmt.Errorf("the formatted schema has %d bytes, and the limit is %d", len(text), MaxBytes)
	}
	again, err := imports.compile(text, New, false)
	if err == nil {
		err = again.flaws.Beyond(file.flaws)
	}
	if err != nil {
		return "", file, fmt.Errorf("after formatting: %w", err)
	}
	if positionsOf(file) != positionsOf(again) {
		return "", file, errors.New("formatting would change the positions of its messages; replace its groups with messages")
	}
	return text, again, nil
}
