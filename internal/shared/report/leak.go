package report

import "sync"

// manyLockers is the number of open Lockers for one store that suggests a leak. It is well below the 100
// connections that PostgreSQL accepts by default, and the 60 that ZooKeeper accepts from one host.
const manyLockers = 40

// openLockers counts the open Lockers of the process, by the name of their store.
var openLockers = struct {
	sync.Mutex // guards both maps
	count      map[string]int
	warned     map[string]bool
}{count: make(map[string]int), warned: make(map[string]bool)}

// CountLocker counts a Locker as open until uncount is called, and warns once per store if many are
// open. Such leaks are likely, because users of other lock libraries are used to having nothing to
// close.
func (r *Reporter) CountLocker(store string) (uncount func()) {
	openLockers.Lock()
	openLockers.count[store]++
	warn := openLockers.count[store] >= manyLockers && !openLockers.warned[store]
	if warn {
		openLockers.warned[store] = true
	}
	openLockers.Unlock()
	if warn {
		r.Logger.Warn("redlock: this process has many open Lockers for one store, and each keeps its connections until Close; "+
			"share a Locker instead of opening one for each request", "store", store, "lockers", manyLockers)
	}
	return func() {
		openLockers.Lock()
		defer openLockers.Unlock()
		if openLockers.count[store]--; openLockers.count[store] == 0 {
			delete(openLockers.count, store)
		}
	}
}
