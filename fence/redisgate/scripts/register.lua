-- Prepares a sender for writes. Unlike open.lua, it does not open a gate that has
-- lost its tokens.
--
-- KEYS   1 the gate, a hash, 2 the sender's receipt, a hash
-- ARGV   1 the mode: exclusive, 2 the token, 3 the receipt's TTL in milliseconds
-- REPLY  the verdict stale or closed, or ok and the session

if stale then return verdict('stale') end
if t > opened then return verdict('closed') end
return register()
