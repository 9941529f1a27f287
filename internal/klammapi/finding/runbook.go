package finding

import "slices"

// RunbookPage is the page of the manual that says what to do about each finding.
const RunbookPage = "docs/guide/runbook.md"

// zooKeeperSection is for the findings that no other section lists. All of those are about the tree in ZooKeeper.
const zooKeeperSection = "a-cluster-on-zookeeper"

// runbookSections returns the codes of the findings by the anchor of their section.
func runbookSections() map[string][]string {
	return map[string][]string{
		"a-broker-is-down":          {"broker-down"},
		"a-broker-does-not-respond": {"broker-silent", "broker-not-ready", "broker-cut-off", "no-response"},
		"there-is-no-controller-or-no-quorum": {
			"no-controller", "store-without-majority", "store-unreachable", "store-at-risk", "store-member-down"},
		"etcd-is-full": {"store-full"},
		"when-the-metadata-is-older-than-the-records": {
			"store-was-older", "store-older-than-logs", "kept-logs", "retention-in-doubt"},
		"a-migration-of-the-metadata-is-stuck":   {"store-moves", "store-move-stuck", "store-left"},
		"partitions-are-under-replicated":        {"replicas-behind", "one-copy-left", "throttle-left", "tombstones-held"},
		"partitions-would-not-survive-a-failure": {"topics-at-risk", "rack-at-risk", "rack-missing"},
		"a-reassignment-does-not-end": {
			"reassignment-stuck", "reassignment-waits-for-space", "decommission-incomplete"},
		"a-partition-has-no-leader":        {"no-leader"},
		"a-deletion-waits":                 {"deletion-waits"},
		"a-deleted-topic-was-auto-created": {"auto-created-after-deletion"},
		"lost-records":                     {"records-lost", "records-set-aside"},
		"the-last-records-are-lost":        {"records-after-point"},
		"the-backup-has-the-lost-records":  {"records-only-in-backup"},
		"a-disk-fills-up":                  {"disk-will-fill", "disk-nearly-full", "undo-gives-way", "trash-gives-way"},
		"the-disk-is-full":                 {"disk-full"},
		"a-disk-hangs":                     {"disk-hangs"},
		"a-disk-has-errors":                {"log-dir-failed", "replica-failed"},
		"directories-are-left-over":        {"stray-replicas", "stray-directories", "deleted-directories"},
		"a-background-task-fails":          {"task-failing"},
		"a-schema-does-not-work":           {"schemas-unusable", "schemas-unexamined"},
		"a-client-fails":                   {"client-failing"},
		"a-connector-fails":                {"connector-failed", "connect-without-workers", "connectors-unknown"},
		"a-group-does-not-keep-up": {
			"group-without-members", "group-stuck", "group-falls-behind", "group-not-ready"},
		"a-group-misses-records":   {"group-beyond-end", "group-missed-records", "unread-records-hidden"},
		"a-transaction-stays-open": {"transaction-open-too-long", "group-waits-for-transaction"},
		"groups-or-transactions-are-not-available": {
			"too-few-brokers", "new-groups-not-offered", "internal-topic-retention", "internal-topic-grown"},
		"a-limit-is-near":     {"limit-near", "limit-reached"},
		"topics-break-a-rule": {"rule-broken"},
		"settings-or-clocks-are-wrong": {
			"setting-invalid", "setting-ignored", "setting-overridden", "setting-not-applied", "settings-unknown",
			"defaults-differ", "retention-shortened", "defaults-unreadable", "clocks-differ", "clock-jumped", "clock-not-compared",
			"mixed-releases", "way-back-closed", "store-setting-outdated"},
		"a-certificate-expires":     {"certificate-expires", "certificate-expired"},
		"the-cluster-is-not-secure": {"broker-password-stale", "acls-ignored"},
		"the-backup-is-late-or-damaged": {
			"backup-late", "backup-unchecked", "backup-damaged", "backup-keys-differ", "backup-not-adopted",
			"backup-on-log-disk", "backup-skips-topic"},
	}
}

// sectionOf returns the anchor of the runbook's section for a code.
func sectionOf(code string) string {
	for section, codes := range runbookSections() {
		if slices.Contains(codes, code) {
			return section
		}
	}
	return zooKeeperSection
}

// Runbook returns the section of the runbook for the finding, as a path with an anchor.
func (f Finding) Runbook() string { return RunbookPage + "#" + sectionOf(f.Code) }
