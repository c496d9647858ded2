-- The fast path for the extensions that lead the call. It stops at the first one that does not find its exclusive lease,
-- and otherwise passes the releases after them to releases.lua. KEYS, ARGV and reply are as call.lua describes them.

local ARG_FIRST_TTL = 6

-- The files after this one use these, too.
local bestEffort = sub(ARGV[ARG_GUARD], 1, 2) == ANY_INCARNATION .. ':' -- then the guard is not checked
local now -- the time in ms, once it has been read

-- Makes a key last for ttl ms at least, and returns the error if that fails. Kvrocks and Redis before 7
-- lack the option GT. On Kvrocks a key can also expire while a script runs.
local function extendKey(key, ttl)
  if type(tryCall('PEXPIRE', key, ttl, 'GT')) == 'number' then
    return nil
  end
  local left = tryCall('PTTL', key)
  if type(left) == 'table' then
    return left
  elseif left == PTTL_NO_EXPIRY or left >= ttl + 0 then
    return nil
  end
  local extended = tryCall('PEXPIRE', key, ttl)
  if extended == 0 then
    return 'the lease has just expired'
  end
  return extended ~= 1 and extended
end

-- Reports whether the node votes under the expected guard, and none of the first count leases is barred.
local function mayExtend(count)
  local expected = ARGV[ARG_GUARD]
  -- The pattern matches a guard that has a configuration and no quarantine.
  if not bestEffort and not (tryCall('GET', KEYS[KEY_GUARD]) == expected and find(expected, '^[^:|]+:%d+|[^-]')) then
    return false
  end
  local barredKeys = {}
  for i = 1, count do
    local id = ARGV[ARG_FIRST_ID + FAST_ARGS * (i - 1)]
    barredKeys[i] = beforeLease .. KEYS[KEY_GUARD + i] .. afterLease .. 'barred:' .. id
  end
  return tryCall('EXISTS', unpack(barredKeys)) == 0
end

local _, lastExtend = find(ops, '^' .. OP_EXTEND .. '*')
lastExtend = math.min(lastExtend, MAX_UNPACK)

if lastExtend > 0 and mayExtend(lastExtend) then
  local traceKeys = {}
  for i = 1, lastExtend do
    traceKeys[i] = beforeLease .. KEYS[KEY_GUARD + i] .. afterLease .. 'trace'
  end
  local values, traces = {}, {}
  if lastExtend > 1 and ARGV[ARG_KEYS] == KEYS_MERGED then
    values = tryCall('MGET', unpack(KEYS, KEY_GUARD + 1, KEY_GUARD + lastExtend)) -- an error has no entries
    traces = tryCall('MGET', unpack(traceKeys))
  end

  now = math.floor(readClock() / 1000) -- before any key is extended, so that no trace expires later than its lease

  -- Extends a lease and its trace, and reports whether it did. It leaves a trace that lasts longer to dispatch.lua.
  local lastTTL, afterID, keptFor -- most leases have the same TTL
  local function extendWriter(key, value, traceKey, trace, id, ttl)
    local oldID, oldExpires, oldTTL, wall, boot, uptime = match(type(trace) == 'string' and trace or '', '^(%x+) (%d+) (%d+) ' .. CLOCKS_PATTERN)
    local lastsLonger = oldID == id and (oldExpires - ttl > now or oldTTL - timeSince(wall, boot, uptime) > ttl + 0)
    if lastsLonger or extendKey(key, ttl) then
      return false
    end
    if ttl ~= lastTTL then
      lastTTL, afterID, keptFor = ttl, formatTrace({id = '', expires = now + ttl, ttl = ttl + 0, clocks = ARGV[ARG_CLOCKS], record = ''}, now)
    end
    tryCall('SET', traceKey, id .. afterID .. sub(value, ID_LENGTH + 2), 'PX', keptFor) -- see traceWriter
    return true
  end

  local seen = {} -- after an extension of a key, its trace is out of date
  for i = 1, lastExtend do
    local key = KEYS[KEY_GUARD + i]
    local id = ARGV[ARG_FIRST_ID + FAST_ARGS * (i - 1)]
    local value = values[i] or tryCall('GET', key)
    if type(value) ~= 'string' or match(value, '^([^:]*):%d') ~= id or seen[key] then
      break
    end
    seen[key] = true
    if not extendWriter(key, value, traceKeys[i], traces[i] or tryCall('GET', traceKeys[i]), id, ARGV[ARG_FIRST_TTL + FAST_ARGS * (i - 1)]) then
      break -- dispatch.lua tries again, and reports any error
    end
    answered = i
  end
  if answered == lastExtend then
    answered = releaseFrom(lastExtend + 1)
  end
  if answered == #ops then
    return answered
  end
end

local reply = {} -- dispatch.lua adds the remaining answers
for i = 1, answered do
  reply[i] = CODE_DONE
end
