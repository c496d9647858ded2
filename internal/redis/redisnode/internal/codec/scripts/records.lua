-- Reads a page of the kept names, in the order of their ends. It changes nothing.
--
-- KEYS   see the KEY_ constants below
-- ARGV   see the ARG_ constants below
-- REPLY  the guard, the next cursor or nothing, then for each record: name, "kept" or "freed",
--        ms left, value
--
-- A page has all names of its last end, and ends only grow. So no name slips between two pages.

local KEY_GUARD = 1
local KEY_INDEX = 2
local ARG_CURSOR = 1 -- the least end in ms
local ARG_COUNT = 2  -- about how many names
local REPLY_CURSOR = 2

local call = redis.call
local tryCall = redis.pcall
local format = string.format

-- Returns the string under a key, or an empty one.
local function readString(key)
  local value = tryCall('GET', key)
  if type(value) ~= 'string' then
    return ''
  end
  return value
end

local now = math.floor(readClock() / 1000)
local reply = {readString(KEYS[KEY_GUARD]), ''}

-- The page reaches as far as the end of the name at ARG_COUNT, if there are so many.
local from = format('%.0f', math.max(ARGV[ARG_CURSOR] + 0, now))
local to = '+inf'
local last = tryCall('ZRANGEBYSCORE', KEYS[KEY_INDEX], from, to, 'WITHSCORES', 'LIMIT', format('%d', ARGV[ARG_COUNT] - 1), '1')
if last.err and string.find(last.err, 'WRONGTYPE', 1, true) then
  return reply
elseif last.err then
  return last
end
local lastEnd = last[2]
if lastEnd then
  to = lastEnd
  reply[REPLY_CURSOR] = format('%.0f', lastEnd + 1)
end

local namespace = string.sub(KEYS[KEY_GUARD], 1, END_OF_NAMESPACE)
for _, name in ipairs(call('ZRANGEBYSCORE', KEYS[KEY_INDEX], from, to)) do
  for _, kind in ipairs({'kept', 'freed'}) do
    local key = namespace .. '{' .. name .. '}:' .. kind
    local left = call('PTTL', key)
    if left ~= PTTL_NO_KEY then
      reply[#reply + 1] = name
      reply[#reply + 1] = kind
      reply[#reply + 1] = format('%.0f', left)
      reply[#reply + 1] = readString(key)
    end
  end
end
return reply
