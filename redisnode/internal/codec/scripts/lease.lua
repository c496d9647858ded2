-- Helpers for the lease of a name, its readers and its counter. KEYS, ARGV and reply are those of
-- call.lua.
--
-- An exclusive lease is "<id>:<token>[ <owner>]". A shared name holds HOLDER_READERS until its
-- last reader ends, and the readers are in a sorted set by their ends. BROKEN_PREFIX goes before
-- either.
--
-- The hash "owners" has "<token> <owner>" for the id of each reader. It is only for display, so an
-- error in it never fails an operation.
--
-- The scripts turn text into a number with "+ 0". Some servers write a score with an exponent,
-- and "+ 0" reads that on all of them, unlike tonumber.

-- The name of the current operation. dispatch.lua sets these.
local leaseKey
local keyPrefix -- how the other keys of the name begin
local shard

-- The lease of that name. readLease sets these.
local leaseValue  -- the string under leaseKey, if there is one
local leaseState  -- CODE_ABSENT, CODE_HELD, CODE_BROKEN, CODE_FOREIGN or CODE_WRONG_TYPE
local holder      -- the id of the lease, HOLDER_READERS or HOLDER_READERS_V1; else nil
local leaseToken  -- in digits
local ownerSuffix -- " <owner>", or empty
local readersKey  -- nil unless the name is shared

-- Writes a whole number. Lua itself would write a large one with an exponent.
local function digits(n)
  return format('%.0f', n)
end

-- Runs a command. The result is nil if the key has another type, and false for a null reply.
local function typedCall(...)
  local result = tryCall(...)
  if type(result) ~= 'table' or not result.err then
    return result or false
  end
  if not find(result.err, 'WRONGTYPE', 1, true) then
    error(result.err, 0)
  end
  return nil
end

-- A server that is out of memory refuses a script's first write if that may need memory, and lets
-- all later ones pass. So an operation that keeps or ends a lease begins with a write that needs none.
local function allowWritesWithoutMemory()
  call('DEL', namespace .. 'nothing')
end

local function readLease()
  leaseValue = typedCall('GET', leaseKey)
  holder = nil
  leaseToken = '0'
  ownerSuffix = ''
  readersKey = nil
  if leaseValue == nil then
    leaseState = CODE_WRONG_TYPE
    return
  end
  if not leaseValue then
    leaseState = CODE_ABSENT
    return
  end

  local text = leaseValue
  leaseState = CODE_HELD
  if sub(text, 1, #BROKEN_PREFIX) == BROKEN_PREFIX then
    leaseState = CODE_BROKEN
    text = sub(text, #BROKEN_PREFIX + 1)
  end

  if text == HOLDER_READERS or text == HOLDER_READERS_V1 then
    local key = keyPrefix .. 'shared'
    if text == HOLDER_READERS_V1 then
      key = keyPrefix .. 'readers'
    end
    if typedCall('ZCARD', key) then
      holder = text
      readersKey = key
    else
      leaseState = CODE_WRONG_TYPE
    end
    return
  end

  local id, token, rest = match(text, '^([0-9a-f]+):(%d+)(.*)')
  if not id or #id ~= ID_LENGTH or #token > MAX_DIGITS or token + 0 >= MAX_EXACT or find(rest, '^[^ ]') then
    leaseState = CODE_FOREIGN
    return
  end
  holder = id
  leaseToken = token
  if rest ~= ' ' then
    ownerSuffix = rest
  end
end

-- Changes the value of the lease, and keeps its expiry. Without XX, a key that expires during the
-- script, as it can on Kvrocks, would come back and last for ever.
local function rewriteLease(value)
  local stored = tryCall('SET', leaseKey, value, 'KEEPTTL', 'XX')
  if not stored or not stored.err then
    return
  end
  local left = call('PTTL', leaseKey) -- Redis 5 lacks KEEPTTL
  if left == PTTL_NO_EXPIRY then
    call('SET', leaseKey, value, 'XX')
  else
    call('SET', leaseKey, value, 'XX', 'PX', digits(math.max(left, 1)))
  end
end

-- Stores a lease that lasts until expires at least. Redis before 6.2 lacks SET PXAT.
local function storeLease(value, expires)
  call('SET', leaseKey, value, 'PX', digits(math.max(expires - now, 1)))
end

-- Replaces ZADD GT, which Redis before 6.2 lacks. old is the member's score, if the caller has read it.
local function raiseScore(key, score, member, old)
  old = old or call('ZSCORE', key, member)
  if not old or old + 0 <= score + 0 then
    call('ZADD', key, score, member)
  end
end

-- Reports whether a reader could be added: the name has no lease, or unbroken ones of readers.
local function hasRoomForReader()
  local shared = leaseState == CODE_HELD and holder == HOLDER_READERS
  return shared or leaseState == CODE_ABSENT
end

-- Reports whether the lease id has the name, and is not broken.
local function owns(id)
  if leaseState ~= CODE_HELD then
    return false
  end
  if not readersKey then
    return holder == id
  end
  if holder ~= HOLDER_READERS then
    return false
  end
  local expires = call('ZSCORE', readersKey, id) or -1
  return expires + 0 >= now
end

-- Removes the members of a sorted set whose time is over, and returns them.
local function removeExpired(key)
  local expired = call('ZRANGEBYSCORE', key, '-inf', digits(now - 1))
  for _, member in ipairs(expired) do
    call('ZREM', key, member)
  end
  return expired
end

-- Makes a shared name expire with its last reader. Without a reader it is free at once.
local function expireWithLastReader()
  local ownersKey = keyPrefix .. 'owners'
  for _, id in ipairs(removeExpired(readersKey)) do
    tryCall('HDEL', ownersKey, id)
  end
  local lastEnd = call('ZRANGE', readersKey, '-1', '-1', 'WITHSCORES')[2]
  if lastEnd then
    local left = digits(math.max(lastEnd - now, 1))
    call('PEXPIRE', leaseKey, left)
    call('PEXPIRE', readersKey, left)
    tryCall('PEXPIRE', ownersKey, left)
  else
    call('DEL', leaseKey, ownersKey)
    leaseState = CODE_ABSENT
  end
end

-- Lets id share the name until expires at least. value has the form of an exclusive lease, and supplies
-- the owner. It is nil for an extension.
local function addReader(id, expires, value)
  if leaseState == CODE_ABSENT then
    storeLease(HOLDER_READERS, expires + 1)
    leaseState = CODE_HELD
    holder = HOLDER_READERS
    readersKey = keyPrefix .. 'shared'
    call('DEL', readersKey, keyPrefix .. 'owners') -- earlier readers lost the name with its key
  end
  raiseScore(readersKey, expires, id)
  local entry = value and match(value, '^[^:]*:(%d+ .+)')
  if entry then
    pcall(call, 'HSET', keyPrefix .. 'owners', id, entry)
  end
  expireWithLastReader()
end

-- Reports whether the lease, which has left ms left, may have been granted under another limit than
-- the caller's MaxTTL.
local function mayExceedMaxTTL(left)
  -- Only a caller whose configuration the node shows is known to have the right MaxTTL, and a self-stored
  -- one, which begins with 0, does not limit best effort. A plain key may belong to another namespace.
  local guard = ARGV[ARG_GUARD]
  if not find(guard, '^[^|]*|[1-9]') or typedCall('GET', KEYS[KEY_GUARD]) ~= guard or ARGV[ARG_KEYS] == KEYS_PLAIN then
    return true
  end
  -- Until that configuration became binding, best effort allowed any TTL.
  local adopted = match(typedCall('GET', namespace .. 'adopted') or '', '^%d+$')
  if not adopted or left < 0 then
    return false
  end
  if readersKey then -- the tokens of readers are not stored
    return (now + left - LONGEST_TTL) * 1000 <= adopted + 0
  end
  return leaseToken + 0 <= adopted + 0
end

-- Shortens a lease of ours to MaxTTL if it has more left only because the clock went back.
-- Returns the ms that the lease has left.
local function cutToMaxTTL()
  local left = call('PTTL', leaseKey)
  local maxTTL = tonumber(ARGV[ARG_MAX_TTL])
  if left >= 0 and left <= maxTTL + CLOCK_SLACK or mayExceedMaxTTL(left) then
    return left
  end
  call('PEXPIRE', leaseKey, ARGV[ARG_MAX_TTL])
  if readersKey then
    local expires = digits(now + maxTTL)
    for _, id in ipairs(call('ZRANGEBYSCORE', readersKey, expires, '+inf')) do
      call('ZADD', readersKey, expires, id)
    end
    call('PEXPIRE', readersKey, ARGV[ARG_MAX_TTL])
    tryCall('PEXPIRE', keyPrefix .. 'owners', ARGV[ARG_MAX_TTL])
  end
  return maxTTL
end

local NO_RECORD = -1 -- below every token

-- Returns the ms left, the token and the owner suffix of a record or a mark: see kept.lua. The
-- token is NO_RECORD if there is none, and 0 if it cannot be read.
local function readRecord(key)
  local left = call('PTTL', key)
  if left == PTTL_NO_KEY then
    return left, NO_RECORD
  end
  local token, rest = match(typedCall('GET', key) or '', '^(%d+)(.*)')
  if not token or #token > MAX_DIGITS or token + 0 >= MAX_EXACT or find(rest, '^[^ ]') then
    return left, 0, ''
  end
  return left, token + 0, rest
end

-- The options of describeHolder.
local OR_KEPT = true     -- a kept name without a lease counts as held
local WITHOUT_CUT = true -- a lease above MaxTTL stays as it is

-- Returns the code that says who has the name, and the end of the answer, from " <ms left>" on.
local function describeHolder(orKept, withoutCut)
  if leaseState == CODE_FOREIGN then
    return leaseState, format(' %.0f 0 0 ', call('PTTL', leaseKey)) .. redis.sha1hex(leaseValue)
  end
  if leaseState == CODE_HELD or leaseState == CODE_BROKEN then
    local left
    if withoutCut then
      left = call('PTTL', leaseKey)
    else
      left = cutToMaxTTL()
    end
    local readers = '0'
    if holder == HOLDER_READERS then
      readers = digits(call('ZCOUNT', readersKey, digits(now), '+inf'))
    end
    return leaseState, ' ' .. digits(left) .. ' ' .. leaseToken .. ' ' .. readers .. ' ' .. holder .. ownerSuffix
  end
  if orKept and leaseState == CODE_ABSENT then
    local left, token, owner = readRecord(keyPrefix .. 'kept')
    if token ~= NO_RECORD then
      return CODE_HELD, format(' %.0f %.0f 0 ' .. HOLDER_KEPT, left, token) .. owner
    end
  end
  return leaseState, ''
end

-- Returns the counter of the shard in digits, or nil if it is not a valid counter.
local function readCounter()
  local score = typedCall('ZSCORE', namespace .. 'counters', shard)
  if score == nil then
    return nil
  end
  if not score then
    return '0'
  end
  local n = score + 0
  if n >= 0 and n < MAX_EXACT - 1 and n % 1 == 0 then
    return match(score, '^%d+$') or digits(n)
  end
  return nil
end
