package coord

import (
	"fmt"
	"strings"
)

// escapedRoot begins the name of a pattern type's second root, which has the resources whose names cannot be part of a
// path. Escaping them in Kafka's own roots would be ambiguous, because a%2Fb is a valid name there. Kafka does not read
// these roots.
const escapedRoot = "escaped-"

// IsEscapedACLName reports whether the ACLs of a resource are below a root that only klamm reads.
func IsEscapedACLName(name string) bool { return strings.ContainsAny(name, "/\x00") }

// ACLResourcePath returns the path of the ACLs of a resource. Literal patterns are below ACLPath. Each other pattern
// type has its own root, in lower case, below ACLExtendedPath.
func ACLResourcePath(patternType, resourceType, name string) string {
	root := strings.ToLower(patternType)
	switch {
	case IsEscapedACLName(name):
		root, name = escapedRoot+root, SanitizeName(name)
	case root == "literal":
		return ACLPath + "/" + resourceType + "/" + name
	}
	return ACLExtendedPath + "/" + root + "/" + resourceType + "/" + name
}

// ACLNode is the resource whose ACLs a node has. The types are spelled as in the path.
type ACLNode struct{ PatternType, ResourceType, Name string }

// ParseACLResourcePath is the inverse of ACLResourcePath. It returns nil if the path does not have the place and the
// depth of such a node, and an error if ACLResourcePath would not return it.
func ParseACLResourcePath(path string) (*ACLNode, error) {
	var n ACLNode
	switch parts := strings.Split(path, "/")[1:]; {
	case len(parts) == 3 && "/"+parts[0] == ACLPath:
		n = ACLNode{"literal", parts[1], parts[2]}
	case len(parts) == 4 && "/"+parts[0] == ACLExtendedPath:
		n = ACLNode{parts[1], parts[2], parts[3]}
	default:
		return nil, nil
	}
	if patternType, isEscaped := strings.CutPrefix(n.PatternType, escapedRoot); isEscaped {
		n.PatternType = patternType
		n.Name, _ = DesanitizeEntity(n.Name) // the comparison below fails, too
	}
	if ACLResourcePath(n.PatternType, n.ResourceType, n.Name) != path {
		return nil, fmt.Errorf("%s is not the path of any resource's ACLs", path)
	}
	return &n, nil
}
