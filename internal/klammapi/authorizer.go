package klammapi

// AuthorizerPath is the request for an Authorizer.
const AuthorizerPath = "/authorizer"

// Authorizer has what DescribeConfigs hides of a broker's authorizer.
type Authorizer struct {
	// DeniesByDefault reports that there is one, and that only super users may use a resource without ACLs.
	DeniesByDefault bool `json:"deniesByDefault"`
}
