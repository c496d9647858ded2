package redisnode

import "strconv"

// tagOf returns the hash tag of a slot: the smallest number that hashes to it, in braces. It is part
// of the stored keys, so it must never change.
func tagOf(slot int) string {
	var digits []byte
	for n := int64(0); ; n++ {
		digits = strconv.AppendInt(digits[:0], n, 10)
		if hashSlot(digits) == slot {
			return "{" + string(digits) + "}"
		}
	}
}

// hashSlot is CRC-16/XMODEM modulo 16384, as the Redis Cluster specification defines it. The standard
// library has no CRC-16, and this module must not have dependencies.
func hashSlot(key []byte) int {
	var crc uint16
	for _, b := range key {
		crc ^= uint16(b) << 8
		for range 8 {
			crc = crc<<1 ^ (crc>>15)*0x1021
		}
	}
	return int(crc % 16384)
}
