// Package klammapi has the paths and bodies of klamm's own request, wire.OwnRequest. It carries information that
// Kafka's protocol cannot, such as the reason why the deletion of a topic waits. It uses the connection and the login
// that a client already has.
package klammapi

// ToolVersion is the version that klamm's tools send in ApiVersions. Brokers send the same name, but no version.
const ToolVersion = "1"

// The limits for the bodies that clients send.
const (
	// BodyMax limits the body of a wire.OwnRequest.
	BodyMax = 1 << 20
	// RegistryBodyMax limits the body of a RegistryRequest, as over HTTP. The request around it may be larger.
	RegistryBodyMax = 4 << 20
	// SchemaMax limits the text of a schema in that body.
	SchemaMax = 1 << 20
)
