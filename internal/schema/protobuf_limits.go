package schema

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/types/descriptorpb"
)

// MaxProtobufName is the most bytes of a name in a Protobuf schema, without its package and the messages around it.
const MaxProtobufName = 200

// The other limits of Protobuf. The compiler has none: it takes hundreds of megabytes for deep nesting.
const (
	maxBrackets    = 32   // nested ones; protoc refuses deeper messages, too
	maxStatement   = 1000 // tokens
	maxFullName    = 1000
	maxStoredScope = 3700
	maxTokens      = 50_000
)

// checkProtobufLimits returns an error if a text exceeds a limit. It subtracts its tokens from left.
func checkProtobufLimits(text string, left *int) error {
	if isDescriptor(text) {
		return checkDescriptorLimits(text, left)
	}
	depth, statement := 0, 0
	for start, token := range ProtobufTokens(text) {
		switch token {
		case "{", "[", "<":
			depth++
		case "}", "]", ">":
			depth = max(depth-1, 0)
		}
		if token == ";" || token == "}" {
			statement = 0
		} else if token[0] != '/' {
			statement++
		}
		switch *left--; {
		case *left < 0:
			return errorAtOffset(text, start, "%v", errTooManyTokens())
		case depth > maxBrackets:
			return errorAtOffset(text, start, "more than %d brackets are open; move inner messages to the top", maxBrackets)
		case statement > maxStatement:
			return errorAtOffset(text, start, "the statement has more than %d tokens; split it", maxStatement)
		case !strings.ContainsAny(token[:1], `/"'`):
			if err := checkProtobufName(token); err != nil {
				return errorAtOffset(text, start, "%v", err)
			}
		}
	}
	return nil
}

// checkProtobufName checks the length of a name, which may have dots.
func checkProtobufName(name string) error {
	if len(name) > maxFullName {
		return fmt.Errorf("the name %s has more than %d bytes", quoted(name), maxFullName)
	}
	for part := range strings.SplitSeq(name, ".") {
		if len(part) > MaxProtobufName {
			return fmt.Errorf("the name %s has more than %d bytes", quoted(part), MaxProtobufName)
		}
	}
	return nil
}

// checkScopes limits the full names of messages, because the compiler repeats them for each field. scope is the length
// of the name around them.
func checkScopes(messages []*descriptorpb.DescriptorProto, scope int, strictness Strictness) error {
	limit := maxFullName
	if strictness == Stored {
		limit = maxStoredScope
	}
	for _, m := range messages {
		length := scope + len(".") + len(m.GetName())
		if length > limit {
			return fmt.Errorf("the full name of the message %s has more than %d bytes", quoted(m.GetName()), limit)
		}
		if err := checkScopes(m.NestedType, length, strictness); err != nil {
			return err
		}
	}
	return nil
}

func errTooManyTokens() error {
	return fmt.Errorf("the schema and its references have more than %d tokens; remove the messages that it does not need",
		maxTokens)
}
