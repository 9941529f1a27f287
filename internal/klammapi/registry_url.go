package klammapi

// RegistryURLPath answers with the RegistryURL of the broker that is asked. Releases before 0.7.0 lack it.
const RegistryURLPath = "/schema-registry-url"

// RegistryURL is where the clients of a Kafka listener reach the schema registry of its broker.
type RegistryURL struct {
	URL string `json:"url"` // "" without schema.registry.listen
}
