-- Lists who waits for a name. It changes nothing.
--
-- KEYS   the guard, then see the KEY_ constants below
-- ARGV   see the ARG_ constants below
-- REPLY  strings: how many wait, then place and ticket of each of the first whose client lives

local KEY_QUEUE = 2
local KEY_CLIENTS = 3
local ARG_COUNT = 1     -- how many of the first to look at
local ARG_MAX_AHEAD = 2 -- how many ms the entry of a living client may lie ahead

local waiting = redis.call('ZCARD', KEYS[KEY_QUEUE])
local now = math.floor(readClock() / 1000)
local queue = {}
if tonumber(ARGV[ARG_COUNT]) > 0 then
  queue = redis.call('ZRANGE', KEYS[KEY_QUEUE], '0', ARGV[ARG_COUNT] - 1, 'WITHSCORES')
end

local reply = {''} -- the count is known last
for i = 1, #queue, 2 do
  local place = queue[i]
  local ticket = queue[i + 1]
  local client = string.match(place .. ' ', '^[^ ]+ ([^ ]+) [' .. MODE_EXCLUSIVE .. MODE_SHARED .. '] ')
  local livesUntil = client and redis.call('ZSCORE', KEYS[KEY_CLIENTS], client)
  local lifeLeft = (livesUntil or -1) - now
  if lifeLeft >= 0 and lifeLeft <= tonumber(ARGV[ARG_MAX_AHEAD]) then
    reply[#reply + 1] = place
    reply[#reply + 1] = string.format('%.0f', ticket + 0)
  else
    waiting = waiting - 1
  end
end
reply[1] = string.format('%.0f', waiting)
return reply
