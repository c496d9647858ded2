-- Prepended to each of the other scripts. Reads the gate and the claim, decides
-- whether the claim is stale, and defines the functions that the scripts share.
--
-- KEYS   1 the gate, a hash
-- ARGV   1 the mode: exclusive or shared, 2 the token
-- REPLY  none of its own

local EXACT = 9007199254740992 -- the first number that Lua cannot count exactly
-- Accepts only digits, because tonumber alone also accepts 0x10, 1e3 and spaces.
local function num(s)
  local n = #s <= 16 and string.find(s, '^%d+$') and tonumber(s, 10)
  if not n or n >= EXACT then error('redisgate: not a token: ' .. s) end
  return n
end

local has = redis.call('HMGET', KEYS[1], 'exclusive', 'shared', 'sessions')
local w, r, t = num(has[1] or '0'), num(has[2] or '0'), num(ARGV[2])
local stale, opened -- opened: the highest token of the claim's mode
if ARGV[1] == 'shared' then
  stale, opened = t <= w, r
else
  stale, opened = t < w or t <= r, w
end

-- Returns a refusal with the gate's tokens. The word is stale, or closed if the
-- claim has not opened the gate.
local function verdict(word)
  return {word, string.format('%.0f', w), string.format('%.0f', r)}
end

-- Makes sure that the sender's receipt, KEYS[2], exists for another ARGV[3]
-- milliseconds, and returns the reply that names its session. A receipt that is
-- created again has another session, so that delayed copies of this request and
-- of a write cannot run that write again.
local function register()
  -- This comes first so that a user who may not run PEXPIRE creates no key.
  redis.call('PEXPIRE', KEYS[2], ARGV[3])
  local session = redis.call('HMGET', KEYS[2], 'session')[1]
  if not session then
    session = string.format('%.0f', num(has[3] or '0') + 1)
    redis.call('HSET', KEYS[1], 'sessions', session)
    redis.call('HSET', KEYS[2], 'session', session, 'write', '0')
    redis.call('PEXPIRE', KEYS[2], ARGV[3])
  end
  return {'ok', session}
end

local function holdsRounded(reply)
  if type(reply) == 'number' then return math.abs(reply) >= EXACT end
  if type(reply) == 'table' then
    for _, element in ipairs(reply) do
      if holdsRounded(element) then return true end
    end
  end
  return false
end

local COUNTERS = {INCR = true, INCRBY = true, DECR = true, DECRBY = true}

-- Runs the command that is named in ARGV[at] and has its arguments after that.
-- Returns the command's error, or one of these replies:
--   ok and the command's reply
--   integer and the digits of a reply that is too large for Lua
--   rounded, if there is no way to get those digits
local function run(key, at)
  local reply = redis.pcall(ARGV[at], key, unpack(ARGV, at + 1))
  if type(reply) == 'table' and reply.err then return {err = reply.err} end
  if not holdsRounded(reply) then return {'ok', reply} end
  local command, digits = string.upper(ARGV[at]), nil
  if COUNTERS[command] then
    digits = redis.pcall('GET', key)
  elseif command == 'HINCRBY' then
    digits = redis.pcall('HMGET', key, ARGV[at + 1])[1]
  end
  return type(digits) == 'string' and {'integer', digits} or {'rounded'}
end

