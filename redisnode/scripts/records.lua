-- Reads a page of the kept names, in the order of their ends. It changes nothing.
--
-- KEYS   1 the guard, 2 the index
-- ARGV   1 the least end in ms, 2 about how many names
-- REPLY  the guard, the cursor or nothing, then for each record: name, kept or freed, ms left, value
--
-- A page has all names of its last end, and ends only grow. So no name slips between two pages.

local call, try, format = redis.call, redis.pcall, string.format

local function text(key)
  local value = try('GET', key)
  return type(value) == 'string' and value or ''
end

local time, reply = call('TIME'), {text(KEYS[1]), ''}
local from, to = format('%.0f', math.max(ARGV[1] + 0, time[1] * 1000 + math.floor(time[2] / 1000))), '+inf'
local last = try('ZRANGEBYSCORE', KEYS[2], from, to, 'WITHSCORES', 'LIMIT', format('%d', ARGV[2] - 1), '1')
if last.err then return string.find(last.err, 'WRONGTYPE', 1, true) and reply or last end
if last[2] then to, reply[2] = last[2], format('%.0f', last[2] + 1) end

for _, name in ipairs(call('ZRANGEBYSCORE', KEYS[2], from, to)) do
  for _, word in ipairs({'kept', 'freed'}) do
    local key = string.sub(KEYS[1], 1, -5) .. '{' .. name .. '}:' .. word
    local left, n = call('PTTL', key), #reply
    if left ~= -2 then
      for i, field in ipairs({name, word, format('%.0f', left), text(key)}) do reply[n + i] = field end
    end
  end
end
return reply
