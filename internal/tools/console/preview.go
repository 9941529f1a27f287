package console

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// preview is a page that describes a change, and has the button that makes it.
type preview struct {
	Title, Lead string
	Facts       []fact
	Warnings    []string
	Loss        string // the data that the change deletes for good; "" for none
	Confirm     string // the text that the person has to type; "" for none
	Command     string // makes the same change
	Back        string // the address for people who decide against it
	Button      string
	Action      string     // "" if there is nothing to do
	Fields      url.Values // of the form for Action
}

type fact struct{ Label, Text string }

// finalField is in the form of a preview that has said that a disk has no room for an undo.
const finalField = "final"

// warnOfNoRoom makes the person agree that a change is final, if the disks of some brokers cannot keep its records.
func (p *preview) warnOfNoRoom(full klammapi.Brokers) {
	if len(full) == 0 {
		return
	}
	p.Loss = strings.TrimSpace(p.Loss + " This deletes for good, because " + ops.NoRoomText(full) + ".")
	p.Button, p.Command = p.Button+" for good", p.Command+" --purge"
	p.Fields.Set(finalField, "true")
}

// checkRoom refuses the form of a preview that has promised an undo, if a disk has filled up since.
func checkRoom(form url.Values, withoutRoom func() klammapi.Brokers) error {
	if form.Has(finalField) {
		return nil
	}
	if full := withoutRoom(); len(full) > 0 {
		return fmt.Errorf("nothing was deleted, because %s. To delete them for good, open the preview again", ops.NoRoomText(full))
	}
	return nil
}

// settingsAddress returns the page with the settings of a topic or broker.
func settingsAddress(t ops.Configurable) string {
	switch {
	case t.Topic != "":
		return topicAddress(t.Topic) + "?tab=settings"
	case t.Broker < 0:
		return "/brokers"
	}
	return fmt.Sprint("/brokers/", t.Broker)
}

// settingOf reads the change of one setting from a form. An empty value removes the setting.
func settingOf(form url.Values) (t ops.Configurable, set map[string]string, unset []string, err error) {
	t, err = ops.ParseConfigurable(form.Get("of"))
	key, value := strings.TrimSpace(form.Get("key")), strings.TrimSpace(form.Get("value"))
	if value == "" {
		return t, nil, []string{key}, err
	}
	return t, map[string]string{key: value}, nil, err
}

func settingText(key, value string) string { return cmp.Or(ops.Readable(key, value), "the default") }

func previewSetting(r *request) (any, error) {
	t, set, unset, err := settingOf(r.url.Query())
	if err != nil {
		return nil, err
	}
	changes, loss, err := r.client.PreviewSettings(r, t, set, unset)
	if err != nil {
		return nil, err
	}
	c := changes[0]
	p := preview{Title: fmt.Sprintf("Change %s of %s?", c.Key, strings.Replace(t.String(), "/", " ", 1)), Lead: "No record is deleted because of it now. You can undo it.",
		Facts:   []fact{{"Now", settingText(c.Key, c.Was)}, {"Afterwards", settingText(c.Key, c.Value)}},
		Command: shell.Command("klamm config unset", t.String(), c.Key), Back: settingsAddress(t), Button: "Change", Action: "/settings",
		Fields: url.Values{"of": {t.String()}, "key": {c.Key}, "value": {c.Value}}}
	if c.Value != "" {
		p.Command = shell.Command("klamm config set", t.String(), c.Key+"="+ops.Typed(c.Key, c.Value))
	}
	if loss != "" {
		p.Lead, p.Loss, p.Confirm = "This change deletes records.", loss, c.Key
		outlook := r.client.Outlook(r, t.Topic)
		full := r.client.NoRoomFor(r, outlook)
		if p.warnOfNoRoom(full); outlook.Kept > 0 && len(full) == 0 {
			p.Warnings = append(p.Warnings, outlook.ForRecords())
		}
	}
	return p, nil
}

// changeSetting changes one setting. If that deletes records and the form lacks the confirmation, as an undo does, it
// leads to the preview instead.
func changeSetting(r *request, form url.Values) (string, string, error) {
	t, set, unset, err := settingOf(form)
	if err != nil {
		return "", "", err
	}
	changes, loss, err := r.client.PreviewSettings(r, t, set, unset)
	if err != nil {
		return "", "", err
	}
	c := changes[0]
	if loss != "" && form.Get("confirm") != c.Key {
		return "", "/settings?" + form.Encode(), nil
	}
	var outlook ops.Outlook
	if loss != "" {
		outlook = r.client.Outlook(r, t.Topic)
	}
	if err := checkRoom(form, func() klammapi.Brokers { return r.client.NoRoomFor(r, outlook) }); err != nil {
		return "", "", err
	}
	if _, err := r.client.ChangeSettings(r, t, set, unset, false); err != nil {
		return "", "", err
	}
	told := []string{fmt.Sprintf("%s is %s now, it was %s.", c.Key, settingText(c.Key, c.Value), settingText(c.Key, c.Was))}
	if e := r.client.EntrySince(r, outlook, "settings", ""); e != nil {
		r.undo = note{Preview: entryAddress(e.ID, "apply")}
		told = append(told, e.Warnings()...)
	} else if c.Was != ops.HiddenValue {
		r.undo = note{Undo: "/settings", Fields: map[string]string{"of": t.String(), "key": c.Key}}
		if c.WasOwn {
			r.undo.Fields["value"] = c.Was
		}
	}
	return strings.Join(told, " "), settingsAddress(t), nil
}

// quotaChange is the change of one limit of a client. 0 stands for no limit.
type quotaChange struct {
	client, key string
	was, now    float64
}

func (q quotaChange) text(value float64) string {
	if value == 0 {
		return "no limit"
	}
	return ops.Limits{q.key: value}.String()
}

// setQuota makes the change in a form, or only checks it.
func (r *request) setQuota(form url.Values, dry bool) (quotaChange, error) {
	q := quotaChange{client: strings.TrimSpace(form.Get("client"))}
	if !strings.Contains(q.client, "=") {
		q.client = "user=" + q.client
	}
	who, limits, err := ops.ParseQuota(q.client, []string{form.Get("limit") + "=" + strings.TrimSpace(form.Get("value"))})
	if err != nil {
		return q, err
	}
	before, err := r.client.QuotaOf(r, who)
	if err != nil {
		return q, err
	}
	for key, value := range limits {
		if q.key, q.was = key, before[key]; value != nil {
			q.now = *value
		}
	}
	return q, r.client.SetQuota(r, who, limits, dry)
}

func previewQuota(r *request) (any, error) {
	q, err := r.setQuota(r.url.Query(), true)
	return preview{Title: "Change a quota of " + q.client + "?", Lead: "Each broker applies the quota on its own, by delaying its responses. You can undo it.",
		Facts:   []fact{{"Now", q.text(q.was)}, {"Afterwards", q.text(q.now)}},
		Command: klammapi.QuotaCommand(q.client, q.key, q.now), Back: "/access", Button: "Change", Action: "/access/quotas", Fields: r.url.Query()}, err
}

func changeQuota(r *request, form url.Values) (string, string, error) {
	q, err := r.setQuota(form, false)
	r.undo = note{Undo: "/access/quotas", Fields: map[string]string{"client": q.client, "limit": q.key}}
	if q.was != 0 {
		r.undo.Fields["value"] = strconv.FormatFloat(q.was, 'f', -1, 64)
	}
	return fmt.Sprintf("%s has %s now, it had %s.", q.client, q.text(q.now), q.text(q.was)), "/access", err
}

func previewRule(r *request) (any, error) {
	a := &answer{Rule: ruleOf(r.url.Query())}
	a.match(r)
	return preview{Title: "Create this ACL?", Lead: sentenceOf(a.Rule) + ". " + a.Applies(),
		Command: a.Rule.AddCommand(), Back: "/access", Button: "Create", Action: "/access/rules", Fields: ruleQuery(a.Rule)}, nil
}

func previewTopic(r *request) (any, error) {
	t, err := newTopicOf(r.url.Query())
	if err != nil {
		return nil, err
	}
	made, err := r.client.CreateTopic(r, t, true)
	if err != nil {
		return nil, err
	}
	p := preview{Title: "Create " + t.Name + "?", Back: "/topics/new?" + r.url.RawQuery, Button: "Create", Action: "/topics", Fields: r.url.Query(),
		Facts: []fact{{"Partitions", strconv.Itoa(made.Partitions)}, {"Replication factor", strconv.Itoa(made.Copies)}, {"Retention", keepsText(t.Settings)}}}
	args := []any{t.Name, shell.Option("--partitions", made.Partitions),
		shell.Option("--replication-factor", made.Copies)}
	for _, key := range slices.Sorted(maps.Keys(t.Settings)) {
		args = append(args, key+"="+ops.Typed(key, t.Settings[key]))
	}
	p.Command = shell.Command("klamm topic create", args...)
	if cluster, err := r.client.Conn.Cluster(r); err == nil && made.Copies < min(3, len(cluster.Brokers)) {
		p.Warnings = append(p.Warnings, fmt.Sprintf("With %s, the loss of %s loses records. The cluster has enough brokers for more replicas.", klammapi.Plural(made.Copies, "replica"), klammapi.Plural(made.Copies, "disk")))
	}
	if strings.Contains(t.Name, ".") && strings.Contains(t.Name, "_") {
		p.Warnings = append(p.Warnings, "Names of topics must differ in more than . and _, so it is best to use only one of the two.")
	}
	return p, nil
}

// keepsText describes the records that a new topic with these settings keeps.
func keepsText(settings map[string]string) string {
	retention := settingText("retention.ms", settings["retention.ms"])
	switch settings["cleanup.policy"] {
	case "compact":
		return "the last one of each key"
	case "compact,delete":
		return "the last one of each key; time limit: " + retention
	}
	return retention
}

func previewFinish(r *request) (any, error) {
	without, err := r.brokerID()
	if err != nil {
		return nil, err
	}
	d, err := r.client.Deletion(r, r.path("topic"))
	if err != nil {
		return nil, err
	}
	effect, err := ops.FinishEffect(d, without)
	return preview{Title: fmt.Sprintf("Finish the deletion of %s without broker %d?", d.Topic, without), Lead: effect,
		Command: shell.Command("klamm deletion finish", d.Topic, shell.Option("--without", without)),
		Back:    "/deletions", Button: "Finish", Action: r.url.Path}, err
}

func finishDeletion(r *request, _ url.Values) (string, string, error) {
	without, err := r.brokerID()
	if err == nil {
		err = r.client.FinishDeletion(r, r.path("topic"), without)
	}
	return fmt.Sprintf("The deletion of %s no longer waits for broker %d.", r.path("topic"), without), "/deletions", err
}

func previewElection(r *request) (any, error) {
	parts, err := r.client.ToElect(r, "", false)
	p := preview{Title: "Elect the preferred leaders?", Lead: "No preferred replica can take over a partition now.", Command: "klamm partition elect", Back: "/moves", Button: "Elect"}
	gains := map[int32]int{}
	for _, part := range parts {
		gains[part.Copies[0]]++
		p.Action, p.Lead = "/moves/elect", "Clients of these partitions wait for a moment. No record is lost or copied."
	}
	for _, id := range slices.Sorted(maps.Keys(gains)) {
		p.Facts = append(p.Facts, fact{fmt.Sprint("Broker ", id), "takes over " + klammapi.Plural(gains[id], "partition")})
	}
	return p, err
}

func previewCancel(r *request) (any, error) {
	moves, err := r.client.Reassignments(r)
	topic := r.query("topic")
	moves = slices.DeleteFunc(moves, func(m ops.Reassignment) bool { return topic != "" && m.Topic != topic })
	p := preview{Title: "Cancel the reassignments?", Lead: "The reassignments have ended. To go back, plan new ones.", Back: "/moves", Button: "Cancel the reassignments",
		Command: "klamm reassign cancel", Fields: url.Values{"topic": {topic}}}
	if topic != "" {
		p.Command = shell.Command(p.Command, topic)
	}
	var copied klammapi.Bytes
	for _, m := range moves {
		copied += max(m.Bytes-m.Left, 0)
	}
	if len(moves) > 0 {
		p.Action, p.Lead = "/moves/cancel", "The partitions stay on their former brokers. No record is lost."
		p.Facts = []fact{{"Being reassigned", klammapi.Plural(len(moves), "partition")}, {"Copied data to discard", copied.String()}}
	}
	return p, err
}

func previewHandOver(*request) (any, error) {
	return preview{Title: "Elect another controller?", Lead: "Clients continue to write and read. Topics and leaders cannot change until the new controller has read the cluster metadata.",
		Command: "klamm controller move", Back: "/controller", Button: "Move the controller", Action: "/controller/move"}, nil
}
