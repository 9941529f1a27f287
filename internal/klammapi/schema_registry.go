package klammapi

// SchemaRegistryPath takes a RegistryRequest, and answers with a RegistryResponse. So the tools and the console use the
// registry's REST API on the connection and with the login that they have. Any broker answers. The status of klamm's
// own response is 404 while the registry is off.
const SchemaRegistryPath = "/schema-registry"

// RegistryRequest is a request of the schema registry's REST API.
type RegistryRequest struct {
	Method string `json:"method"`
	URI    string `json:"uri"` // the escaped path and the query, such as /subjects/a%2Fb/versions?deleted=true
	Body   []byte `json:"body,omitempty"`
}

// RegistryResponse is the response to a RegistryRequest.
type RegistryResponse struct {
	Status int    `json:"status"`
	Body   []byte `json:"body"`
	// Undo is the id of the entry that takes a deletion back, if there is one.
	Undo string `json:"undo,omitempty"`
	// Rest is the URI whose response continues Body, if that is only a piece. The tools get no pieces.
	Rest string `json:"-"`
}
