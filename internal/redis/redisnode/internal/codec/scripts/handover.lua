-- The fast path for a lone release that wakes one writer, because the whole queue waits for it.
-- It changes nothing unless that writer gets the wake. KEYS, ARGV and reply are those of call.lua.

-- The files after this one use these, too.
local namespace = sub(KEYS[KEY_GUARD], 1, END_OF_NAMESPACE) -- with its colon
local wakePrefix = string.gsub(namespace, '^[^{]*', '%0wake:', 1) -- see protocol.Keyspace.Channel
now = now or math.floor(readClock() / 1000)

if ops == OP_RELEASE_AND_LEAVE or ops == OP_RELEASE then
  -- Returns true if it has released the lease. ownPlace is nil for OP_RELEASE.
  local function handOver(key, shard, id, ownPlace)
    local value = call('GET', key)
    local owned = value and sub(value, 1, ID_LENGTH) == id and find(value, '^:%d', ID_LENGTH + 1)
    if not owned then
      return false
    end

    -- The holder may still be first in the queue.
    local keyPrefix = beforeLease .. key .. afterLease
    local firstTwo = call('ZRANGE', keyPrefix .. 'queue', '0', '1')
    local place = firstTwo[1]
    if place == ownPlace then
      place = firstTwo[2]
    end
    local client, mode = match(place or '', '^[^ ]+ ([^ ]+) ([^ ]+)')
    if mode ~= MODE_EXCLUSIVE or ownPlace == '' or call('EXISTS', keyPrefix .. 'kept') == 1 then
      return false
    end

    local lifeLeft = (call('ZSCORE', namespace .. 'clients', client) or 0) - now
    local counter = call('ZSCORE', namespace .. 'counters', shard) or '0'
    local clientIsDead = lifeLeft < 0 or lifeLeft > QUEUE_TTL + CLOCK_SLACK
    if clientIsDead or find(counter, '%D') or counter + 1 >= MAX_EXACT then
      return false
    end

    local name = sub(keyPrefix, #namespace + 2, -3) -- between "{" and "}:"
    local listeners = call('PUBLISH', wakePrefix .. client, format('%s %d ', counter, #place) .. place .. name)
    if listeners == 0 then
      return false
    end
    local trace = ownPlace and tryCall('GET', keyPrefix .. 'trace')
    local traceGoes = not ownPlace or type(trace) == 'string' and sub(trace, 1, ID_LENGTH) == id
    call('DEL', key, traceGoes and keyPrefix .. 'trace' or key)
    if ownPlace then
      tryCall('ZREM', keyPrefix .. 'queue', ownPlace)
      tryCall('ZREM', keyPrefix .. 'writers', ownPlace)
    end
    return true
  end

  local ok, released = pcall(handOver, KEYS[KEY_GUARD + 1], ARGV[ARG_FIRST_OP], ARGV[ARG_FIRST_OP + 1], ARGV[ARG_FIRST_OP + 2])
  if ok and released then
    return CODE_DONE .. NUMBERS_WOKE
  end
end
