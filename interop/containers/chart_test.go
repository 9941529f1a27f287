//go:build interop

package containers

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"
)

// everything turns on all that a cluster without an operator of Prometheus can install.
const everything = `
rackLabel: topology.kubernetes.io/zone
antiAffinity: required
tls: {secret: clients}
sasl: {enabled: true, usersSecret: users}
authorization: {enabled: true, superUsers: ["User:app"]}
external: {type: NodePort}
networkPolicy: {enabled: true}
`

const others = `
replicas: 1
members: 1
clusterSecret: own
antiAffinity: none
tls: {secret: clients, clientAuth: required}
external: {type: LoadBalancer, host: "kafka-{id}.example.net", annotations: {name: "kafka-{id}"}}
storage: {size: 1Ti, className: fast}
config: {log.retention.ms: 604800000, auto.create.topics.enable: false, web.mask: 'a\b'}
imagePullSecrets: [{name: pull}]
podAnnotations: {a: b}
podLabels: {a: b}
nodeSelector: {a: b}
tolerations: [{key: a, operator: Exists}]
priorityClassName: high
serviceAccount: {name: own, annotations: {eks.amazonaws.com/role-arn: role}}
bucket: {url: "s3://backups/prod?region=a", secret: keys, keySecret: key, historyMs: 604800000, restoreAt: "2026-12-17T14:30:00Z"}
enabled: true
podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}
console: {enabled: false}
networkPolicy: {enabled: true, clients: [{podSelector: {}}], web: [{ipBlock: {cidr: 192.0.2.0/24}}]}
env: [{name: A, value: b}]
extraVolumes: [{name: more, emptyDir: {}}]
extraVolumeMounts: [{name: more, mountPath: /more}]
`

// The server checks each object as it would for an installation, including fields that it does not know.
func TestTheAPIServerAcceptsTheChart(t *testing.T) {
	k := startKubernetes(t)
	for name, values := range map[string]string{"defaults": "", "everything": everything, "others": others} {
		k.mustHelm(values, "lint", "--strict")
		k.mustHelm(values, "install", name)
	}
	var settings struct{ Data map[string]string }
	must(t, k.call("GET", inDefault+"configmaps/others-klamm", nil, &settings))
	for _, line := range []string{"log.retention.ms=604800000", "auto.create.topics.enable=false", `web.mask=a\\b`, "etcd.member.replace=false",
		"bucket.url=s3://backups/prod?region=a", "bucket.history.ms=604800000"} {
		if !strings.Contains(settings.Data["server.properties"], line+"\n") {
			t.Errorf("no %s in\n%s", line, settings.Data["server.properties"])
		}
	}

	// Scaling must not restart the brokers, or replace their certificates.
	state := func() (s struct {
		Spec struct{ Template any }
		Data map[string]string
	}) {
		must(t, errors.Join(k.call("GET", "/apis/apps/v1/namespaces/default/statefulsets/everything-klamm", nil, &s), k.call("GET", inDefault+"secrets/everything-klamm-cluster", nil, &s),
			k.call("GET", inDefault+"secrets/everything-klamm-metrics", nil, &s)))
		return s
	}
	before := state()
	k.mustHelm(everything+"replicas: 5", "upgrade", "everything", "--no-hooks")
	if d := cmp.Diff(before, state()); d != "" || len(before.Data) != 4 {
		t.Error(len(before.Data), d)
	}
	plan := k.mustHelm(everything+"replicas: 3", "upgrade", "everything", "--dry-run=server")
	if !regexp.MustCompile(`(?s)hook: pre-upgrade.*"remove","3".*initContainers.*"remove","4"`).MatchString(plan) {
		t.Errorf("brokers 4 and 3 are not removed first:\n%s", plan)
	}
	if out, err := k.helm(everything+"members: 5\nreplicas: 5", "upgrade", "everything"); err == nil || !strings.Contains(out, "members must stay 3") {
		t.Errorf("%v: %s", err, out)
	}
}

func TestTheChartRefusesWrongValuesWithTheReason(t *testing.T) {
	t.Parallel()
	k := &kubernetes{t: t, dir: t.TempDir()}
	for values, reason := range map[string]string{
		`image: ""`:                      "make image",
		"replica: 5":                     "replica",
		"members: 2":                     "members",
		"replicas: 1":                    "members=1",
		"config: {log.dirs: /tmp}":       "remove log.dirs",
		"sasl: {usersSecret: users}":     "sasl.enabled",
		"tls: {clientAuth: required}":    "tls.secret",
		"external: {type: NodePort}":     "withoutLogin",
		"external: {type: LoadBalancer}": "external.host",

		"bucket: {restoreFrom: 's3://b?versions-at=x'}":              "needs bucket.restoreAt",
		"bucket: {url: 's3://b'}\nsasl: {enabled: true}":             "bucket.withoutEncryption=true",
		"serviceAccount: {create: false, annotations: {a: b}}":       "create=true",
		"config: {log.flush.interval.messages: 9223372036854775807}": "into quotes",
		"monitor: {enabled: true}\nnetworkPolicy: {enabled: true}":   "networkPolicy.web",
	} {
		if out, err := k.helm(values, "template"); err == nil || !strings.Contains(out, reason) {
			t.Errorf("%s: %v: %s", values, err, lastLines(out, 5))
		}
	}
}

func TestTheMonitorSelectsTheWebPortOfTheBrokers(t *testing.T) {
	t.Parallel()
	k := &kubernetes{t: t, dir: t.TempDir()}
	var monitor struct {
		Metadata metadata
		Spec     struct {
			Selector            struct{ MatchLabels map[string]string }
			PodMetricsEndpoints []struct{ Port string }
		}
	}
	must(t, yaml.Unmarshal([]byte(k.mustHelm("monitor: {enabled: true, labels: {release: own}}", "template", "--show-only", "templates/monitor.yaml")), &monitor))
	if monitor.Metadata.Labels["release"] != "own" || monitor.Spec.Selector.MatchLabels["app.kubernetes.io/component"] != "broker" || monitor.Spec.PodMetricsEndpoints[0].Port != "web" {
		t.Errorf("%+v", monitor)
	}
}

func TestTheMonitorHasTheTokenAndTheTLSThatTheBrokersNeed(t *testing.T) {
	t.Parallel()
	k := &kubernetes{t: t, dir: t.TempDir()}
	const sasl = "sasl: {enabled: true}\n"
	for values, want := range map[string][3]int{ // the uses of the chart's secret and of another, and HTTPS
		"monitor: {enabled: true}":                                {},
		"monitor: {enabled: true}\ntls: {secret: s}":              {0, 0, 1},
		sasl + "monitor: {enabled: true}\ntls: {secret: s}":       {3, 0, 1},
		sasl + "monitor: {enabled: true, tokenSecret: mine}":      {0, 2, 0},
		sasl + "config: {web.metrics.token: x}":                   {},
		sasl + "env: [{name: KLAMM_WEB_METRICS_TOKEN, value: x}]": {},
	} {
		out := k.mustHelm(values, "template", "k")
		got := [3]int{strings.Count(out, "k-klamm-metrics"), strings.Count(out, `"mine"`), strings.Count(out, "scheme: https")}
		if got != want {
			t.Errorf("%s: got %v, want %v", values, got, want)
		}
	}
}

func TestTheChartSecuresTheConsoleOrTurnsItOff(t *testing.T) {
	t.Parallel()
	k := &kubernetes{t: t, dir: t.TempDir()}
	for values, want := range map[string]string{
		"":                                   "",
		"console: null\nnetworkPolicy: null": "", // the values of 0.3.0
		"console: {enabled: false}":          "web.console=off",
		"tls: {secret: s}":                   "web.tls.cert=/etc/klamm/tls/tls.crt web.tls.key=/etc/klamm/tls/tls.key",

		"tls: {secret: s}\nconfig: {web.tls.cert: '', web.tls.key: '', web.without.tls: true}": "web.tls.cert= web.tls.key=",
	} {
		got := regexp.MustCompile(`web\.(console|tls)\S*`).FindAllString(k.mustHelm(values, "template"), -1)
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", values, got, want)
		}
	}
}

func TestTheChartOffersTheSchemaRegistryOnlyIfItIsEnabled(t *testing.T) {
	t.Parallel()
	k := &kubernetes{t: t, dir: t.TempDir()}
	for values, want := range map[string]string{
		"":                                "",
		"schemaRegistry: null":            "", // the values of 0.5.0
		"schemaRegistry: {enabled: true}": "containerPort: 8081, port: 8081, schema.registry.listen=0.0.0.0:8081",
	} {
		got := regexp.MustCompile(`(\w+: |\S+:)8081`).FindAllString(k.mustHelm(values, "template"), -1)
		if slices.Sort(got); strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %q", values, got, want)
		}
	}
}

func TestTheChartGivesBrokersAndTheirRestoreAccessToTheBucket(t *testing.T) {
	t.Parallel()
	k := &kubernetes{t: t, dir: t.TempDir()}
	for values, counts := range map[string]map[string]int{
		others: {"mountPath: /etc/klamm/bucket-access": 2, "mountPath: /etc/klamm/bucket-key": 2, "AWS_ACCESS_KEY_ID_FILE": 2,
			"bucket.key.file=/etc/klamm/bucket-key/keys": 1, "role-arn": 1, `serviceAccountName: "own"`: 1},
		"bucket: {url: 's3://b'}": {"bucket.without.encryption=true": 1},
		"bucket: {url: 's3://b', withoutEncryption: true}\nsasl: {enabled: true}":            {"bucket.without.encryption=true": 1},
		"serviceAccount: {create: false, name: x}\nrackLabel: a":                             {"kind: ServiceAccount\n": 0, `ServiceAccount, name: "x"`: 1},
		"serviceAccount: null\nbucket: null":                                                 {"kind: ServiceAccount\n": 1}, // the values of 0.3.0
		"bucket: {url: 's3://b/new', restoreFrom: 's3://b/old?versions-at=x', restoreAt: x}": {`restore, "s3://b/old`: 1},
	} {
		out := k.mustHelm(values, "template")
		for text, want := range counts {
			if got := strings.Count(out, text); got != want {
				t.Errorf("%s: %q occurs %d times, want %d", values, text, got, want)
			}
		}
	}
}

func TestTheNetworkPolicyOpensOnlyThePortsOfClients(t *testing.T) {
	t.Parallel()
	k := &kubernetes{t: t, dir: t.TempDir()}
	const own = "{from: [{podSelector: {matchLabels: {app.kubernetes.io/name: klamm, app.kubernetes.io/instance: k}}}]}, "
	for values, rules := range map[string]string{
		"networkPolicy: {enabled: true}":                                  own + "{ports: [{port: 9092}]}",
		"networkPolicy: {enabled: true}\nschemaRegistry: {enabled: true}": own + "{ports: [{port: 9092}, {port: 8081}]}",
		others: own + "{ports: [{port: 9092}], from: [{podSelector: {}}]}, {ports: [{port: 9094}]}, " +
			"{ports: [{port: 8080}], from: [{ipBlock: {cidr: 192.0.2.0/24}}]}",
	} {
		var got struct{ Spec struct{ Ingress any } }
		var want any
		text := k.mustHelm(values, "template", "k", "--show-only", "templates/network-policy.yaml")
		must(t, errors.Join(yaml.Unmarshal([]byte(text), &got), yaml.Unmarshal([]byte("["+rules+"]"), &want)))
		if d := cmp.Diff(want, got.Spec.Ingress); d != "" {
			t.Error(d)
		}
	}
}

func TestTheChartHasTheVersionOfTheProgram(t *testing.T) {
	text, err := os.ReadFile(chart + "/Chart.yaml")
	must(t, err)
	var c struct{ Version, AppVersion string }
	must(t, yaml.Unmarshal(text, &c))
	main, err := os.ReadFile("../../cmd/klamm/main.go")
	if must(t, err); c.Version != c.AppVersion || !strings.Contains(string(main), `const release = "`+c.Version+`"`) {
		t.Errorf("%+v is not the release of the program", c)
	}
}
