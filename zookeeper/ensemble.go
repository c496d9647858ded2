package zookeeper

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/netdial"
)

// ensemble has the settings from the URL and the options.
type ensemble struct {
	name    string   // without credentials
	members []string // host:port
	tls     *tls.Config
	config  driver.Config // for its Authenticator
	login   backend.Login // its credentials may be empty
	acl     []zk.ACL      // of all nodes that we create: see anchor.go before you change it
	base    string
	dialect *dialect
	dialer  netdial.Dialer
	// answered has each member that has ever granted a session as a key.
	answered sync.Map
	// accepted are the credentials that have last overcome a refusal, or nil. Every session adds them, so
	// that its new nodes admit them.
	accepted atomic.Pointer[backend.Credentials]
	// refused is held while a refused request asks the Authenticator, so that the others can share the result.
	refused sync.Mutex
	// confirmed is set by confirmLogin, until a request is refused.
	confirmed atomic.Bool
}

// We use regular expressions because net/url accepts no list of hosts, and its errors quote passwords.
var (
	urlForm    = regexp.MustCompile(`^(zks?)://(?:([^/?#]*)@)?([^/?#@]+)(/[^?#@]*)?(?:\?names=(curator|kazoo))?$`)
	memberForm = regexp.MustCompile(`^([\w.-]+|\[[[:xdigit:]:.]+\])(?::(\d+))?$`)
)

// longestBase keeps a path below 4 KiB, even if every byte of the name is escaped.
const longestBase = 2048

func badURL(why string) error {
	return lockerr.BadOption("the URL of ZooKeeper %s", why)
}

func parseURL(text string, cfg driver.Config) (e *ensemble, err error) {
	parts := urlForm.FindStringSubmatch(text)
	if parts == nil {
		return nil, badURL("is not zk[s]://host[:port],...[/base][?names=curator|kazoo]")
	}
	scheme, login, hosts, base, names := parts[1], parts[2], parts[3], parts[4], parts[5]
	e = &ensemble{config: cfg, acl: zk.WorldACL(zk.PermAll), dialect: curator}
	if names == kazoo.name {
		e.dialect = kazoo
	}
	if scheme == "zks" {
		e.tls = cmp.Or(cfg.TLS, &tls.Config{})
	} else if cfg.TLS != nil {
		return nil, badURL("means plain text, but there are TLS settings: use zks://")
	}
	if login != "" {
		decoded, err := url.PathUnescape(login)
		colon := strings.Index(login, ":")
		if err != nil || colon == 0 || colon < 0 && cfg.Authenticator == nil {
			return nil, badURL("needs a percent-encoded user:password before the @")
		}
		e.login.Credentials.User, e.login.Credentials.Password, _ = strings.Cut(decoded, ":")
		e.acl = zk.AuthACL(zk.PermAll)
	}
	e.members, err = parseMembers(hosts)
	if err != nil {
		return nil, err
	}
	e.name = strings.Join(e.members, ",")
	e.login.URL = text
	e.login.Address = e.name
	e.login.CredentialsIn = e.credentialsIn
	e.base, err = url.PathUnescape(strings.TrimSuffix(base, "/"))
	if e.base == "" || cfg.Namespace != "redlock" {
		e.base += "/" + cfg.Namespace
	}
	if err != nil || pathOf("", e.base[1:]) != e.base {
		return nil, badURL("has a base that is not a plain path")
	}
	if len(e.base) > longestBase {
		return nil, badURL(fmt.Sprintf("has a base of more than %d bytes", longestBase))
	}
	return e, nil
}

// credentialsIn is Login.CredentialsIn. A URL that has gained a login does not match, because the nodes that we
// create would stay open to all clients.
func (e *ensemble) credentialsIn(text string) (backend.Credentials, bool) {
	other, err := parseURL(text, e.config)
	if err != nil {
		return backend.Credentials{}, false
	}
	return other.login.Credentials, other.destination() == e.destination()
}

func (e *ensemble) destination() string {
	return fmt.Sprintln(e.name, e.base, e.dialect.name, e.tls != nil, e.acl)
}

func parseMembers(hosts string) (members []string, err error) {
	for host := range strings.SplitSeq(hosts, ",") {
		parts := memberForm.FindStringSubmatch(host)
		if parts == nil {
			return nil, badURL("has a member that is not host[:port]")
		}
		port, err := strconv.ParseUint(cmp.Or(parts[2], "2181"), 10, 16)
		if err != nil || port == 0 {
			return nil, badURL("has a port that is not 1 to 65535")
		}
		if addr := fmt.Sprintf("%s:%d", parts[1], port); !slices.Contains(members, addr) {
			members = append(members, addr)
		}
	}
	return members, nil
}
