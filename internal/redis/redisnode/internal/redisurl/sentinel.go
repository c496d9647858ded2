package redisurl

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

var (
	masterNameForm = lazyRegexp(`^[\w.:-]+$`)
	databaseForm   = lazyRegexp(`^\d+$`)
)

// sentinel interprets u as the URL of a master behind Sentinel.
func (u urlParts) sentinel() (URL, error) {
	hosts, err := u.sentinelHosts()
	if err != nil {
		return URL{}, err
	}
	master, db, err := u.masterAndDB()
	if err != nil {
		return URL{}, err
	}
	var ofMaster, ofSentinels login
	if u.kind == Server {
		// In go-redis's form, the credentials before the @ are for the sentinels.
		ofSentinels = u.login
	} else {
		ofMaster = u.login
	}
	ofSentinels, err = ofSentinels.with(u.query, "sentinel_username", "sentinel_password", passwordRequired)
	if err != nil {
		return URL{}, err
	}
	parsed, err := u.session(ofMaster, db)
	if err != nil {
		return URL{}, err
	}
	parsed.Network = "tcp"
	parsed.Name = master + "/" + strconv.Itoa(parsed.DB)
	parsed.Hosts = hosts
	parsed.Master = master
	parsed.SentinelUser = ofSentinels.user
	parsed.SentinelPassword = ofSentinels.password
	return parsed, nil
}

func (u urlParts) sentinelHosts() ([]string, error) {
	hosts, err := u.hosts()
	if err != nil {
		return nil, err
	}
	for i, host := range hosts {
		if first := slices.Index(hosts, host); first < i {
			return nil, fmt.Errorf("hosts %d and %d are the same sentinel: list each once, as a majority of them is counted", first+1, i+1)
		}
	}
	return hosts, nil
}

func (u urlParts) masterAndDB() (master, db string, err error) {
	master, db, both := strings.Cut(u.path, "/")
	if !both && databaseForm().MatchString(master) {
		// Other clients have only the database in the path.
		db = master
		master = ""
	}
	master, err = u.query.merge("master_name", master)
	switch {
	case err != nil:
		return "", "", err
	case master == "":
		return "", "", errors.New("the master's name is missing: write redis+sentinel://host1,host2,host3/mymaster")
	case strings.Contains(master+db, ","):
		return "", "", errors.New("a comma follows the master's name: list all sentinels before it, and begin the next URL with its scheme")
	case !masterNameForm().MatchString(master):
		return "", "", errors.New("the master's name may have only letters, digits and . : _ -")
	}
	return master, db, nil
}
