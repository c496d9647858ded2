-- The fast path answers the extensions that lead the call, and the releases directly after them.
-- It stops at the first one that does not find its exclusive lease. KEYS, ARGV and reply are those of call.lua.

local FAST_ARGS = 2 -- how many arguments each of these operations has
local ARG_FIRST_TTL = 6
local ARG_FIRST_ID = 7
local MAX_UNPACK = 1000 -- unpack has a limit

local _, lastExtend = find(ops, '^' .. OP_EXTEND .. '*')
local _, lastFast = find(ops, '^' .. OP_EXTEND .. '*' .. OP_RELEASE .. '*')
if lastFast > MAX_UNPACK then
  lastFast = MAX_UNPACK
end

-- Extensions are fast only if the node votes under the expected guard, and no lease is barred.
if lastExtend > 0 then
  local guardOK = true
  if not bestEffort then
    local expected = ARGV[ARG_GUARD]
    -- The pattern matches a guard that has a configuration and no quarantine.
    guardOK = tryCall('GET', KEYS[KEY_GUARD]) == expected and find(expected, '^[^:|]+:%d+|[^-]')
  end
  local barredKeys = {}
  for i = 1, math.min(lastExtend, lastFast) do
    local id = ARGV[ARG_FIRST_ID + FAST_ARGS * (i - 1)]
    barredKeys[i] = beforeLease .. KEYS[KEY_GUARD + i] .. afterLease .. 'barred:' .. id
  end
  if not guardOK or tryCall('EXISTS', unpack(barredKeys)) ~= 0 then
    lastFast = 0
  end
end

-- Releases are fast only if no client waits for any of their names.
if lastFast > lastExtend then
  local queueKeys = {}
  for i = lastExtend + 1, lastFast do
    queueKeys[i - lastExtend] = beforeLease .. KEYS[KEY_GUARD + i] .. afterLease .. 'queue'
  end
  if tryCall('EXISTS', unpack(queueKeys)) ~= 0 then
    lastFast = lastExtend
  end
end

local traceKeys = {}
for i = 1, lastFast do
  traceKeys[i] = beforeLease .. KEYS[KEY_GUARD + i] .. afterLease .. 'trace'
end
local values, traces = {}, {}
if lastFast > 1 and ARGV[ARG_KEYS] == KEYS_MERGED then
  values = tryCall('MGET', unpack(KEYS, KEY_GUARD + 1, KEY_GUARD + lastFast)) -- an error has no entries
  traces = lastExtend > 1 and tryCall('MGET', unpack(traceKeys, 1, math.min(lastExtend, lastFast))) or traces
end

-- The time in ms. It is read before any key is extended, so that no trace expires later than its lease.
local now = lastExtend > 0 and math.floor(readClock() / 1000)

-- Extends a lease and its trace, and reports whether it did. It leaves a trace that lasts longer to dispatch.lua.
local extendWriter
if lastExtend > 0 then
  local lastTTL, afterID, keptFor -- most leases have the same TTL
  function extendWriter(key, value, traceKey, trace, id, ttl)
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
end

local seen = {} -- after an operation on a key, its values are out of date
local doomed = {}
for i = 1, lastFast do
  local key = KEYS[KEY_GUARD + i]
  local id = ARGV[ARG_FIRST_ID + FAST_ARGS * (i - 1)]
  local value = values[i] or tryCall('GET', key)
  if type(value) ~= 'string' or match(value, '^([^:]*):%d') ~= id or seen[key] then
    break
  end
  seen[key] = true
  if i > lastExtend then
    local last = 2 * (i - lastExtend)
    doomed[last - 1] = key
    doomed[last] = traceKeys[i]
  elseif not extendWriter(key, value, traceKeys[i], traces[i] or tryCall('GET', traceKeys[i]), id, ARGV[ARG_FIRST_TTL + FAST_ARGS * (i - 1)]) then
    break -- dispatch.lua tries again, and reports any error
  end
  reply[i] = CODE_DONE
end

-- One command deletes all. If it fails, dispatch.lua tries each release again, and reports the error.
if #doomed > 0 and type(tryCall('DEL', unpack(doomed))) ~= 'number' then
  reply = {unpack(reply, 1, lastExtend)}
end
if #reply == #ops then
  return #reply
end
