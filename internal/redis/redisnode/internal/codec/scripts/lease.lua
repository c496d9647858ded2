-- Helpers for the lease of a name, its readers and its counter. KEYS, ARGV and reply are those of
-- call.lua.
--
-- An exclusive lease is "<id>:<token>[ <owner>]". A shared name holds HOLDER_READERS until its
-- last reader ends, and the readers are in a sorted set by their ends. BROKEN_PREFIX goes before
-- either.
--
-- The hash "owners" has "<token> <owner>" for the id of each reader. It is only for display, so an
-- error in it never fails an operation.

-- The lease of the current name. readLease sets these.
local leaseValue  -- the string under leaseKey, if there is one
local leaseState  -- CODE_ABSENT, CODE_HELD, CODE_BROKEN, CODE_FOREIGN or CODE_WRONG_TYPE
local holder      -- the id of the lease, HOLDER_READERS or HOLDER_READERS_V1; else nil
local leaseToken  -- in digits
local ownerSuffix -- " <owner>", or empty
local readersKey  -- nil unless the name is shared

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
  leaseValue = value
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
    call('DEL', leaseKey, ownersKey, keyPrefix .. 'trace') -- only a refused writer has a trace beside readers
    leaseState = CODE_ABSENT
  end
end

-- Lets id share the name until expires at least, and returns when its lease ends. record is "<token>[ <owner>]", or nil for
-- an extension.
local function addReader(id, expires, record)
  if leaseState == CODE_ABSENT then
    storeLease(HOLDER_READERS, expires + 1)
    leaseState = CODE_HELD
    holder = HOLDER_READERS
    readersKey = keyPrefix .. 'shared'
    call('DEL', readersKey, keyPrefix .. 'owners') -- earlier readers lost the name with its key
  end
  local ends = raiseScore(readersKey, digits(expires + 0), id)
  if record and find(record, ' .') then
    pcall(call, 'HSET', keyPrefix .. 'owners', id, record)
  end
  expireWithLastReader()
  return ends
end

-- Does the same as addReader for a reader that relies on its lease for ttl ms, and stores its trace. oldID is the id
-- that the lease had.
local function addTracedReader(oldID, id, expires, ttl, record)
  local old = readReaderTrace(oldID, readersKey)
  local ends = addReader(id, expires, record)
  local t = nextTrace(old, id, record or old and old.record or '0', ends, ttl + 0)
  t.expires = ends -- by which readReaderTrace finds it
  replaceTrace(old, t)
end

-- Stores a lease that the name has room for, with its trace. value has the form of an exclusive lease.
local function addLease(isReader, id, value, expires, ttl)
  if isReader then
    addTracedReader(id, id, expires, ttl, sub(value, ID_LENGTH + 2))
  else
    storeLease(value, expires)
    traceWriter(id, value, expires, ttl)
  end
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
    local expires = now + maxTTL
    for _, id in ipairs(call('ZRANGEBYSCORE', readersKey, digits(expires), '+inf')) do
      call('ZADD', readersKey, digits(expires), id)
    end
    for _, t in ipairs(readTraces(keyPrefix .. 'traces', digits(expires + 1), '+inf')) do
      t.expires = expires -- by which readReaderTrace finds it
      replaceTrace(t, t)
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

-- Stores a record or a mark, and lists the name in the index for as long.
local function storeIndexed(key, value, ttl)
  raiseScore(namespace .. 'kept', digits(now + ttl), currentName())
  outlast(namespace .. 'kept', ttl)
  call('SET', key, value, 'PX', digits(ttl))
end

-- Reports whether a break has barred the lease id, or for HOLDER_READERS the joins of all readers.
local function isBarred(id)
  return call('EXISTS', keyPrefix .. 'barred:' .. id) == 1
end

-- Reports whether the broken lease of the name was put back by a taker, and not broken by an operator.
local function wasPutBack()
  local t
  if readersKey then
    local last = call('ZRANGE', readersKey, '-1', '-1')[1]
    t = last and readReaderTrace(last, readersKey)
  else
    t = readWriterTrace()
  end
  return t and t.disputed and (readersKey or t.id == holder) and not isBarred(holder)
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
    local code = leaseState == CODE_BROKEN and wasPutBack() and CODE_DISPUTED or leaseState
    return code, ' ' .. digits(left) .. ' ' .. leaseToken .. ' ' .. readers .. ' ' .. holder .. ownerSuffix
  end
  if orKept and leaseState == CODE_ABSENT then
    local left, token, owner = readRecord(keyPrefix .. 'kept')
    if token ~= NO_RECORD then
      local t = readRecordTrace()
      local code = t and t.disputed and match(t.record, '^%d+') + 0 == token and CODE_DISPUTED or CODE_HELD
      return code, format(' %.0f %.0f 0 ' .. HOLDER_KEPT, left, token) .. owner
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
