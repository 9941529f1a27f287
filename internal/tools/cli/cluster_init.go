package cli

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"klamm/internal/base/shell"
	"klamm/internal/tools/provision"
)

const initLong = `It writes a folder for each broker, admin.properties for you, and prometheus.yml. The
cluster has TLS, SCRAM, ACLs that deny by default, and three replicas.

--registry adds the schema registry on port 8081 of each broker, also in an existing cluster.
Later hosts get it, too.

To add a broker, run it again with one more host. It checks and keeps your edits of
server.properties, and only replaces keys with --renew. See docs/guide/cluster.md and
certificates.md.

To replace lost machines, name them with --replace, also if a name stays. The new ones keep
the brokers' ids and settings, the CA and the admin, and all files get the new addresses in
etcd.cluster. If all machines are lost, see docs/guide/backup.md#restore-a-cluster.`

func initCommand() Command {
	var o provision.Options
	var days int
	var dryRun bool
	return Command{
		Path: "cluster init", Args: "DIR", Min: 1, Max: 1, Offline: true,
		Short: "Write the files of a secure cluster", Long: initLong,
		Example: "klamm cluster init prod --hosts kafka1,kafka2,kafka3 --registry\nklamm cluster init prod --renew",
		Flags: func(f *pflag.FlagSet) {
			f.StringSliceVar(&o.Hosts, "hosts", nil, "names or addresses at which clients and brokers reach the machines")
			f.StringSliceVar(&o.BootstrapNames, "bootstrap-name", nil,
				"names for all brokers' certificates, such as that of a load balancer; later runs keep them, and none removes them")
			f.StringSliceVar(&o.Replace, "replace", nil, "new machines for former ones, as in kafka1=new1,kafka2=new2")
			f.BoolVar(&o.Registry, "registry", false, "run the schema registry on all brokers; later runs keep it")
			f.BoolVar(&o.Renew, "renew", false, "replace the keys and certificates of all brokers")
			f.BoolVar(&o.NewCA, "new-ca", false, "begin to replace the cluster's own CA")
			f.IntVar(&days, "days", 730, "days for which new certificates are valid")
			f.StringVar(&o.CA, "ca", "", "file with your company's CA up to its root, for the certificates that clients see")
			f.StringVar(&o.CAKey, "ca-key", "", "file with the key of --ca; it is not copied")
			f.StringVar(&o.Certs, "certs", "", "folder with HOST.pem and HOST.key from --ca, instead of --ca-key")
			f.BoolVar(&dryRun, "dry-run", false, "show what would change, and change nothing")
		},
		Run: func(in *input) (*result, error) {
			if days < 1 || days > 7300 {
				return nil, usageNext("Write a number from 1 to 7300.",
					"--days %d is not a valid lifetime for a certificate", days)
			}
			o.Dir, o.Life = in.args[0], time.Duration(days)*24*time.Hour
			plan, err := provision.NewPlan(o)
			if err != nil {
				return nil, usageNext("Nothing was written.", "%v", err)
			}
			if len(plan.Inherited) > 0 {
				in.note("A new host inherits these settings from the others: %s.", strings.Join(plan.Inherited, ", "))
			}
			for _, warning := range plan.Warnings {
				in.note("klamm: warning: %s.", warning)
			}
			if len(plan.GetRegistry) > 0 && !dryRun {
				in.note("The schema registry starts when you restart these brokers with their new files, one by one: %s.",
					strings.Join(plan.GetRegistry, ", "))
			}
			if dryRun || len(plan.Files) == 0 && plan.Loss == provision.NoLoss {
				return &result{data: plan.Brokers, tail: []string{"Nothing has changed."}}, nil
			}
			return done(&result{data: plan.Brokers, tail: stepsAfterInit(o, plan)}, provision.Write(o.Dir, plan.Files))
		},
	}
}

func stepsAfterInit(o provision.Options, plan *provision.Plan) (lines []string) {
	if plan.Loss != provision.NoLoss {
		return stepsAfterReplacement(o.Dir, plan)
	}
	if slices.ContainsFunc(plan.Brokers, func(b provision.Broker) bool { return b.State == "changed" }) {
		lines = append(lines, "Copy the changed folders to their brokers. New certificates need no restart.")
	}
	if o.NewCA {
		lines = append(lines, "Give clients the new ca.pem. Then continue with --renew, as in docs/guide/certificates.md#switch-to-the-new-ca.")
	}
	i := slices.IndexFunc(plan.Brokers, func(b provision.Broker) bool { return b.State == "new" })
	if i < 0 {
		return lines
	}
	first, admin := plan.Brokers[i], filepath.Join(o.Dir, provision.AdminFile)
	lines = append(lines, "Copy each new folder to its host, and start the broker:",
		"  "+shell.Command("klamm serve", filepath.Join(first.Folder, "server.properties")),
		"With the package, put the files into /etc/klamm instead, and run as root:",
		"  chown -R klamm: /etc/klamm && systemctl enable --now klamm")
	if !plan.IsNew {
		return append(lines, "Then give it partitions: klamm cluster balance --wait")
	}
	lines = append(lines, "Then connect:",
		"  "+shell.Command("klamm context add", plan.Name(), shell.Option("--command-config", admin)))
	if url := plan.RegistryURL(first.Host); url != "" {
		lines = append(lines, "The schema registry is at "+url+", and likewise on the other hosts.")
	}
	return append(lines,
		fmt.Sprintf("The console is at https://%s. The user admin has its password in %s.",
			net.JoinHostPort(first.Host, "8080"), admin),
		"If your browser does not know the certificate, see docs/guide/certificates.md#browsers.",
		fmt.Sprintf("Keep %s private, and keep a copy: new brokers and renewals need its ca.key.", o.Dir),
		fmt.Sprintf("Keep a copy of %s outside the cluster: nobody can restore its backup without it.",
			filepath.Join(o.Dir, provision.BackupKeyFile)))
}

// stepsAfterReplacement depends on the etcd members that are left, because a new broker needs their quorum.
func stepsAfterReplacement(dir string, plan *provision.Plan) (lines []string) {
	admin := filepath.Join(dir, provision.AdminFile)
	replaced := plan.Replaced()
	first := plan.Brokers[slices.IndexFunc(plan.Brokers, func(b provision.Broker) bool { return replaced[b.Host] != "" })]
	if former := plan.FormerFolders(); len(former) > 0 {
		lines = append(lines, "Delete the folders of the former hosts:", "  "+shell.Command("rm -r", former))
	}
	lines = append(lines, "Copy each folder to its host. With the package, the files belong in /etc/klamm, and to the user klamm.")
	switch plan.Loss {
	case provision.MinorityLost:
		lines = append(lines,
			"Start each new broker with empty directories. It replicates its partitions, and the others need no restart:",
			"  "+shell.Command("klamm serve", filepath.Join(first.Folder, "server.properties")),
			"With the package, run as root instead: systemctl enable --now klamm",
			"Then wait until it is in sync:",
			"  "+shell.Command("klamm cluster health --wait --timeout 24h", shell.Option("--command-config", admin)))
	case provision.QuorumLost:
		lines = append(lines, "Without the former hosts, etcd has no quorum, and new brokers cannot join it. Recover it "+
			"first, as in docs/guide/runbook.md#the-etcd-quorum-is-lost-for-good. Then start them one by one.")
	case provision.MetadataLost:
		lines = append(lines, "No etcd member is left. Restore the cluster on a new host, with its file, before any broker starts:",
			"  "+shell.Command("klamm cluster restore", "URL", shell.Option("--config", "/etc/klamm/server.properties")))
	}
	if slices.ContainsFunc(plan.Brokers, func(b provision.Broker) bool { return replaced[b.Host] != "" && replaced[b.Host] != b.Host }) {
		lines = append(lines, "When the cluster runs, give your context the new addresses:",
			"  "+shell.Command("klamm context add", plan.Name(), shell.Option("--command-config", admin)),
			fmt.Sprintf("Give Prometheus the new targets in %s.", filepath.Join(dir, provision.PrometheusFile)),
			fmt.Sprintf("Clients keep their passwords and the CA, and need the new addresses, which are in %s.", admin))
	}
	return lines
}
