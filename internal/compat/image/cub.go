package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/base/hostport"
	"klamm/internal/base/httpclient"
	"klamm/internal/base/textfile"
	"klamm/internal/base/wait"
	"klamm/internal/tools/clientprops"
)

const cubUsage = "in this image, cub, dub and ub have these commands: kafka-ready -b HOST:PORT [-c FILE] BROKERS SECONDS; " +
	"zk-ready HOST:PORT SECONDS; sr-ready HOST PORT SECONDS; wait HOST PORT SECONDS; ensure VARIABLE"

// cub stands in for the programs with which the scripts of Confluent's images wait for servers.
func cub(ctx context.Context, args []string) error {
	flags := pflag.NewFlagSet("cub", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	brokers, file := flags.StringP("bootstrap_broker_list", "b", "", ""), flags.StringP("config", "c", "", "")
	flags.StringVar(brokers, "bootstrap-servers", "", "")
	flags.StringP("security-protocol", "s", "", "") // only chooses among the addresses in ZooKeeper
	if err := flags.Parse(args); err != nil {
		return fmt.Errorf("%w; %s", err, cubUsage)
	}
	switch verb, n, arg := flags.Arg(0), flags.NArg()-1, flags.Arg; {
	case verb == "kafka-ready" && n == 2 && *brokers != "":
		return awaitBrokers(ctx, *brokers, *file, arg(1), arg(2))
	case verb == "zk-ready" && n == 2:
		servers, _, _ := strings.Cut(arg(1), "/")
		return await(ctx, arg(2), connects(strings.Split(servers, ",")...))
	case verb == "wait" && n == 3:
		return await(ctx, arg(3), connects(net.JoinHostPort(arg(1), arg(2))))
	case verb == "sr-ready" && n == 3:
		return await(ctx, arg(3), func(ctx context.Context) error {
			_, err := get(ctx, httpclient.Direct(nil), "http://"+net.JoinHostPort(arg(1), arg(2))+"/config", "")
			return err
		})
	case verb == "ensure" && n == 1 && os.Getenv(arg(1)) == "":
		return fmt.Errorf("%s is required", arg(1))
	case verb == "ensure" && n == 1:
		return nil
	}
	return errors.New(cubUsage)
}

// await repeats a check until it succeeds, for at most some seconds.
func await(ctx context.Context, seconds string, check func(context.Context) error) error {
	limit, err := time.ParseDuration(seconds + "s")
	if err != nil {
		return fmt.Errorf("%q is no number of seconds", seconds)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := check(ctx)
		if err == nil {
			return nil
		}
		if !wait.Sleep(ctx, 200*time.Millisecond) {
			return fmt.Errorf("not ready after %v: %w", limit, err)
		}
	}
}

// connects returns a check that one of some addresses accepts a connection.
func connects(addrs ...string) func(context.Context) error {
	return func(ctx context.Context) (failures error) {
		for _, addr := range addrs {
			conn, err := (&net.Dialer{Timeout: markTimeout}).DialContext(ctx, "tcp", addr)
			if err == nil {
				return conn.Close()
			}
			failures = errors.Join(failures, err)
		}
		return failures
	}
}

func awaitBrokers(ctx context.Context, list, file, count, seconds string) error {
	least, errCount := strconv.Atoi(count)
	opts, err := clientprops.Options(file)
	if err := cmp.Or(errCount, err); err != nil {
		return err
	}
	seeds := textfile.List(list)
	for i, seed := range seeds {
		seeds[i] = hostport.Server(seed)
	}
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(seeds...), kgo.RequestRetries(0))...)
	if err != nil {
		return err
	}
	defer client.Close()
	return await(ctx, seconds, func(ctx context.Context) error {
		resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, client)
		if err == nil && len(resp.Brokers) < least {
			err = fmt.Errorf("%d of %d brokers are live", len(resp.Brokers), least)
		}
		return err
	})
}
