package protocol

// Peek turns a Queue into a request for the state of a semaphore, whose entrance is Queue.Name.
type Peek struct {
	// Slots are the names of the semaphore's slots.
	Slots []string
	// Client is the process whose places are reported.
	Client string
}

// PeekReply is what a node knows of a semaphore. The holder of the entrance has position 0 in the queue, whether
// or not it still has a place. Places of dead clients count, because finding them costs a command for each client.
type PeekReply struct {
	// Taken says for each slot whether its key exists or it has a minimum hold.
	Taken []bool
	// Queued is the length of the queue.
	Queued int
	// Holder is the first WaiterDigits bytes of the entrance's lease, or empty.
	Holder string
	// Own has the positions of the client's places among the first Queue.Most, in ascending order.
	Own []int
}
