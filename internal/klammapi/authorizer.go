package klammapi

// AuthorizerPath is the request for an Authorizer.
const AuthorizerPath = "/authorizer"

// Authorizer has what DescribeConfigs hides of a broker's authorizer.
type Authorizer struct {
	// DeniesByDefault reports that there is one, and that only super users may use a resource without ACLs.
	DeniesByDefault bool `json:"deniesByDefault"`
}

// ExemptionsPath is the request for the Exemptions of a principal. Its body is the principal.
const ExemptionsPath = "/authorizer/exemptions"

// Exemptions are what an authorizer allows a principal beside the ACLs.
type Exemptions struct {
	SuperUser bool `json:"superUser"` // everything, by super.users
	// WithoutACLs stands for each resource that has no ACL at all, by allow.everyone.if.no.acl.found.
	WithoutACLs bool `json:"withoutAcls"`
}
