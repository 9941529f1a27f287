package schema

import (
	"fmt"
	"strings"

	"klamm/internal/base/lazy"
)

// MaxProtobufName is the most bytes of a name in a Protobuf schema.
const MaxProtobufName = 200

// The other limits of Protobuf. The compiler has none: it takes hundreds of megabytes for deep nesting.
const (
	maxBrackets  = 32   // nested ones; protoc refuses deeper messages, too
	maxStatement = 1000 // tokens
	maxTokens    = 50_000
)

// protobufToken matches a comment, a string, a name or a sign.
var protobufToken = lazy.Regexp(`(?s)//[^\n]*|/\*.*?(?:\*/|$)|"(?:\\.|[^"\\\n])*"?|'(?:\\.|[^'\\\n])*'?|[\w.]+|\S`)

// checkProtobufLimits returns an error if a text exceeds a limit. It subtracts its tokens from left.
func checkProtobufLimits(text string, left *int) error {
	if isDescriptor(text) {
		return checkDescriptorLimits(text, left)
	}
	depth, statement := 0, 0
	for end := 0; ; {
		at := protobufToken().FindStringIndex(text[end:])
		if at == nil {
			return nil
		}
		start := end + at[0]
		end += at[1]
		token := text[start:end]
		switch token {
		case "{", "[", "<":
			depth++
		case "}", "]", ">":
			depth = max(depth-1, 0)
		}
		if statement++; token == ";" || token == "}" {
			statement = 0
		}
		switch *left--; {
		case *left < 0:
			return errorAtOffset(text, start, "%v", errTooManyTokens())
		case depth > maxBrackets:
			return errorAtOffset(text, start, "more than %d brackets are open; move inner messages to the top", maxBrackets)
		case statement > maxStatement:
			return errorAtOffset(text, start, "the statement has more than %d tokens; split it", maxStatement)
		case len(token) > MaxProtobufName && !strings.ContainsAny(token[:1], `/"'`):
			return errorAtOffset(text, start, "the name has more than %d bytes", MaxProtobufName)
		}
	}
}

func errTooManyTokens() error {
	return fmt.Errorf("the schema and its references have more than %d tokens; remove the messages that it does not need", maxTokens)
}
