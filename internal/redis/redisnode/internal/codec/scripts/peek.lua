-- Reads the queue and the slots of a semaphore: see protocol.PeekReply. It changes nothing.
--
-- KEYS   the guard, by which a proxy chooses the server, then see the KEY_ constants below
-- ARGV   see the ARG_ constants below
-- REPLY  strings: a digit for each slot, which is 1 if it is taken; the holder of the entrance; the
--        length of the queue; and then the position of each place of the client

local KEY_KEPT_INDEX = 2
local KEY_ENTRANCE = 3
local KEY_QUEUE = 4
local KEY_FIRST_SLOT = 5
local ARG_LAST_RANK = 1 -- of the places to examine
local ARG_CLIENT = 2
local ARG_KEYS = 3      -- KEYS_PLAIN, KEYS_MERGED or empty

local sub = string.sub
local queued = 0
local holder = ''
local lease = redis.pcall('GET', KEYS[KEY_ENTRANCE]) -- a key of another type is no holder
if type(lease) == 'string' then
  if sub(lease, 1, #BROKEN_PREFIX) == BROKEN_PREFIX then
    lease = sub(lease, #BROKEN_PREFIX + 1)
  end
  holder = sub(lease, 1, WAITER_DIGITS)
  queued = 1
end

local own = {}
local client = ' ' .. ARGV[ARG_CLIENT] .. ' '
local holderPrefix = holder ~= '' and holder .. ' '
local front = redis.call('ZRANGE', KEYS[KEY_QUEUE], '0', ARGV[ARG_LAST_RANK])
for _, place in ipairs(front) do
  local isOwn = sub(place, WAITER_DIGITS + 1, WAITER_DIGITS + #client) == client
  if holderPrefix and sub(place, 1, #holderPrefix) == holderPrefix then -- it is counted already
    holderPrefix = false
    if isOwn then
      table.insert(own, 1, '0')
    end
  else
    if isOwn then
      own[#own + 1] = tostring(queued)
    end
    queued = queued + 1
  end
end
if #front > tonumber(ARGV[ARG_LAST_RANK]) then
  queued = queued + redis.call('ZCARD', KEYS[KEY_QUEUE]) - #front
end

local slots = {unpack(KEYS, KEY_FIRST_SLOT)}
local taken = {}
for i = 1, #slots do
  taken[i] = '0'
end

-- Marks slot i as taken if keys[i] exists, and reports whether all do. Counting the keys is enough
-- for a full or idle semaphore. The count also reveals keys of other types, which MGET does not see.
local function markExisting(keys)
  local left = redis.call('EXISTS', unpack(keys))
  local all = left == #keys
  local values = {}
  if left > 0 and not all and ARGV[ARG_KEYS] == KEYS_MERGED then
    values = redis.pcall('MGET', unpack(keys)) or {} -- an error has no entries
  end
  for i = 1, #keys do
    if all or values[i] then
      taken[i] = '1'
      left = left - 1
    end
  end
  for i = 1, #keys do
    if left > 0 and not values[i] and redis.call('EXISTS', keys[i]) == 1 then
      taken[i] = '1'
      left = left - 1
    end
  end
  return all
end

local full = #slots == 0 or markExisting(slots)
if not full and ARGV[ARG_KEYS] ~= KEYS_PLAIN and redis.call('EXISTS', KEYS[KEY_KEPT_INDEX]) == 1 then
  local records = {}
  for i, key in ipairs(slots) do
    records[i] = key .. ':kept'
  end
  markExisting(records)
end
return {table.concat(taken), holder, tostring(queued), unpack(own)}
