-- Carries out operations on names, in order. internal/redis/protocol says what each one does.
--
-- KEYS   1 the guard, 1+i <namespace>:{<name>} of operation i. All other keys are made from these.
--        To send them would double each call. A server checks rights at each command. In a cluster
--        the namespace ends with a hash tag, so all keys are in one slot.
-- ARGV   1 a letter for each operation, and t behind them for a trailer, 2 the guard that the
--        caller expects, 3 MaxTTL in ms, 4 not empty for plain keys, then for each operation:
--          x    extend               TTL, id
--          d    release              shard, id
--          D    release and leave    shard, id, place
--          b B  break, at once       shard, id
--          i    inspect              shard, id
--          o O  probe, shared        shard, id
--          e    enter                shard, place, ticket
--          r    raise                shard, id, token
--          a    acquire              shard, id, token, expires, value of the lease
--          A    acquire shared       shard, id, token, expires, place
--          j J  join, shared         shard, id, token, expires, value of the lease
--          p    replace              shard, id, token, expires, value of the new lease
--          q    recall               shard, id
--          k c  keep, copy           shard, id, token, TTL, value of the record
--          f    free                 the same
-- REPLY  a string for each operation, then for a trailer TIME in microseconds and the guard:
--          <code> [<flags> <counter> <ahead> [<ms left> <token> <readers> <holder> [<owner>]]]
--          E <message>
--        The flags are 1 for Line, 2 for Kept, 4 for Lapsed and 8 for Added.
--
-- This file is the short way for exclusive leases that are extended, or released with nobody
-- waiting. It ends before any function is made, because a server makes them anew in each run.
-- handover.lua, lease.lua, line.lua, kept.lua and operations.lua go on where it stops.

local KEYS, ARGV, call, try, find, sub = KEYS, ARGV, redis.call, redis.pcall, string.find, string.sub
local letters, reply = ARGV[1], {}

-- Below, KEYS has the leases. The other keys of a name are before .. lease .. behind .. a word.
local before, behind = '', ':'
if ARGV[4] ~= '' then
  before, behind = sub(KEYS[1], 1, -5) .. '{', '}:'
  for i = 2, #KEYS do KEYS[i] = sub(KEYS[i], #before + 1, -2) end
end

local _, extensions = find(letters, '^x*')
local _, short = find(letters, '^x*d*')
short = math.min(short, 1000) -- unpack has a limit
local bars = {}
for i = 1, math.min(extensions, short) do bars[i] = before .. KEYS[i + 1] .. behind .. 'barred:' .. ARGV[2 * i + 4] end
local unchecked = sub(ARGV[2], 1, 2) == '*:' -- protocol.AnyLife
local doubted = extensions > 0 and not unchecked and (try('GET', KEYS[1]) ~= ARGV[2] or not find(ARGV[2], '^[^:|]+:%d+|[^-]'))
if doubted or extensions > 0 and try('EXISTS', unpack(bars)) ~= 0 then
  short = 0
elseif short > extensions then
  local lines = {}
  for i = extensions + 1, short do lines[i - extensions] = before .. KEYS[i + 1] .. behind .. 'queue' end
  if try('EXISTS', unpack(lines)) ~= 0 then short = extensions end
end
for i = 1, short do
  local key, id = KEYS[i + 1], ARGV[2 * i + 4]
  local value = try('GET', key)
  if type(value) ~= 'string' or sub(value, 1, 32) ~= id or not find(value, '^:%d', 33) then break end
  if type(i > extensions and try('DEL', key) or try('PEXPIRE', key, ARGV[2 * i + 3], 'GT')) ~= 'number' then break end
  reply[i] = 'Y'
end
if #reply == #letters then return reply end
