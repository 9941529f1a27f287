package config

import (
	"path/filepath"
	"time"

	"klamm/internal/base/objurl"
)

// Bucket has the settings of the continuous backup.
type Bucket struct {
	URL         string        `key:"bucket.url" default:"" is:"high own" doc:"Where the cluster keeps a backup of its records, offsets and metadata: s3://BUCKET/PREFIX?endpoint=URL&region=NAME, or file:///DIRECTORY that all brokers share. Empty for no backup."`
	Interval    time.Duration `key:"bucket.interval.ms" default:"60000" min:"100" is:"own" doc:"The time between two restore points."`
	History     time.Duration `key:"bucket.history.ms" default:"172800000" min:"0" is:"long own" doc:"How long the backup keeps restore points, and with them deleted topics and records. The newest whole point always stays."`
	UploadRate  int64         `key:"bucket.upload.max.bytes.per.second" default:"0" min:"0" is:"own cluster-wide" doc:"Limit of each broker's uploads of records to the backup, after compression. 0 for no limit."`
	Compresses  bool          `key:"bucket.compression.enable" default:"true" is:"own" doc:"Whether this broker compresses the batches without a codec that it uploads."`
	Credentials string        `key:"bucket.credentials" default:"" is:"own" doc:"The path of a credentials file in the format of AWS, or instance for the role of the machine or pod. Empty for AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or else ~/.aws/credentials."`
	KeyFile     string        `key:"bucket.key.file" default:"" is:"own" doc:"The path of a file with the keys of the backup, one in each line. The first encrypts new objects. Empty for no encryption, which needs bucket.without.encryption=true if clients must authenticate."`
}

// BucketCopyKey is the setting with which a topic opts out of the backup.
const BucketCopyKey = "bucket.copy"

const clearBackupKey = "bucket.without.encryption"

// checkBucket hides the values in its faults, because a likely mistake is a secret in them.
func (c *checker) checkBucket(b *Broker) {
	refuse := func(key, reason string) {
		c.faults = append(c.faults, Fault{key, "[hidden]", true, c.sources[key], reason, nil})
	}
	if url := c.text("bucket.url"); url != "" {
		if l, err := objurl.Parse(url); err != nil {
			refuse("bucket.url", err.Error())
		} else if !l.VersionsAt.IsZero() {
			refuse("bucket.url", "a URL with versions-at can only be read; pass it to `klamm cluster restore`, and name "+
				"a new prefix here")
		}
	}
	if source := c.text("bucket.credentials"); source != "" && source != objurl.Instance && !filepath.IsAbs(source) {
		refuse("bucket.credentials", "want the absolute path of a credentials file, or instance")
	}
	if file := c.text("bucket.key.file"); file != "" && !filepath.IsAbs(file) {
		refuse("bucket.key.file", "want the absolute path of a key file")
	}
	isClear := c.text("bucket.url") != "" && c.text("bucket.key.file") == ""
	if why := c.demandsIdentity(b); why != "" && isClear && c.values[clearBackupKey] != true {
		c.refuseStart(clearBackupKey, "bucket.key.file", "%s, but without a key, everybody who can read the bucket gets all "+
			"records and the users' password hashes. Set it as in docs/reference/backup-encryption.md, or set %s=true",
			why, clearBackupKey)
	}
}
