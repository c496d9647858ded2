-- Is like read.lua for a command that writes, and runs it at most once however
-- often the request arrives. The sender's receipt holds the number and the reply
-- of its latest write.
--
-- KEYS   1 the gate, a hash, 2 the sender's receipt, a hash, then the command's keys
-- ARGV   1 the mode: exclusive, 2 the token, 3 the receipt's TTL in milliseconds,
--        4 its session, 5 the number of this write, 6 the command, then what
--        comes after its key
-- REPLY  as in read.lua; or forgotten, if the receipt cannot tell whether the write
--        has run; or dropped, if it has run and its reply was too long to keep

local LONGEST_REPLY = 65536

if not stale and t > opened then return verdict('closed') end
-- The receipt comes before the verdict stale, which promises that the write has not run.
local receipt = redis.call('HMGET', KEYS[2], 'session', 'write', 'reply')
if receipt[1] ~= ARGV[4] or num(receipt[2]) > num(ARGV[5]) then return {'forgotten'} end
if receipt[2] == ARGV[5] then return cmsgpack.unpack(receipt[3]) end
if stale then return verdict('stale') end

-- The command is the script's first write, because Redis checks only that one against maxmemory.
local reply = run(KEYS[3], 6)
local recorded = pcall(function()
  local packed = cmsgpack.pack(reply)
  if #packed > LONGEST_REPLY then packed = cmsgpack.pack({'dropped'}) end
  redis.call('HSET', KEYS[2], 'write', ARGV[5], 'reply', packed)
  redis.call('PEXPIRE', KEYS[2], ARGV[3])
end)
if not recorded then redis.pcall('HDEL', KEYS[2], 'session') end -- a repeat must not run
return reply
