-- Runs a command that only reads, if the claim has opened the gate and no newer
-- claim has superseded it.
--
-- KEYS   1 the gate, a hash, 2 the first key of the command; then its other keys,
--        which a cluster needs to know, although the command takes them from ARGV
-- ARGV   1 the mode: exclusive or shared, 2 the token, 3 the command, then what
--        comes after its key
-- REPLY  the verdict stale or closed, or the result of run

if stale then return verdict('stale') end
if t > opened then return verdict('closed') end
return run(KEYS[2], 3)
