package registry

// route is a request of the API. Its handler returns a value for JSON, a plain text, or a *Change.
type route struct {
	methods, path string // a part of the path is a literal, {subject}, or {} for another argument
	handle        func(*request) (any, error)
}

var routes = []route{
	{"GET POST", "", func(*request) (any, error) { return struct{}{}, nil }},
	{"GET", "contexts", func(*request) (any, error) { return []string{"."}, nil }},

	{"GET", "subjects", (*request).listSubjects},
	{"POST", "subjects/{subject}", (*request).lookUp},
	{"DELETE", "subjects/{subject}", (*request).deleteSubject},
	{"GET", "subjects/{subject}/versions", (*request).listVersions},
	{"POST", "subjects/{subject}/versions", (*request).add},
	{"GET", "subjects/{subject}/versions/{}", (*request).showVersion},
	{"DELETE", "subjects/{subject}/versions/{}", (*request).deleteVersion},
	{"GET", "subjects/{subject}/versions/{}/schema", (*request).showVersionText},
	{"GET", "subjects/{subject}/versions/{}/referencedby", (*request).listReferrers},

	{"GET", "schemas", (*request).listSchemas},
	{"GET", "schemas/types", listTypes},
	{"GET", "schemas/ids/{}", (*request).showID},
	{"GET", "schemas/ids/{}/schema", (*request).showIDText},
	{"GET", "schemas/ids/{}/subjects", (*request).listSubjectsOfID},
	{"GET", "schemas/ids/{}/versions", (*request).listVersionsOfID},
	{"GET", "schemas/guids/{}", (*request).showGUID},
	{"GET", "schemas/guids/{}/ids", (*request).listIDsOfGUID},

	{"POST", "compatibility/subjects/{subject}/versions", (*request).testSubject},
	{"POST", "compatibility/subjects/{subject}/versions/{}", (*request).testVersion},

	{"GET", "associations/resources/{}/{}", (*request).listAssociations},
	{"GET", "associations/subjects/{subject}", (*request).listAssociationsOfSubject},

	{"GET", "config", (*request).showConfig},
	{"PUT", "config", (*request).setConfig},
	{"DELETE", "config", (*request).deleteConfig},
	{"GET", "config/{subject}", (*request).showConfig},
	{"PUT", "config/{subject}", (*request).setConfig},
	{"DELETE", "config/{subject}", (*request).deleteConfig},
	{"GET", "mode", (*request).showMode},
	{"PUT", "mode", (*request).setMode},
	{"DELETE", "mode", (*request).deleteMode},
	{"GET", "mode/{subject}", (*request).showMode},
	{"PUT", "mode/{subject}", (*request).setMode},
	{"DELETE", "mode/{subject}", (*request).deleteMode},

	{"POST", "import", (*request).importPart},
}

// missingFeatures names the features of other registries by the first part of their paths. /associations is not in
// this list, because serializers only go on after a 404.
var missingFeatures = map[string]string{"contexts": "contexts", "exporters": "exporters", "dek-registry": "encryption keys"}
