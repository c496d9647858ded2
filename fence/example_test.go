package fence_test

import (
	"fmt"

	"example.com/redlock/fence"
)

// A resource keeps a Gate together with its data, and asks it before each
// operation.
func Example() {
	var gate fence.Gate
	open := func(c fence.Claim) {
		var err error
		gate, err = gate.Open(c)
		fmt.Printf("%v: %v\n", c, err)
	}
	first, second := fence.Claim{Token: 33}, fence.Claim{Token: 34}
	open(first)
	open(second)
	fmt.Println(gate.Check(first)) // the first holder wakes up too late
	// Output:
	// exclusive token 33: <nil>
	// exclusive token 34: <nil>
	// fence: exclusive token 33 is stale: the gate was opened with exclusive token 34
}

// A lock has moved from Redis to etcd, whose tokens begin near 1.
func ExampleToken_Plus() {
	const lastOfRedis, firstOfEtcd = 1_800_000_000_000_000, 2
	const offset = lastOfRedis - firstOfEtcd
	gate := fence.Gate{Exclusive: lastOfRedis}

	token := fence.Token(3) // lease.Token()
	gate, err := gate.Open(fence.Claim{Token: token.Plus(offset)})
	fmt.Println(err)
	fmt.Println(gate.Check(fence.Claim{Token: lastOfRedis}))
	// Output:
	// <nil>
	// fence: exclusive token 1800000000000000 is stale: the gate was opened with exclusive token 1800000000000001
}
