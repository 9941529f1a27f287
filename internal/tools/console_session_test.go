package tools_test

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"klamm/internal/base/loglevel"
	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/tools/auditlog"
	"klamm/internal/tools/console"
	"klamm/internal/tools/ops"
	"klamm/internal/tools/records"
)

// signedIn is a console in which anna is signed in. She may read topic orders, and change the brokers' settings.
type signedIn struct {
	*testbroker.Browser
	admin   *ops.Client
	console *console.Server
	brokers []string
	audited chan klammapi.Change
}

func (s *signedIn) check(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}

func signIn(t *testing.T) *signedIn {
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "inter.broker.listener.name": "SASL_PLAINTEXT", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512", "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:admin",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="a" user_admin="a";`,
	}))
	s, addr, asAdmin := &signedIn{Browser: &testbroker.Browser{T: t}, audited: make(chan klammapi.Change, 1)}, []string{strings.TrimPrefix(r.Listeners, "SASL_PLAINTEXT://")}, kgo.SASL(plain.Auth{User: "admin", Pass: "a"}.AsMechanism())
	var err error
	s.brokers = addr
	s.admin, err = ops.Open(t.Context(), addr, asAdmin)
	s.check(err)
	t.Cleanup(s.admin.Close)
	_, err = s.admin.CreateTopic(t.Context(), ops.NewTopic{Name: "orders"}, false)
	s.check(err)
	p, err := records.NewProducer(t.Context(), s.admin, "orders", -1)
	s.check(err)
	p.Produce(t.Context(), kgo.StringRecord(`{"card":"visa4111","total":7}`), func(*kgo.Record, error) {})
	p.Produce(t.Context(), kgo.StringRecord("\x00\x00\x00\x00\x01\x0avisa5\x54"), func(*kgo.Record, error) {})
	registry := srfake.New()
	t.Cleanup(registry.Close)
	registry.SeedSchema("orders-value", 1, 1, sr.Schema{Schema: `{"type":"record","name":"Order","fields":[{"name":"card","type":"string"},{"name":"total","type":"int"}]}`})
	s.check(p.Close(t.Context()))
	s.check(s.admin.AddRules(t.Context(), []klammapi.Rule{{Principal: "User:anna", Operation: "read", Kind: "topic", Name: "orders"},
		{Principal: "User:anna", Operation: "alter-configs", Kind: "cluster", Name: "kafka-cluster"}}))
	s.check(s.admin.SetPassword(t.Context(), "anna", "first", false))
	s.console, err = console.New(console.Options{NeedsLogin: true, Changes: true, Masks: []string{"ord*:card"}, Registry: registry.URL(), Log: slog.New(slog.DiscardHandler), Now: time.Now,
		Audit: func(c klammapi.Change) { s.audited <- c },
		Connect: func(ctx context.Context, l console.Login) (*ops.Client, error) {
			return ops.Open(ctx, addr, kgo.SASL(scram.Auth{User: l.User, Pass: l.Password}.AsSha512Mechanism()))
		}})
	s.check(err)
	go func() { _ = s.console.Run(t.Context()) }()
	web := httptest.NewServer(s.console)
	t.Cleanup(web.Close)
	jar, _ := cookiejar.New(nil)
	s.URL, s.Client = web.URL, &http.Client{Jar: jar}
	if !testcluster.Poll(t, func() bool {
		return strings.Contains(s.Post("/login", url.Values{"user": {"anna"}, "password": {"first"}}), "Sign out")
	}) {
		t.Fatal("anna cannot sign in")
	}
	return s
}

// The connections of a session stayed logged in for twelve hours, and its live tail also after a sign-out.
func TestASessionAndItsLiveTailEndWithThePassword(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	tail, err := s.Client.Get(s.URL + "/topics/orders/tail")
	s.check(err)
	defer tail.Body.Close()
	if s.console.Tidy(t.Context(), time.Now()); !strings.Contains(s.Get("/"), "Sign out") {
		t.Fatal("a valid session has ended")
	}
	s.check(s.admin.SetPassword(t.Context(), "anna", "second", false))
	if !testcluster.Poll(t, func() bool {
		s.console.Tidy(t.Context(), time.Now())
		return strings.Contains(s.Get("/"), `name="password"`)
	}) {
		t.Fatal("anna is still signed in")
	}
	_, _ = io.Copy(io.Discard, tail.Body) // returns at the end of the stream, which has no gzip trailer
}

func TestAReaderSeesNoMaskedFieldsAndNoWorkingButtons(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	if page := s.Get("/topics/orders"); strings.Contains(page, "visa") || !strings.Contains(page, "(hidden)") || !strings.Contains(page, `disabled title="Needs the permission delete on topic orders."`) {
		t.Error(testbroker.MainPart(page))
	}
	if page := s.Get("/topics/orders?filter=visa4"); !strings.Contains(page, "none matches") {
		t.Errorf("a filter reveals the field: %s", testbroker.MainPart(page))
	}
	s.check(s.admin.AddRules(t.Context(), []klammapi.Rule{{Principal: "User:anna", Operation: "alter", Kind: "topic", Name: "orders"}}))
	if !testcluster.Poll(t, func() bool { return strings.Contains(s.Get("/topics/orders"), "visa4111") }) {
		t.Error("a user who may alter the topic does not see the field")
	}
}

func TestALogLevelOfTheConsoleEndsWithoutItsUser(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	level := func() string {
		all, err := s.admin.Loggers(t.Context(), 1)
		s.check(err)
		return all[0].Name + " " + all[0].Level
	}
	before := level()
	logger := strings.Fields(before)[0]
	s.Shows(s.Change("/brokers/1/level", "logger", logger, "level", "WARN"), "The broker reverts the level after 10 min")
	changes, err := auditlog.NewReader(s.admin).Select(t.Context(), klammapi.ChangeQuery{Last: 1})
	if err != nil || changes[0].By != "User:anna" || changes[0].Client != "console for 127.0.0.1" ||
		!strings.Contains(changes[0].What, "WARN for 10m") || level() != logger+" WARN" {
		t.Errorf("the level is %s, and the audit has %+v, %v", level(), changes, err)
	}
	s.check(s.admin.SetLogLevel(t.Context(), 1, logger, loglevel.Temporary("ERROR", time.Nanosecond), false))
	if level() != before {
		t.Errorf("%s, want %s", level(), before)
	}
}

func TestTheConsoleFiltersAndMasksTheFieldsOfAvroRecords(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	if page := s.Get("/topics/orders?filter=total%3D%3D42"); !strings.Contains(page, "Avro schema 1") || strings.Contains(page, "visa") {
		t.Error(testbroker.MainPart(page))
	}
	if page := s.Get("/topics/orders?as=text"); strings.Contains(page, "visa") {
		t.Errorf("the stored bytes reveal the field: %s", testbroker.MainPart(page))
	}
}

func TestTheConsoleNamesTheUsersOfARuleBeforeItsRemoval(t *testing.T) {
	t.Parallel()
	s := signIn(t)
	const removal = "/access/rules/remove?who=User:anna&may=read&kind=topic&name="
	if page := s.Get(removal + "orders"); !strings.Contains(page, "needs the permission describe on the cluster") {
		t.Errorf("without DESCRIBE on the cluster: %s", testbroker.MainPart(page))
	}
	s.check(s.admin.AddRules(t.Context(), []klammapi.Rule{{Principal: "User:anna", Operation: "describe", Kind: "cluster", Name: "kafka-cluster"},
		{Principal: "User:anna", Operation: "read", Kind: "topic", Name: "other"}}))
	s.Get("/topics/orders")
	for topic, want := range map[string]string{"orders": "It was last used by anna just now.", "other": "Nobody has used it since"} {
		if page := s.Get(removal + topic); !strings.Contains(page, want) {
			t.Errorf("%s: %s", topic, testbroker.MainPart(page))
		}
	}
}

func TestUnknownSizesDoNotCountAsNoLoss(t *testing.T) {
	s := signIn(t) // anna may not describe the cluster, so she gets no sizes
	s.check(s.admin.AddRules(t.Context(), []klammapi.Rule{{Principal: "User:anna", Operation: "alter-configs", Kind: "topic", Name: "orders"}}))
	page := s.Post("/settings", url.Values{"of": {"topic/orders"}, "key": {"retention.bytes"}, "value": {"1"}})
	if !strings.Contains(page, "The brokers may delete records because of this change.") {
		t.Errorf("no warning in %s", testbroker.MainPart(page))
	}
}
