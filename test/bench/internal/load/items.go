package load

import (
	"fmt"
	"math/rand/v2"
)

// Items are the locks that callers contend for, numbered from 0. Only a load with sets has more than one.
var onlyItem = []int{0}

// pickItems returns the items that one request needs.
func (c Config) pickItems(random *rand.Rand) []int {
	if c.Items == 0 {
		return onlyItem
	}
	return random.Perm(c.Items)[:c.Batch]
}

// itemName returns a name that sorts by the item's number.
func (w *worker) itemName(item int) string { return w.name(fmt.Sprintf("hot/%03d", item), 0) }

func (w *worker) itemNames(items []int) []string {
	names := make([]string, len(items))
	for i, item := range items {
		names[i] = w.itemName(item)
	}
	return names
}
