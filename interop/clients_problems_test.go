//go:build interop

package interop

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testcluster"
	"klamm/internal/testkit/testport"
)

// A mistake is a way to make an application fail. Its name is that of the application's client id, topic and group.
type mistake struct {
	name  string
	kind  klammapi.ProblemKind
	cause klammapi.Cause
	// impossible says why a library cannot make the mistake, or why no broker can see it.
	impossible map[string]string

	// listener is the protocol of a listener of its own. A client that fails at TLS sends no client id, so only the
	// listener tells it from the others.
	listener string
	consumes bool // from feedTopic; otherwise it produces
	// ownUser has the options for a user with the mistake's name. Without it, the user is shop, which may do everything.
	ownUser  string
	setup    string // a line for the shell, in place of the creation of its topic
	settings clientSettings
	change   func(*instanceOrder)
	twice    bool // two instances run

	// Either the next step has commands, of which the operator runs the first that contains one of these texts...
	commands []string
	answers  string
	// restarted is a library that may only notice the commands after minutes, so the developer restarts it.
	restarted string
	// ...or it has the text advice, and the developer follows that with cure.
	advice string
	cure   func(*instanceOrder)
}

func setTo(s clientSettings) func(*instanceOrder) { return func(o *instanceOrder) { *o = o.with(s) } }

func withoutNewProtocol() map[string]string {
	return map[string]string{franzGo: "it has no limit for the time between two polls",
		kafkaPython: "it only has the classic protocol", kafkaJS: "it only has the classic protocol"}
}

func clientMistakes(ca, otherCA *testcluster.CA) []mistake {
	protocol := func(p string) clientSettings { return clientSettings{"security.protocol": p} }
	slow := func(o *instanceOrder) { o.PauseMs = 6000 }
	const (
		beats   = "it sends heartbeats in the background"
		refuses = "it refuses heartbeats that are rarer than its session timeout"
	)
	return []mistake{
		{name: "no-tls", kind: klammapi.WrongProtocol, cause: klammapi.LacksTLS, listener: "SASL_SSL",
			settings: protocol("PLAINTEXT"), advice: "security.protocol=SASL_SSL", cure: setTo(protocol("SASL_SSL"))},
		{name: "needless-tls", kind: klammapi.WrongProtocol, cause: klammapi.UsesTLS, listener: "SASL_PLAINTEXT",
			advice: "security.protocol=SASL_PLAINTEXT", cure: setTo(protocol("SASL_PLAINTEXT"))},
		{name: "no-sasl", kind: klammapi.WrongProtocol, cause: klammapi.LacksSASL, listener: "SASL_SSL",
			settings: protocol("SSL"), advice: "security.protocol=SASL_SSL", cure: setTo(protocol("SASL_SSL"))},
		{name: "needless-sasl", kind: klammapi.WrongProtocol, cause: klammapi.UsesSASL, listener: "SSL",
			advice: "security.protocol=SSL", cure: setTo(protocol("SSL"))},
		{name: "other-ca", kind: klammapi.WrongProtocol, cause: klammapi.CertificateDistrust, listener: "SASL_SSL",
			impossible: map[string]string{kafkaJS: "Node closes the connection without an alert, as a probe of the port does"},
			settings:   clientSettings{"ssl.ca.location": otherCA.CertFile},
			advice:     "the CA of the brokers", cure: setTo(clientSettings{"ssl.ca.location": ca.CertFile})},

		{name: "wrong-password", kind: klammapi.LoginFailed, cause: klammapi.WrongPassword, ownUser: allowAll,
			settings: clientSettings{"sasl.password": "another-password"},
			commands: []string{"klamm user password"}, answers: "another-password\nanother-password\ny\n"},
		{name: "unknown-user", kind: klammapi.LoginFailed, cause: klammapi.UnknownUser,
			settings: clientSettings{"sasl.username": "nobody"},
			advice:   "Correct the user name", cure: setTo(clientSettings{"sasl.username": "shop"})},
		{name: "wrong-mechanism", kind: klammapi.LoginFailed, cause: klammapi.WrongMechanism,
			settings: clientSettings{"sasl.mechanism": "SCRAM-SHA-256"},
			advice:   "sasl.mechanism in the client to one of these: SCRAM-SHA-512.",
			cure:     setTo(clientSettings{"sasl.mechanism": "SCRAM-SHA-512"})},

		{name: "denied-producer", kind: klammapi.Denied, cause: klammapi.DeniedByACLs, ownUser: noACLs,
			commands: []string{" write topic "}},
		{name: "denied-consumer", kind: klammapi.Denied, cause: klammapi.DeniedByACLs, ownUser: noACLs, consumes: true,
			commands:  []string{" read topic ", " read group "},
			restarted: kafkaPython},
		{name: "denied-transaction", kind: klammapi.Denied, cause: klammapi.DeniedByACLs, ownUser: noACLs,
			settings: clientSettings{"transactional.id": "denied-transaction"},
			commands: []string{" write topic ", " write transactional-id ",
				" idempotent-write "}},
		{name: "forbidden", kind: klammapi.Denied, cause: klammapi.DeniedByACLs, ownUser: allowAll,
			setup:    "klamm topic create forbidden; klamm acl deny forbidden write topic forbidden --yes",
			commands: []string{"--only deny"}, answers: "y\n"},

		{name: "no-topic", kind: klammapi.TopicMissing, cause: klammapi.NoSuchTopic, setup: "true",
			commands: []string{"klamm topic create"}},
		{name: "gone", kind: klammapi.TopicMissing, cause: klammapi.NoSuchTopic, consumes: true,
			change:   func(o *instanceOrder) { o.Topic = "gone" },
			setup:    "klamm topic create gone; klamm produce gone hello; klamm topic delete gone --yes",
			commands: []string{"klamm undo"}, answers: "y\n"},
		{name: "misspelt", kind: klammapi.TopicMissing, cause: klammapi.NoSuchTopic, consumes: true,
			change: func(o *instanceOrder) { o.Topic = "feeds" },
			advice: "If it means feed,", cure: func(o *instanceOrder) { o.Topic = feedTopic }},

		{name: "large", kind: klammapi.Rejected, cause: klammapi.TooLarge,
			setup: "klamm topic create large max.message.bytes=10000", change: func(o *instanceOrder) { o.Bytes = 20_000 },
			commands: []string{"klamm config set"}, answers: "y\n"},
		{name: "no-key", kind: klammapi.Rejected, cause: klammapi.LacksKey,
			setup:  "klamm topic create no-key cleanup.policy=compact",
			advice: "Give each record a key", cure: func(o *instanceOrder) { o.Key = "k" }},
		{name: "future", kind: klammapi.Rejected, cause: klammapi.BadTimestamp,
			setup:  "klamm topic create future message.timestamp.after.max.ms=3600000",
			change: func(o *instanceOrder) { o.AheadMs = (24 * time.Hour).Milliseconds() },
			advice: "Correct the client's clock", cure: func(o *instanceOrder) { o.AheadMs = 0 }},

		{name: "same-transaction", kind: klammapi.Fenced, cause: klammapi.FencedByOther, twice: true,
			settings: clientSettings{"transactional.id": "same-transaction"},
			advice:   "its own transactional.id", cure: setTo(clientSettings{"transactional.id": "another"})},
		{name: "same-instance", kind: klammapi.Fenced, cause: klammapi.FencedByOther, twice: true, consumes: true,
			impossible: map[string]string{kafkaJS: "it has no static members",
				kafkaPython: "after a fenced heartbeat it idles without an error, so it is only fenced once, as in a deployment"},
			settings: clientSettings{"group.instance.id": "one"},
			advice:   "its own group.instance.id", cure: setTo(clientSettings{"group.instance.id": "another"})},

		{name: "slow", kind: klammapi.LeavesGroup, cause: klammapi.LeavesAndReturns, consumes: true, change: slow,
			impossible: map[string]string{franzGo: "it has no limit for the time between two polls",
				kafkaJS: "it has no limit for the time between two polls, but pauses its heartbeats: see busy"},
			settings: clientSettings{"max.poll.interval.ms": "4000", "session.timeout.ms": "4000", "heartbeat.interval.ms": "500"},
			advice:   "Raise max.poll.interval.ms", cure: setTo(clientSettings{"max.poll.interval.ms": "60000"})},
		{name: "slow-new-protocol", kind: klammapi.LeavesGroup, cause: klammapi.LeavesAndReturns, consumes: true, change: slow,
			impossible: withoutNewProtocol(),
			settings:   clientSettings{"max.poll.interval.ms": "3000", "group.protocol": "consumer"},
			advice:     "Raise max.poll.interval.ms", cure: setTo(clientSettings{"max.poll.interval.ms": "60000"})},
		{name: "busy", kind: klammapi.LeavesGroup, cause: klammapi.Removed, consumes: true, change: slow,
			impossible: map[string]string{javaClient: beats, librdkafka: beats, franzGo: beats, kafkaPython: beats},
			settings:   clientSettings{"session.timeout.ms": "3000", "heartbeat.interval.ms": "500"},
			advice:     "Raise session.timeout.ms", cure: setTo(clientSettings{"session.timeout.ms": "30000"})},
		{name: "silent", kind: klammapi.LeavesGroup, cause: klammapi.Removed, consumes: true,
			impossible: map[string]string{javaClient: refuses, franzGo: refuses, kafkaPython: refuses, kafkaJS: refuses},
			settings:   clientSettings{"session.timeout.ms": "3000", "heartbeat.interval.ms": "5000"},
			advice:     "Raise session.timeout.ms", cure: setTo(clientSettings{"session.timeout.ms": "30000"})},

		{name: "eager", kind: klammapi.Throttled, cause: klammapi.AboveItsQuota, ownUser: allowAll,
			setup:    "klamm topic create eager; klamm quota set user=eager produce=11000",
			change:   func(o *instanceOrder) { o.Bytes = 20_000 },
			commands: []string{"klamm quota set"}, answers: "y\n"},
	}
}

func (m mistake) listenerName() string {
	if m.listener == "" {
		return "SECURED"
	}
	return strings.ToUpper(strings.ReplaceAll(m.name, "-", "_"))
}

// concerns reports whether a problem is one of the mistake's application.
func (m mistake) concerns(s sighting) bool {
	return s.client.ID == m.name || s.client.ID == "" && m.listener != "" && s.Subject == m.listenerName()
}

// explains reports whether a problem is the one that the mistake should have.
func (m mistake) explains(s sighting) bool {
	return m.concerns(s) && s.Kind == m.kind && s.Cause == m.cause
}

// Each library makes each mistake. The brokers name that problem and no other, and its next step cures it.
func TestTheNextStepCuresEachProblemOfEachClient(t *testing.T) {
	libraries, ca := startClientLibraries(t), testcluster.NewCA(t)
	mistakes := clientMistakes(ca, testcluster.NewCA(t))
	var all sync.WaitGroup
	defer all.Wait()
	for _, l := range libraries {
		sideBySide(t, &all, l.name, func(t *testing.T) { makeMistakes(t, l, ca, mistakes) })
	}
	sideBySide(t, &all, "unreachable", func(t *testing.T) { advertiseAClosedPort(t, libraries, ca) })
}

// startGuarded starts a single broker with guardedSettings.
func startGuarded(t *testing.T, ca *testcluster.CA, listeners ...string) (*broker, clientsOperator, map[string]string) {
	b := newBroker(t, "broker.id=1", "auto.create.topics.enable=false", "offsets.topic.replication.factor=1",
		"transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1")
	settings, addresses := guardedSettings(t, ca, b.Addr, listeners...)
	b.Set(settings...)
	b.Start()
	operator := clientsOperator{b.Addr}
	operator.feed(t, 2)
	return b, operator, addresses
}

// The options of `klamm user create` for a user that may use each topic, group and transaction, or none.
const (
	allowAll = "--producer '*' --consumer '*' --group '*' --transactional-id '*'"
	noACLs   = "--yes"
)

// makeMistakes makes all mistakes of a library at the same time, at a broker of its own.
func makeMistakes(t *testing.T, l clientLibrary, ca *testcluster.CA, mistakes []mistake) {
	listeners := []string{"SECURED:SASL_SSL"}
	for _, m := range mistakes {
		if m.listener != "" {
			listeners = append(listeners, m.listenerName()+":"+m.listener)
		}
	}
	_, operator, addresses := startGuarded(t, ca, listeners...)
	operator.createUser(t, "shop", allowAll)
	watch := operator.watchProblems(t)
	var all sync.WaitGroup
	var preparing sync.Mutex // a hundred commands at once would time out
	for _, m := range mistakes {
		sideBySide(t, &all, m.name, func(t *testing.T) {
			if why := m.impossible[l.name]; why != "" {
				t.Skip(why)
			}
			c := &mistakeCase{mistake: m, t: t, library: l, operator: operator, watch: watch}
			c.run(c.prepare(&preparing, orderFor("shop", addresses[m.listenerName()], ca)))
		})
	}
	all.Wait()
	watch.wantOnly(t, "during the mistakes", func(s sighting) bool {
		return slices.ContainsFunc(mistakes, func(m mistake) bool { return m.explains(s) })
	})
}

// mistakeCase is a mistake of one library.
type mistakeCase struct {
	mistake
	t        *testing.T
	library  clientLibrary
	operator clientsOperator
	watch    *problemWatch
}

// prepare sets the broker up, and returns an order with the mistake.
func (c *mistakeCase) prepare(turn *sync.Mutex, o instanceOrder) instanceOrder {
	turn.Lock()
	defer turn.Unlock()
	o.Topic, o.Settings["client.id"] = c.name, c.name
	if c.ownUser != "" {
		c.operator.createUser(c.t, c.name, c.ownUser)
		o.Settings["sasl.username"] = c.name
	}
	if c.setup != "" {
		c.operator.run(c.t, c.setup)
	} else if !c.consumes {
		c.operator.run(c.t, "klamm topic create "+c.name)
	}
	if c.consumes {
		o.Topic, o.Settings["group.id"] = feedTopic, c.name
	}
	if c.change != nil {
		c.change(&o)
	}
	return o.with(c.settings)
}

func (c *mistakeCase) run(o instanceOrder) {
	if c.twice {
		defer c.library.start(c.t, o).stop()
	}
	app := c.library.start(c.t, o)
	var found []sighting
	testcluster.Await(c.t, "the list has the problem", func() (bool, string) {
		found = c.problems()
		return len(found) > 0, app.errors.tail(3)
	})
	c.t.Log(found)
	if c.cure == nil {
		c.runCommands(app, o)
		return
	}
	c.describe(found[0])
	if next := fmt.Sprint(found[0].Next); !strings.Contains(next, c.advice) {
		c.t.Errorf("the next step %s lacks %q", next, c.advice)
	}
	app.stop()
	c.cure(&o)
	c.wantCured(c.library.start(c.t, o))
}

func (c *mistakeCase) problems() []sighting {
	return slices.DeleteFunc(c.watch.current(c.t), func(s sighting) bool { return !c.concerns(s) })
}

// printedCommand matches a command at the end of a line of `klamm client describe` or `klamm doctor`.
var printedCommand = regexp.MustCompile(`(?m)(?:^ +|: +)(klamm .*)$`)

// describe checks that a terminal shows a problem, and returns the commands there.
func (c *mistakeCase) describe(s sighting) (commands []string) {
	screen := c.operator.paste(c.t, "klamm client describe "+s.client.ShortName(), "")
	start := strings.Join(strings.Fields(s.What)[:3], " ") // later words have counts and times
	if !strings.Contains(screen, start) {
		c.t.Errorf("the terminal lacks %q:\n%s", s.What, screen)
	}
	for _, match := range printedCommand.FindAllStringSubmatch(screen, -1) {
		commands = append(commands, match[1])
	}
	return commands
}

// runCommands follows the next steps until the application works and has no problem. One ACL can lead to the next.
func (c *mistakeCase) runCommands(app *instance, o instanceOrder) {
	var ran []string
	worked := app.worked.Load()
	testcluster.Await(c.t, "it works, and has no problem", func() (bool, string) {
		works, found := app.worked.Load() > worked, c.problems()
		if len(found) == 0 {
			return works, fmt.Sprintf("no problem after %q; %s", ran, app.errors.tail(3))
		}
		printed := c.describe(found[0])
		at := slices.IndexFunc(printed, func(line string) bool {
			return slices.ContainsFunc(c.commands, func(text string) bool { return strings.Contains(line, text) })
		})
		if at < 0 || slices.Contains(ran, printed[at]) {
			c.t.Fatalf("after %q, the commands %q do not help: %v", ran, printed, found)
		}
		line := printed[at]
		c.operator.paste(c.t, line, c.answers)
		if c.kind == klammapi.LoginFailed { // only a login shows that the password is right
			app.awaitWork(1)
		}
		if c.library.name == c.restarted {
			app.stop()
			app, worked = c.library.start(c.t, o), 0
		}
		ran = append(ran, line)
		return false, fmt.Sprint(found)
	})
	c.t.Logf("cured by %q", ran)
}

// wantCured checks that the corrected application works, and that its problem does not occur again. The list may keep
// that for five minutes, unless a login has ended it.
func (c *mistakeCase) wantCured(app *instance) {
	count := func() (n int64) {
		for _, s := range c.problems() {
			n += s.Count
		}
		return n
	}
	app.awaitWork(2)
	before := count()
	app.awaitWork(2)
	if after := count(); after > before {
		c.t.Errorf("it still fails: %v", c.problems())
	}
	if c.kind == klammapi.WrongProtocol || c.kind == klammapi.LoginFailed {
		testcluster.Await(c.t, "the problem ends", func() (bool, string) {
			found := c.problems()
			return len(found) == 0, fmt.Sprint(found)
		})
	}
}

// asksTooRarely has the clients that look like idle ones while they cannot reach the advertised address. They send the
// broker from bootstrap.servers one request for metadata, and all later ones to that address.
//
// The producer of librdkafka 2.16 does that by chance. If its connection to the leader fails while it bootstraps again,
// it misses that all brokers are down, and only tries that address for five minutes.
var asksTooRarely = map[string]bool{"kafka-python-producer": true, "kafka-python-consumer": true,
	"KafkaJS-consumer": true, "librdkafka-producer": true}

// advertiseAClosedPort has a broker of its own, because the cure is a restart.
func advertiseAClosedPort(t *testing.T, libraries []clientLibrary, ca *testcluster.CA) {
	b, operator, addresses := startGuarded(t, ca, "SECURED:SASL_SSL")
	advertise := func(address string) {
		b.Stop()
		b.Set("advertised.listeners=PLAINTEXT://" + b.Addr + ",SECURED://" + address)
		b.Start()
	}
	operator.createUser(t, "shop", allowAll)
	operator.run(t, "klamm topic create shop")
	closed := testport.Address(t)
	advertise(closed)
	watch := operator.watchProblems(t)
	var apps []*deployed
	var finding sync.WaitGroup
	for _, l := range libraries {
		producer := orderFor("shop", addresses["SECURED"], ca).with(clientSettings{"client.id": l.name + "-producer"})
		if l.name == "librdkafka" { // its default, without which it never returns to bootstrap.servers
			producer = producer.with(clientSettings{"metadata.recovery.strategy": "rebootstrap"})
		}
		consumer := producer.with(clientSettings{"client.id": l.name + "-consumer", "group.id": l.name})
		consumer.Topic = feedTopic
		for _, o := range []instanceOrder{producer, consumer} {
			id := o.Settings["client.id"]
			app := l.start(t, o)
			apps = append(apps, &deployed{app, l, o})
			sideBySide(t, &finding, id, func(t *testing.T) {
				if asksTooRarely[id] {
					testcluster.Await(t, "its description points to the address", func() (bool, string) {
						watch.current(t) // for its pace
						out, err := operator.try(t.Context(), "", testcluster.Binary(), "client", "describe", id)
						return strings.Contains(out, "advertised"), fmt.Sprint(out, err)
					})
					return
				}
				testcluster.Await(t, "the list has the problem", func() (bool, string) {
					return slices.ContainsFunc(watch.current(t), func(s sighting) bool { return s.client.ID == id }), app.errors.tail(3)
				})
			})
		}
	}
	finding.Wait()
	advertise(addresses["SECURED"])
	for _, app := range apps {
		if app.library.name == "librdkafka" { // it can keep the former address for minutes
			app.stop()
			app.instance = app.library.start(t, app.order)
		}
		app.awaitWork(1)
	}
	if left := watch.current(t); len(left) > 0 {
		t.Errorf("with the right address, the list has %v", left)
	}
	watch.wantOnly(t, "with a closed port", func(s sighting) bool {
		return s.Kind == klammapi.Unreachable && strings.Contains(s.What, closed) &&
			strings.Contains(s.String(), "give SECURED an address in advertised.listeners")
	})
}
