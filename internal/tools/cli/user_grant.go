package cli

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

const grantLong = `--producer and --consumer add the ACLs of kafka-acls.sh's options of these names. A name that ends in * is a prefix.
--streams and --connect cover internal topics, so add --consumer and --producer for the inputs and outputs.
The ACLs of a topic also apply to its subjects in the schema registry.`

func defineGrant(f *pflag.FlagSet) {
	f.StringSlice("owner", nil, "allow everything with the topics, groups and transactional ids of this prefix")
	f.StringSlice("streams", nil, "allow what Kafka Streams with this application.id needs")
	f.StringSlice("connect", nil, "allow what the workers of Kafka Connect with this group.id need")
	f.StringSlice("producer", nil, "allow writing to these topics, and creating them")
	f.StringSlice("consumer", nil, "allow reading these topics")
	f.StringArray("group", nil, "allow this consumer group; repeatable (default: NAME with only --consumer, "+
		"connect-* for the sinks of --connect)")
	f.StringArray("transactional-id", nil, "allow this transactional id; repeatable")
}

// grantOf reads the options of defineGrant.
func grantOf(in *input) (g klammapi.Grant, err error) {
	read := func(option, example string, isValid func(string) bool) []string {
		values := in.flags.Lookup(option).Value.(pflag.SliceValue).GetSlice()
		if at := slices.IndexFunc(values, func(v string) bool { return !isValid(v) }); at >= 0 {
			err = usageNext("For example: --"+option+" "+shell.Word(example), "%q is not a name for --%s", values[at], option)
		}
		return values
	}
	isPattern := func(text string) bool {
		name, _ := klammapi.ParsePattern(text)
		return text == "*" || klammapi.IsPlainName(name)
	}
	isAny := func(text string) bool { return text != "" }
	g = klammapi.Grant{Owner: read("owner", "pay.*", isPattern), Streams: read("streams", "totals", klammapi.IsPlainName),
		Connect: read("connect", "connect-cluster", klammapi.IsPlainName), Producer: read("producer", "shop.*", isPattern),
		Consumer: read("consumer", "orders", isPattern), Groups: read("group", "billing", isAny),
		TransactionalIDs: read("transactional-id", "billing-*", isAny)}
	if topic := g.OwnedInternalTopic(); err == nil && topic != "" {
		err = usageNext("Choose a longer prefix. For an administrator, see: klamm acl role --help",
			"--owner would include %s, which has the data of all teams", topic)
	}
	return g, err
}

// planGrant returns the ACLs of the options, and what the prefixes of an owner, of Streams and of Connect also reach.
func (in *input) planGrant(principal string) (acls []klammapi.Rule, overlaps []string, _ error) {
	g, err := grantOf(in)
	if err != nil {
		return nil, nil, err
	}
	acls = g.WithOwnGroup(ops.UserName(principal)).ACLs(principal)
	if len(acls) > 0 && strings.HasSuffix(principal, "*") {
		return nil, nil, usageNext("Choose a name without it.", "in ACLs, the * of %q would be a wildcard", in.args[0])
	}
	if len(g.Owner)+len(g.Streams)+len(g.Connect) == 0 {
		return acls, nil, nil
	}
	present, err := in.client.Rules(in, "")
	if err != nil {
		return nil, nil, err
	}
	topics, err := in.client.TopicNames(in)
	if err != nil {
		return nil, nil, in.client.Conn.Failed("list topics", err)
	}
	return acls, klammapi.Overlaps(acls, present, topics), nil
}

func nothingNamed(in *input, verb string) error {
	return usageNext("For example: "+shell.Command("klamm user", verb, in.args[0], shell.Option("--producer", "orders")),
		"an option is needed to say what to %s", verb)
}

// grantee returns the principal of the argument. A user comes first, because its name may have a colon, too.
func grantee(in *input) (principal string, lacksPassword bool) {
	u, err := in.client.User(in, in.args[0])
	if err != nil {
		return ops.Principal(in.args[0]), ops.NotFound.Is(err)
	}
	return "User:" + u.Name, false
}

func grantToUser(in *input) (*result, error) {
	principal, lacksPassword := grantee(in)
	acls, overlaps, err := in.planGrant(principal)
	if err != nil {
		return nil, err
	} else if len(acls) == 0 {
		return nil, nothingNamed(in, "grant")
	}
	r, err := in.addRules(acls)
	if r != nil {
		r.head = append(r.head, overlaps...)
		if lacksPassword { // the name may be misspelt
			r.head = append(r.head, principal+" has no SCRAM password. The ACLs apply if it authenticates in another way.")
		}
	}
	return r, err
}

func revokeFromUser(in *input) (*result, error) {
	principal, _ := grantee(in)
	g, err := grantOf(in)
	acls := g.ACLs(principal)
	if err != nil {
		return nil, err
	} else if len(acls) == 0 {
		return nil, nothingNamed(in, "revoke")
	}
	return in.removeRules(acls)
}
