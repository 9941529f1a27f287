package klammapi

import (
	"cmp"
	"encoding/json"
	"fmt"
)

// SchemaImportPath is the path in the registry's REST API to which a SchemaImport is posted. Other registries lack it.
// The response is a SchemaVerdicts. With dryRun=true it may have refusals; otherwise the first one fails the request.
const SchemaImportPath = "/import"

// SchemaImportMax limits the bytes of the items in a SchemaImport, which must fit into the body of a request.
const SchemaImportMax = RegistryBodyMax - 1<<10

// SchemaImport is a part of another registry's content.
type SchemaImport struct {
	// HighestID is the highest id that the other registry has given out. New ids will be above it.
	HighestID int32             `json:"highestId,omitempty"`
	Settings  []ImportedSetting `json:"settings,omitempty"`
	Versions  []ImportedVersion `json:"versions,omitempty"` // each after its references
}

// SubjectVersion names a version of a subject.
type SubjectVersion struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// String returns the version as messages name it.
func (v SubjectVersion) String() string {
	return fmt.Sprintf("version %d of subject %s", v.Version, v.Subject)
}

// Compare orders versions by their subjects and numbers.
func (v SubjectVersion) Compare(w SubjectVersion) int {
	return cmp.Or(cmp.Compare(v.Subject, w.Subject), cmp.Compare(v.Version, w.Version))
}

// ImportedVersion is a version, with the fields that registries have in their responses.
type ImportedVersion struct {
	SubjectVersion
	ID         int32               `json:"id"`
	GUID       string              `json:"guid,omitempty"`
	Type       string              `json:"schemaType,omitempty"`
	Schema     string              `json:"schema"`
	References []ImportedReference `json:"references,omitempty"`
	Metadata   json.RawMessage     `json:"metadata,omitempty"`
	RuleSet    json.RawMessage     `json:"ruleSet,omitempty"`
	Deleted    bool                `json:"deleted,omitempty"`
	// Referrers are the versions that refer to a deleted one in the other registry. They do not prevent its deletion.
	Referrers []SubjectVersion `json:"referrers,omitempty"`
}

// ImportedReference is a reference of an ImportedVersion.
type ImportedReference struct {
	Name string `json:"name"`
	SubjectVersion
	ID int32 `json:"id"` // of that version in the other registry
}

// ImportedSetting is a field of the response to GET /config or GET /mode.
type ImportedSetting struct {
	Subject string          `json:"subject,omitempty"` // "" for the whole registry
	Name    string          `json:"name"`
	Value   json.RawMessage `json:"value,omitempty"` // absent if it is not set
}

// The names of the settings that an import removes if the other registry lacks them.
const (
	LevelSetting     = "compatibilityLevel"
	NormalizeSetting = "normalize"
	ModeSetting      = "mode"
)

// SchemaVerdicts has a verdict for each item of a SchemaImport, in their order.
type SchemaVerdicts struct {
	Settings []SchemaVerdict `json:"settings"`
	Versions []SchemaVerdict `json:"versions"`
}

// SchemaVerdict says what the import of a version or a setting does.
type SchemaVerdict struct {
	Effect ImportEffect `json:"effect"`
	// Change describes the effect ImportReplaces as a command, with the former value.
	Change string `json:"change,omitempty"`
	// Refusal has the sentences that say why the effect cannot be had.
	Refusal string `json:"refusal,omitempty"`
}

// ImportEffect is the difference that an imported version or setting makes.
type ImportEffect string

// The effects.
const (
	ImportKnown    ImportEffect = "known"    // none
	ImportAdds     ImportEffect = "adds"     // the registry lacks it
	ImportReplaces ImportEffect = "replaces" // it changes a setting, or whether a version is deleted softly
	ImportCollides ImportEffect = "collides" // the version has another schema, so it is always refused
)
