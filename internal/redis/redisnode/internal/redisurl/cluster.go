package redisurl

import (
	"errors"
	"slices"
	"strconv"
	"strings"
)

// defaultSlots lie on different masters if a cluster has three or more even shards.
const defaultSlots = "1000,8500,15500"

var errSlots = errors.New("the parameter slots needs three different numbers from 0 to 16383, such as slots=" + defaultSlots)

// cluster interprets u as the URL of a Redis Cluster.
func (u urlParts) cluster() (URL, error) {
	hosts, err := u.hosts()
	if err != nil {
		return URL{}, err
	}
	parsed, err := u.session(u.login, u.path)
	if err != nil {
		return URL{}, err
	}
	if parsed.DB != 0 {
		return URL{}, errors.New("this client supports only database 0 in a cluster")
	}
	slots, err := u.query.merge("slots", "")
	if err != nil {
		return URL{}, err
	}
	if !u.query.has("slots") {
		slots = defaultSlots
	}
	parsed.Slots, err = parseSlots(slots)
	if err != nil {
		return URL{}, err
	}
	parsed.Network = "tcp"
	parsed.Name = "cluster"
	parsed.Hosts = hosts
	return parsed, nil
}

// parseSlots sorts the slots, so that their order in the URL does not matter.
func parseSlots(list string) ([]int, error) {
	var slots []int
	for text := range strings.SplitSeq(list, ",") {
		slot, err := strconv.ParseUint(text, 10, 14) // there are 2^14 slots
		if err != nil || slices.Contains(slots, int(slot)) {
			return nil, errSlots
		}
		slots = append(slots, int(slot))
	}
	if len(slots) != 3 {
		return nil, errSlots
	}
	slices.Sort(slots)
	return slots, nil
}
