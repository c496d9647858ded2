package protocol

// Scan asks a node for the names of its leases, a page at a time, and needs no guard. A name whose key exists
// throughout the scan is returned at least once.
type Scan struct {
	Keys Keyspace
	// Kept asks for the records of all kept names instead.
	Kept bool
	// Pattern is a glob that glob.Parse accepts.
	Pattern string
	// Cursor is empty for the first page, and otherwise the Next of the previous reply.
	Cursor string
	// Count is roughly how many keys of any kind to examine. It limits how long a page blocks the node.
	Count int
}

// ScanReply is one page.
type ScanReply struct {
	// Names lists the names that have a lease or a trace, and may include some that do not match the pattern. Use
	// Inspect to read what their keys hold. With plain keys, only strings that begin like our leases are listed,
	// because other keys belong to the application.
	Names []string
	// Records and Guard answer Scan.Kept. Guard is what the node showed at that moment.
	Records []Record
	Guard   string
	// Next is the cursor of the next page, empty after the last.
	Next string
}
