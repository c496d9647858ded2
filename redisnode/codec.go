package redisnode

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/redisnode/internal/resp"
)

func formatInt(n int64) string { return strconv.FormatInt(n, 10) }

func formatUint(n uint64) string { return strconv.FormatUint(n, 10) }

func encodeQueue(l protocol.Line) []string {
	return []string{"", "", "2", l.Keys.Queue(l.Name), l.Keys.Clients(), strconv.Itoa(l.Most), formatInt(protocol.QueueTTL + protocol.ClockSlack)}
}

// decodeQueue reads the reply of waiters.lua. It leaves out members that are no place of ours.
func decodeQueue(reply any) (protocol.LineReply, error) {
	texts, err := resp.Strings(reply)
	if err != nil || len(texts)%2 != 1 {
		return protocol.LineReply{}, resp.Malformed(fmt.Sprintf("%d entries for a queue", len(texts)))
	}
	var r protocol.LineReply
	r.Waiting, err = parseCount(texts[0])
	if err != nil {
		return protocol.LineReply{}, err
	}
	for pair := range slices.Chunk(texts[1:], 2) {
		place, placed := protocol.ParsePlace(pair[0])
		if ticket, numbered := protocol.ParseNumber(pair[1]); placed && numbered {
			r.First = append(r.First, protocol.Entry{Place: place, Ticket: ticket})
		}
	}
	return r, nil
}

// firstCursor begins a scan. The server also returns it with the last page.
const firstCursor = "0"

func encodeScan(s protocol.Scan) []string {
	args := []string{"SCAN", cmp.Or(s.Cursor, firstCursor), "MATCH", s.Keys.Glob(s.Pattern), "COUNT", strconv.Itoa(s.Count)}
	if s.Keys.Plain {
		args = append(args, "TYPE", "string") // another type is the application's
	}
	return args
}

// encodeLeases returns the arguments of leases.lua, with the first two left free for Node.run.
func encodeLeases(keys []string) []string {
	return append([]string{"", "", strconv.Itoa(len(keys))}, keys...)
}

func decodeScan(reply any) (keys []string, next string, err error) {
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

func encodeRecords(s protocol.Scan) []string {
	return []string{"", "", "2", s.Keys.Guard(), s.Keys.KeptIndex(), cmp.Or(s.Cursor, firstCursor), strconv.Itoa(s.Count)}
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

func parseInt(text string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, resp.Malformed(text)
	}
	return n, nil
}

func parseCount(text string) (int, error) {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, resp.Malformed(text)
	}
	return int(n), nil
}

func parseToken(text string) (uint64, error) {
	n, ok := protocol.ParseNumber(text)
	if !ok {
		return 0, resp.Malformed(text)
	}
	return n, nil
}
