package codec

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// firstCursor begins a scan. The server also returns it with the last page.
const firstCursor = "0"

// EncodeScan returns the SCAN command for one page of lease keys.
func EncodeScan(s protocol.Scan, onlyStrings bool) []string {
	args := []string{"SCAN", cmp.Or(s.Cursor, firstCursor), "MATCH", s.Keys.Glob(s.Pattern), "COUNT", strconv.Itoa(s.Count)}
	if onlyStrings {
		args = append(args, "TYPE", "string") // keys of other types belong to the application
	}
	return args
}

// DecodeScan reads the reply to [EncodeScan]. The next cursor is empty after the last page.
func DecodeScan(reply any) (keys []string, next string, err error) {
	page, ok := reply.([]any)
	if !ok || len(page) != 2 {
		return nil, "", resp.Malformed(fmt.Sprintf("%T for a page", reply))
	}
	next, ok = page[0].(string)
	if !ok {
		return nil, "", resp.Malformed(fmt.Sprintf("%T for a cursor", page[0]))
	}
	if next == firstCursor {
		next = ""
	}
	keys, err = resp.Strings(page[1])
	return keys, next, err
}

// FilterLeases returns a query that selects the keys that may hold a lease from among an application's keys.
func FilterLeases(keys []string) Query[[]string] {
	return Query[[]string]{leasesScript().eval(keys), resp.Strings}
}

// ReadMinHolds returns a query for one page of the locks that are under a minimum hold.
func ReadMinHolds(s protocol.Scan) Query[protocol.ScanReply] {
	keys := []string{s.Keys.Guard(), s.Keys.KeptIndex()}
	eval := recordsScript().eval(keys, cmp.Or(s.Cursor, firstCursor), strconv.Itoa(s.Count))
	return Query[protocol.ScanReply]{eval, decodeRecords}
}

func decodeRecords(reply any) (protocol.ScanReply, error) {
	texts, err := resp.Strings(reply)
	if err != nil || len(texts)%4 != 2 {
		return protocol.ScanReply{}, resp.Malformed(fmt.Sprintf("%d entries for minimum holds", len(texts)))
	}
	page := protocol.ScanReply{Guard: texts[0], Next: texts[1]}
	for fields := range slices.Chunk(texts[2:], 4) {
		r := protocol.ParseRecord(fields[3])
		r.Name = fields[0]
		r.Freed = fields[1] == "freed"
		r.Left, err = parseInt(fields[2])
		if err != nil {
			return protocol.ScanReply{}, err
		}
		page.Records = append(page.Records, r)
	}
	return page, nil
}
