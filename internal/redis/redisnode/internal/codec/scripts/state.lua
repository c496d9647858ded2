-- Reads what a node stores about itself, and tries commands that change nothing.
--
-- KEYS   the strings of guard.State, then see the KEY_ constants below
-- ARGV   see the ARG_ constants below
-- REPLY  strings: the error of each command that was tried, the strings of guard.State, the fields of
--        the quarantine, the time in µs, the highest counter (empty: the key has another type), the same
--        for protocol 1 (empty: no key), and 1 if the user may run MGET and ZMSCORE.
--        If a read fails, only its error follows the errors of the commands.

local KEY_GUARD = 1
local KEY_DURABLE = 2
local KEY_LAST_STRING = 13
local KEY_QUARANTINE = 14
local KEY_COUNTERS = 15
local KEY_COUNTERS_V1 = 16 -- those of protocol 1

local ARG_MAX_COUNTER = 1 -- the largest counter that counts
local ARG_FIRST_FIELD = 2 -- the names of the quarantine's fields
local ARG_LAST_FIELD = 6
local ARG_FIRST_COMMAND = 7 -- for each command to try: how many words it has, and these

local call = redis.call
local reply = {}

-- Appends text to the reply. False and nil become an empty string.
local function add(text)
  reply[#reply + 1] = text or ''
end

local function digits(n)
  return string.format('%.0f', n)
end

-- Takes the results of pcall, and returns the text of the error, or false.
local function errorText(ok, err)
  if ok then
    return false
  end
  if type(err) == 'table' and err.err then
    return err.err
  end
  return tostring(err)
end

local function addCountersV1()
  local hash = {}
  if call('EXISTS', KEYS[KEY_COUNTERS_V1]) == 1 then
    hash = redis.pcall('HGETALL', KEYS[KEY_COUNTERS_V1])
  end
  if hash.err then
    error(hash.err .. ' (HGETALL, for the counters of an earlier version)', 0)
  end
  local highest = 0
  for i = 1, #hash, 2 do
    local field = hash[i]
    local number = tonumber(string.match(hash[i + 1], '^%d+$') or 0) or 0
    if field ~= 'since' and number <= tonumber(ARGV[ARG_MAX_COUNTER]) then
      highest = math.max(highest, number)
    end
  end
  add(#hash > 0 and digits(highest))
end

-- Reports whether the user may run a command. Trying it would leave a refusal in the server's ACL LOG.
-- A managed service may lack the function, or forbid it. That counts as no.
local function mayRun(...)
  local ok, permitted = pcall(redis.acl_check_cmd, ...)
  return ok and permitted
end

local function addState()
  local guard = call('GET', KEYS[KEY_GUARD])
  add(guard)
  add(call('GET', KEYS[KEY_DURABLE]))
  for i = KEY_DURABLE + 1, KEY_LAST_STRING do
    local ok, text = pcall(call, 'GET', KEYS[i])
    add(ok and text) -- swap.lua writes over a key of another type
  end

  local isHash, fields = pcall(call, 'HMGET', KEYS[KEY_QUARANTINE], unpack(ARGV, ARG_FIRST_FIELD, ARG_LAST_FIELD))
  if not isHash and string.find(guard or '', '^quarantine:') then
    error(fields, 0)
  end
  for i = 1, ARG_LAST_FIELD - ARG_FIRST_FIELD + 1 do
    add(isHash and fields[i])
  end

  add(digits(readClock()))

  local ok, top = pcall(call, 'ZRANGE', KEYS[KEY_COUNTERS], '-1', '-1', 'WITHSCORES')
  if ok and (top[2] or 0) + 0 > ARGV[ARG_MAX_COUNTER] + 0 then
    local rank = digits(-1 - call('ZCOUNT', KEYS[KEY_COUNTERS], '(' .. ARGV[ARG_MAX_COUNTER], '+inf'))
    top = call('ZRANGE', KEYS[KEY_COUNTERS], rank, rank, 'WITHSCORES')
  end
  if ok then
    add(digits(math.max(0, (top[2] or 0) + 0)))
  else
    add('')
  end
  addCountersV1()
  add(mayRun('MGET', KEYS[KEY_GUARD]) and mayRun('ZMSCORE', KEYS[KEY_COUNTERS], '0') and '1')
end

-- The commands go first, because readClock may write, which turns off the server's memory limit.
local at = ARG_FIRST_COMMAND
while ARGV[at] do
  local lastWord = at + tonumber(ARGV[at])
  add(errorText(pcall(call, unpack(ARGV, at + 1, lastWord))))
  at = lastWord + 1
end

local tried = #reply
local readError = errorText(pcall(addState))
if readError then
  reply = {unpack(reply, 1, tried)}
  add(readError)
end
return reply
