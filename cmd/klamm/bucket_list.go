package main

import (
	"klamm/internal/klammapi"
	"klamm/internal/recovery/bucket"
	"klamm/internal/tools/cli"
)

func bucketListCommand() cli.Command {
	var access bucketAccess
	list := func(in *cli.Input, url string, q klammapi.BucketQuery) (*klammapi.BucketList, error) {
		b, err := access.open(url)
		if err != nil {
			return nil, err
		}
		return bucket.List(in, attended(b, in.Stderr), q, func(string) bool { return true })
	}
	return cli.BucketListCommand(access.define, list)
}
