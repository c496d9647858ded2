package redisurl

import (
	"regexp"
	"sync"
)

// lazyRegexp compiles a pattern on first use, because programs that use another store link this package too.
func lazyRegexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
