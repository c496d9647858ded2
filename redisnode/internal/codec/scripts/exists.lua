-- Counts keys on the server that a proxy chooses for scripts. It changes nothing.
--
-- KEYS   the guard, as in call.lua
-- ARGV   the keys to count
-- REPLY  how many of them exist

return redis.call('EXISTS', unpack(ARGV))
