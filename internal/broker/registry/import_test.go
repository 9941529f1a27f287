package registry

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/schema"
	"klamm/internal/security/acl"
)

const (
	importRoute  = "POST " + klammapi.SchemaImportPath
	importDryRun = importRoute + "?dryRun=true"

	importsMoney = `"references":[{"name":"Money","subject":"money","version":1,"id":7}]`
)

// imported returns a version in an import, with more fields such as `"deleted":true`.
func imported(subject string, number, id int, text string, more ...string) string {
	return body(text, append(more, fmt.Sprintf(`"subject":%q,"version":%d,"id":%d`, subject, number, id))...)
}

func withVersions(versions ...string) string {
	return `{"versions":[` + strings.Join(versions, ",") + `]}`
}

func withSetting(subject, name, value string) string {
	return fmt.Sprintf(`{"settings":[{"subject":%q,"name":%q,"value":%s}]}`, subject, name, value)
}

// refusesImport checks that a dry run names a refusal, and that a real one fails with it and writes nothing.
func (r *rig) refusesImport(part, reason string) {
	r.Helper()
	before := len(r.log)
	r.want(importDryRun, part, "200 ", `"refusal":`, reason)
	r.want(importRoute, part, `"error_code":`, reason)
	if len(r.log) != before {
		r.Errorf("%.200s has written %q", part, r.log[before:])
	}
}

func TestAnImportKeepsIDsNumbersTextsAndDeletions(t *testing.T) {
	r := newRig(t)
	const spelled = `{ "type": "string" }`
	part := `{"highestId":40,` + withVersions(imported("money", 1, 7, money),
		imported("orders-value", 2, 9, order(moneyField), importsMoney, `"metadata":{"properties":{"owner":"a"}}`),
		imported("gone", 5, 12, spelled, `"deleted":true`), imported("odd", 1, 13, "no schema", `"schemaType":"XML"`))[1:]
	r.want(importDryRun, part, `"versions":[{"effect":"adds"},{"effect":"adds"},{"effect":"adds"},{"effect":"adds"}]`)
	if len(r.log) != 0 || r.highest != 0 {
		t.Fatalf("the dry run has written %q, up to the id %d", r.log, r.highest)
	}
	r.want(importRoute, part, "200 ")
	r.want(importRoute, part, `[{"effect":"known"},{"effect":"known"},{"effect":"known"},{"effect":"known"}]`)
	if len(r.log) != 4 {
		t.Errorf("the log has %q", r.log)
	}
	r.compact()
	r.want("GET /subjects", "", `["money","odd","orders-value"]`)
	r.want("GET /schemas/ids/12/schema", "", spelled)
	r.want("GET /subjects/orders-value/versions/2", "", `"id":9`, usesMoney, `"metadata":{"properties":{"owner":"a"}}`)
	r.want("POST /subjects/gone/versions", body(`"int"`), `"version":6,"id":41`)
}

func TestAnImportKeepsAGUIDThatIsNoHash(t *testing.T) {
	r := newRig(t)
	const stated = "00010203-0405-0607-0809-0a0b0c0d0e0f"
	part := withVersions(imported("a", 1, 1, `"int"`, `"guid":"`+stated+`"`),
		imported("b", 1, 2, `"long"`, `"guid":"`+hashOf(`"long"`, nil).String()+`"`))
	r.want(importRoute, part, "200 ")
	if a, b := string(r.log[0].Value), string(r.log[1].Value); !strings.Contains(a, `"md5":"AAECAwQFBgcICQoLDA0ODw=="`) ||
		strings.Contains(b, "md5") {
		t.Errorf("the records are %s and %s", a, b)
	}
	r.want(importRoute, part, `[{"effect":"known"},{"effect":"known"}]`)
	r.want("GET /schemas/guids/"+stated, "", `"schema":"\"int\""`)
	r.refusesImport(withVersions(imported("c", 1, 3, `"float"`, `"guid":"`+stated+`"`)), "already belongs to another schema")
}

func TestAnImportRefusesWhatWouldChangeAMeaning(t *testing.T) {
	r := newRig(t)
	r.want("POST /subjects/money/versions", body(money), `"id":1`)
	good := imported("good", 1, 20, `"int"`)
	for reason, version := range map[string]string{
		"its id 1 already belongs to another schema":  imported("a", 1, 1, `"long"`),
		"its id 20 already belongs to another schema": imported("a", 1, 20, `"long"`),
		"version 1 of subject money has":              imported("money", 1, 7, money),
		"which has a different schema":                imported("a", 1, 8, order(moneyField), importsMoney),
		"a rule set":                                  imported("a", 1, 8, `"long"`, `"ruleSet":{"domainRules":[{"name":"x"}]}`),
		"contexts":                                    imported(":.eu:a", 1, 8, `"long"`),
		"must not begin with the default":             imported(":.:a", 1, 8, `"long"`),
		"control characters":                          imported("a\n", 1, 8, `"long"`),
		"must be from 1":                              imported("a", 0, 8, `"long"`),
		"is not a UUID":                               imported("a", 1, 8, `"long"`, `"guid":"x"`),
		"is empty":                                    imported("a", 1, 8, ""),
		fmt.Sprint("is ", schema.MaxBytes):            imported("a", 1, 8, strings.Repeat("x", schema.MaxBytes+1)),
		"101 references, and the limit is 10":         imported("a", 1, 8, `"long"`, `"references":[{}`+strings.Repeat(",{}", 100)+`]`),
	} {
		r.refusesImport(withVersions(good, version), reason)
	}
	// In a dry run, the earlier parts are not stored.
	orphan := withVersions(imported("a", 1, 8, order(moneyField), strings.Replace(importsMoney, "money", "cash", 1)))
	r.want(importDryRun, orphan, `[{"effect":"adds"}]`)
	r.want(importRoute, orphan, "422 ", "does not exist")
}

func TestAnImportFollowsSoftDeletionsUnlessAnOwnSchemaNeedsTheVersion(t *testing.T) {
	r := newRig(t)
	live := withVersions(imported("money", 1, 7, money), imported("a", 1, 8, order(moneyField), importsMoney))
	deleted := withVersions(imported("money", 1, 7, money, `"deleted":true`, `"referrers":[{"subject":"a","version":1}]`))
	r.want(importRoute, live, "200 ")
	r.want(importRoute, deleted, `"effect":"replaces","change":"delete version 1 of subject money softly"`)
	r.want("GET /subjects", "", `["a"]`)
	r.want(importRoute, live, `"change":"bring back version 1 of subject money"`)
	r.want(addToOrders, body(order(moneyField), usesMoney), "200 ")
	r.refusesImport(deleted, "a schema that only this registry has refers to it")
}

func TestAnImportSetsAndRemovesEachFieldOfASetting(t *testing.T) {
	r := newRig(t)
	r.want(importRoute, withSetting("", levelField, `"BACKWARD"`), `"known"`)
	r.want(importRoute, withSetting("", "validateFields", "false"), `"known"`)
	r.want(importRoute, withSetting("", "compatibilityPolicy", `"STRICT"`), `"known"`)
	r.want(importRoute, withSetting("", validateField, "true"), `"known"`)
	r.want(importRoute, withSetting("", validateField, "false"), `"adds"`)
	r.want("GET /config", "", `"validateNewSchemas":false`)
	r.want(importRoute, `{"settings":[{"subject":"a","name":"compatibilityLevel","value":"FULL"},`+
		`{"subject":"a","name":"normalize","value":true},{"subject":"a","name":"mode","value":"READONLY"}]}`,
		`[{"effect":"adds"},{"effect":"adds"},{"effect":"adds"}]`)
	r.want("GET /config/a", "", `"compatibilityLevel":"FULL"`, `"normalize":true`)
	r.want(importRoute, withVersions(imported("a", 1, 1, `"int"`)), `"adds"`) // although the subject is read-only
	r.want(importRoute, withSetting("a", levelField, `"NONE"`), "change the compatibility level of subject a from FULL to NONE")
	r.want(importRoute, withSetting("", levelField, `"FULL"`), "of the whole registry from BACKWARD to FULL")
	r.want(importRoute, withSetting("a", modeField, "null"), "from READONLY to the default")
	r.compact()
	r.want("GET /mode/a", "", "40409")
	r.want("GET /config/a", "", `"compatibilityLevel":"NONE"`, `"normalize":true`)

	r.refusesImport(withSetting("a", "alias", `"b"`), "alias=b")
	r.refusesImport(withSetting("a", "compatibilityPolicy", `"LENIENT"`), "compatibilityPolicy=LENIENT")
	r.refusesImport(withSetting("a", levelField, `"SOME"`), "compatibilityLevel=SOME")
	r.refusesImport(withSetting("", modeField, `"READONLY"`), "mode=READONLY")
	r.want("PUT /mode", `{"mode":"READONLY"}`, "200 ")
	r.refusesImport(withVersions(imported("b", 1, 2, `"long"`)), "Set it to READWRITE first")
	r.want(importRoute, `{"highestId":9}`, "Set it to READWRITE first")
}

func TestAnImportNeedsTheRightsOfItsChanges(t *testing.T) {
	r := newRig(t)
	r.want(importRoute, withVersions(imported("a-value", 1, 1, `"int"`)), "200 ")
	for op, part := range map[acl.Operation]string{
		acl.Write:        withVersions(imported("a-value", 2, 2, `"long"`)),
		acl.Delete:       withVersions(imported("a-value", 1, 1, `"int"`, `"deleted":true`)),
		acl.AlterConfigs: withSetting("a-value", levelField, `"NONE"`),
	} {
		r.allows = only("READ a", "AlterConfigs "+acl.ClusterName)
		r.denied = nil
		r.refusesImport(part, fmt.Sprintf("%v on %v a", op, acl.Topic))
		if len(r.denied) != 1 {
			t.Errorf("without %v, the audit log has %q", op, r.denied)
		}
		r.allows = only(fmt.Sprint(op, " a"), "AlterConfigs "+acl.ClusterName)
		r.want(importRoute, part, "200 ")
	}
	r.allows = only("WRITE a")
	r.want(importDryRun, "{}", "403 ")
}
