-- Opens the gate for a claim, unless a newer claim has superseded it.
--
-- KEYS   1 the gate, a hash; for an exclusive claim, 2 a sender's receipt, a hash
-- ARGV   1 the mode: exclusive or shared, 2 the token; for an exclusive claim,
--        3 the receipt's TTL in milliseconds
-- REPLY  the verdict stale, or ok and the session, which is empty for a shared claim

if stale then return verdict('stale') end
-- When Redis is out of memory, it refuses a script's first write if that may need memory, but
-- allows later writes. This HDEL lets a holder open an existing gate in order to free memory.
if has[1] or has[2] then redis.pcall('HDEL', KEYS[1], '') end
redis.call('HSET', KEYS[1], ARGV[1], string.format('%.0f', math.max(opened, t)))
return KEYS[2] and register() or {'ok', ''}
