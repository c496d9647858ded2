-- Reads the server's clock. KEYS, ARGV and reply are those of the whole script, and KEYS[1] is the guard.

local FAR_DATE = '9000000000000' -- in ms

-- Returns the time in µs. ElastiCache Serverless refuses TIME in scripts. There the time that a key
-- has left until a known date shows the same clock, in whole ms.
local function readClock()
  local time = redis.pcall('TIME')
  if not time.err then
    return time[1] * 1000000 + time[2]
  elseif not string.find(time.err, 'not allowed from script', 1, true) then
    error(time.err, 0)
  end
  local key = string.sub(KEYS[1], 1, END_OF_NAMESPACE) .. 'nothing'
  redis.call('DEL', key) -- see allowWritesWithoutMemory
  redis.call('SET', key, '', 'PXAT', FAR_DATE)
  local left = redis.pcall('PTTL', key) -- an error must not leave the key behind
  redis.call('DEL', key)
  return (FAR_DATE - left) * 1000
end
