-- Tells who waits for a name. It only reads.
--
-- KEYS   1 the line, 2 the clients
-- ARGV   1 how many of the first to look at, 2 how many ms the entry of a living client may lie ahead
-- REPLY  strings: how many wait, then place and ticket of each of the first whose client lives

local waiting, time = redis.call('ZCARD', KEYS[1]), redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local line = tonumber(ARGV[1]) > 0 and redis.call('ZRANGE', KEYS[1], '0', ARGV[1] - 1, 'WITHSCORES') or {}
local said = {''}
for i = 1, #line, 2 do
  local client = string.match(line[i] .. ' ', '^[^ ]+ ([^ ]+) [xs] ')
  local left = (client and redis.call('ZSCORE', KEYS[2], client) or -1) - now
  if left >= 0 and left <= tonumber(ARGV[2]) then
    said[#said + 1] = line[i]
    said[#said + 1] = string.format('%.0f', line[i + 1] + 0)
  else
    waiting = waiting - 1
  end
end
said[1] = string.format('%.0f', waiting)
return said
