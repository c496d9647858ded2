-- Changes what a node stores about itself, if that is still what the caller has read.
--
-- KEYS   the strings of guard.State, then see the KEY_ constants below
-- ARGV   these strings as they were read, then as they are to be. If the quarantine changes, its
--        fields and their values follow, nonce and credit first. An empty value means none.
-- REPLY  1 if done, else 0

local STRING_COUNT = 13
local KEY_QUARANTINE = 14
local KEY_FIRST_TO_DELETE = 15

local ARG_NONCE_FIELD = 27 -- the first field of the quarantine
local ARG_NONCE = 28
local ARG_CREDIT_FIELD = 29
local ARG_CREDIT = 30

local call = redis.call
local quarantineKey = KEYS[KEY_QUARANTINE]

for i = 1, STRING_COUNT do
  local ok, stored = pcall(call, 'GET', KEYS[i])
  if not ok or not stored then
    stored = ''
  end
  if stored ~= ARGV[i] then
    return 0
  end
end

if ARGV[ARG_NONCE_FIELD] then
  local isHash, stored = pcall(call, 'HMGET', quarantineKey, ARGV[ARG_NONCE_FIELD], ARGV[ARG_CREDIT_FIELD])
  if not isHash then
    call('DEL', quarantineKey)
  elseif stored[1] == ARGV[ARG_NONCE] then
    local credit = string.match(stored[2] or '', '^%d+$')
    if credit and tonumber(credit) > tonumber(ARGV[ARG_CREDIT]) then
      ARGV[ARG_CREDIT] = credit -- another client has reported more meanwhile
    end
  end
end

-- A server that is out of memory refuses a script only at its first write. This write needs none.
pcall(call, 'HDEL', quarantineKey, '')

for i = ARG_NONCE_FIELD, #ARGV, 2 do
  local field = ARGV[i]
  local value = ARGV[i + 1]
  if value == '' then
    call('HDEL', quarantineKey, field)
  else
    call('HSET', quarantineKey, field, value)
  end
end
for i = 1, STRING_COUNT do
  local old = ARGV[i]
  local new = ARGV[STRING_COUNT + i]
  if new ~= old and new == '' then
    call('DEL', KEYS[i])
  elseif new ~= old then
    call('SET', KEYS[i], new)
  end
end
for i = KEY_FIRST_TO_DELETE, #KEYS do
  call('DEL', KEYS[i])
end
return 1
