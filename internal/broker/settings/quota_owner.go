package settings

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"klamm/internal/base/quota"
	"klamm/internal/coord"
)

// QuotaOwner is the subject of a quota: a user, a client id or both, or else an address.
type QuotaOwner struct {
	quota.Entity
	IP quota.Part
}

func (o QuotaOwner) isAddress() bool { return o.IP.Is != quota.Absent }

// hasQuota reports whether the key is a quota for owners of this kind.
func (o QuotaOwner) hasQuota(key string) bool {
	if o.isAddress() {
		return key == quota.ConnectionRateKey
	}
	_, ok := quota.KindOfKey(key)
	return ok
}

// entity returns the config node of the owner.
func (o QuotaOwner) entity() Entity {
	switch {
	case o.isAddress():
		return Entity{coord.IPConfigs, sanitizedPart(o.IP)}
	case o.User.Is == quota.Absent:
		return Entity{coord.ClientConfigs, sanitizedPart(o.Client)}
	case o.Client.Is == quota.Absent:
		return Entity{coord.UserConfigs, sanitizedPart(o.User)}
	default:
		return Entity{coord.UserConfigs, sanitizedPart(o.User) + "/" + coord.ClientConfigs + "/" + sanitizedPart(o.Client)}
	}
}

// ownerOf returns the owner of a config node. It is the inverse of QuotaOwner.entity.
func ownerOf(e Entity) (o QuotaOwner, err error) {
	user, client, both := strings.Cut(e.Name, "/"+coord.ClientConfigs+"/")
	switch {
	case e.Kind == coord.IPConfigs:
		o.IP, err = parsePart(e.Name)
		return o, err
	case e.Kind == coord.ClientConfigs:
		o.Client, err = parsePart(e.Name)
		return o, err
	case both:
		if o.Client, err = parsePart(client); err != nil {
			return o, err
		}
	}
	o.User, err = parsePart(user)
	return o, err
}

// parsePart reads one element of an entity's path.
func parsePart(sanitized string) (quota.Part, error) {
	if sanitized == coord.DefaultEntity {
		return quota.DefaultPart(), nil
	}
	if sanitized == "" || sanitized == "." || sanitized == ".." || strings.Contains(sanitized, "/") {
		return quota.Part{}, fmt.Errorf("%q is not a legal name of an entity", sanitized)
	}
	name, err := coord.DesanitizeEntity(sanitized)
	return quota.NamedPart(name), err
}

func sanitizedPart(p quota.Part) string {
	if p.Is == quota.Default {
		return coord.DefaultEntity
	}
	return coord.SanitizeName(p.Name)
}

// quotaValue parses a stored value.
func quotaValue(key, text string) (float64, error) {
	v, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || math.IsNaN(v) {
		return 0, fmt.Errorf("value %q of %s is not a number", text, key)
	}
	return v, nil
}

// listReads limits the number of concurrent reads of client id lists.
const listReads = 32

// listQuotaEntities returns the nodes of client ids, users, users with client ids, and addresses.
func listQuotaEntities(ctx context.Context, store coord.Store) ([]Entity, error) {
	var out []Entity
	var users []string
	for _, kind := range []string{coord.ClientConfigs, coord.UserConfigs, coord.IPConfigs} {
		list, err := coord.List(ctx, store, coord.ConfigTypePath(kind))
		if err != nil {
			return nil, fmt.Errorf("list %s configs: %w", kind, err)
		}
		for _, name := range list {
			out = append(out, Entity{kind, name})
		}
		if kind == coord.UserConfigs {
			users = list
		}
	}
	clients := make([][]string, len(users))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(listReads)
	for i, user := range users {
		group.Go(func() error {
			list, err := coord.List(ctx, store, coord.ConfigEntityPath(coord.UserConfigs, user)+"/"+coord.ClientConfigs)
			if err != nil {
				return fmt.Errorf("list client ids of user %s: %w", user, err)
			}
			clients[i] = list
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for i, user := range users {
		for _, client := range clients[i] {
			out = append(out, Entity{coord.UserConfigs, user + "/" + coord.ClientConfigs + "/" + client})
		}
	}
	return out, nil
}
