package finding

import (
	"fmt"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

// BucketHealthFindings returns the reasons why a backup, which may be nil, might not restore.
func BucketHealthFindings(b *klammapi.Bucket) (out []Finding) {
	if b == nil {
		return nil
	}
	if b.Damaged > 0 {
		out = append(out, bucketDamage(b))
	}
	if b.CheckError != "" && !b.IsLate() { // that has the same cause
		out = append(out, Finding{Code: "backup-unchecked", Severity: Warning, Subject: "cluster",
			What:  "The controller cannot check the backup: " + b.CheckError + ".",
			Means: "A restore may fail for the same reason, and expired restore points may stay.",
			Ends:  "The controller keeps trying.", Next: verifyCommand(b)})
	}
	if b.KeyError != "" {
		out = append(out, Finding{Code: "backup-keys-differ", Severity: Warning, Subject: "cluster",
			What:  "The brokers do not have the same keys for the backup: " + b.KeyError + ".",
			Means: "A broker without the right keys can neither upload nor restore.",
			Ends:  "Give all brokers the same key file. They reload it without a restart.", Next: "klamm backup status"})
	}
	if b.LogDir != "" {
		out = append(out, Finding{Code: "backup-on-log-disk", Severity: Warning, Subject: "cluster",
			What:  "The backup's directory shares a disk with the log dir " + b.LogDir + ".",
			Means: "If that disk fails, the backup is lost with the logs.",
			Ends:  "Check that the share is mounted, or name another disk in bucket.url.", Next: "klamm backup status"})
	}
	return out
}

func bucketDamage(b *klammapi.Bucket) Finding {
	f := Finding{Code: "backup-damaged", Severity: Warning, Subject: "cluster", Next: verifyCommand(b),
		What:  fmt.Sprintf("%s of the backup cannot be read, such as %s.", klammapi.Plural(b.Damaged, "object"), b.Damage),
		Means: "Some earlier restore points are broken. The newest one does not need these objects.",
		Ends: "This clears when the broken points expire or are pruned, or the objects are back. " +
			"No lifecycle rule may expire or archive current objects."}
	switch {
	case b.CheckingAll:
		f.Severity = Error
		f.What = fmt.Sprintf("The check has found damage in at least %s of the backup, such as %s.",
			klammapi.Plural(b.Damaged, "object"), b.Damage)
		f.Means = "Any restore point may be broken, even the newest one. The brokers upload the records of damaged objects " +
			"again, if their logs still have them."
		f.Ends = "The controller is now checking all objects."
		if b.Unread > 0 {
			f.Ends += fmt.Sprintf(" It has %d left to read.", b.Unread)
		}
	case b.DamagedInNewest > 0:
		f.Severity = Error
		f.Means = "The newest restore point is broken. The brokers upload the records again, if their logs still have them."
	}
	return f
}

func verifyCommand(b *klammapi.Bucket) string {
	if b.KeyID != "" {
		return shell.Command("klamm backup verify", b.URL, shell.Option("--key-file", "FILE"))
	}
	return shell.Command("klamm backup verify", b.URL)
}
