-- The operations that count: acquire, raise, replace and join. Each raises the counter of the
-- name's shard to its token, and answers with the counter from before. KEYS, ARGV and reply are
-- those of call.lua.

local COUNTING_OPS = OP_ACQUIRE .. OP_ACQUIRE_SHARED .. OP_RAISE .. OP_REPLACE .. OP_JOIN .. OP_JOIN_SHARED
local ANSWER_BAD_COUNTER = CODE_FAILED .. ' bad counter'

-- Carries out one of COUNTING_OPS, and returns its answer.
local countingOperation

if find(ops, '[' .. COUNTING_OPS .. ']') then -- other calls save the time to make these functions
  -- Each of the next five functions does the part of its operation that comes before the count.
  -- It returns the code and the flags of the answer. If the operation must not count, it returns
  -- a whole answer and no flags.

  -- Does the same as the plain commands of a frame. It needs no readLease. It does not rely on NX:
  -- see framesWork in internal/redis/redisnode/features.go.
  local function acquire(id, ttl, expires, value)
    local flags = call('EXISTS', keyPrefix .. 'queue') * FLAG_QUEUED
    if call('EXISTS', keyPrefix .. 'trace') == 1 then
      flags = flags + FLAG_TRACED
    else
      setWriterTrace(nextTrace(nil, id, sub(value, ID_LENGTH + 2), expires + 0, ttl + 0))
      flags = flags + call('EXISTS', keyPrefix .. 'traces') * FLAG_TRACED
    end
    if call('EXISTS', leaseKey) == 1 then
      return CODE_REFUSED, flags
    end
    if now > expires + 0 then
      return CODE_STALE, flags
    end
    storeLease(value, expires)
    return CODE_GRANTED, flags
  end

  local function acquireShared(id, ttl, expires, place, record)
    if hasWriterAhead(place) then
      return CODE_REFUSED, FLAG_QUEUED
    end
    if hasRoomForReader() then
      disputeForReader()
    end
    if not hasRoomForReader() then
      return CODE_REFUSED, NO_FLAGS
    end
    addTracedReader(id, id, expires, ttl, record)
    return CODE_GRANTED, NO_FLAGS
  end

  local function raise(id, token, ttl)
    if not owns(id) then
      return holderAnswer()
    end
    allowWritesWithoutMemory()
    if not readersKey then
      disputeRecord()
      if disputeLeases(id) then
        return holderAnswer()
      end
      rewriteLease(id .. ':' .. token .. ownerSuffix)
      traceWriter(id, leaseValue, now + math.max(call('PTTL', leaseKey), 0), ttl)
    end
    return CODE_DONE, NO_FLAGS
  end

  local function replace(id, ttl, expires, value)
    local newID = match(value, '^[^:]*')
    if not owns(id) then
      id = newID -- the operation may be a repetition
    end
    if not owns(id) then
      return holderAnswer()
    end
    allowWritesWithoutMemory()
    cutToMaxTTL()
    if readersKey then
      local oldEnd = call('ZSCORE', readersKey, id) + 0
      addTracedReader(id, newID, math.max(oldEnd, expires + 0), ttl, sub(value, ID_LENGTH + 2))
      if id ~= newID then
        call('ZREM', readersKey, id)
        tryCall('HDEL', keyPrefix .. 'owners', id)
      end
    else
      rewriteLease(value)
      extendUntil(newID, expires, ttl, id)
    end
    return CODE_GRANTED, NO_FLAGS
  end

  local function join(id, ttl, expires, value, isReader)
    if owns(id) then
      extendUntil(id, expires, ttl)
      return CODE_DONE, NO_FLAGS
    elseif isReader and isBarred(HOLDER_READERS) then
      return CODE_BARRED
    end
    endDispute(isReader)
    if leaseState ~= CODE_ABSENT and not (isReader and hasRoomForReader()) then
      return holderAnswer()
    end
    addLease(isReader, id, value, expires, ttl)
    return CODE_DONE, NO_FLAGS
  end

  function countingOperation(op, id, token, ttl, expires, valueOrPlace, readerOwner)
    -- OP_ACQUIRE must act like plain commands, which check nothing first. OP_RAISE has no expiry.
    if op ~= OP_ACQUIRE and op ~= OP_RAISE and now > tonumber(expires) then
      return CODE_STALE
    end
    local counter = readCounter()
    if not counter and op ~= OP_ACQUIRE then
      return ANSWER_BAD_COUNTER
    end

    local answer, flags
    if op == OP_ACQUIRE then
      answer, flags = acquire(id, ttl, expires, valueOrPlace)
    elseif op == OP_ACQUIRE_SHARED then
      answer, flags = acquireShared(id, ttl, expires, valueOrPlace, readerOwner == '' and token or token .. ' ' .. readerOwner)
    elseif op == OP_RAISE then
      answer, flags = raise(id, token, ttl)
    elseif op == OP_REPLACE then
      answer, flags = replace(id, ttl, expires, valueOrPlace)
    else
      answer, flags = join(id, ttl, expires, valueOrPlace, op == OP_JOIN_SHARED)
    end
    if not flags then
      return answer
    end

    raiseScore(namespace .. 'counters', token, shard, counter)
    if not counter then
      return ANSWER_BAD_COUNTER
    end
    if op == OP_ACQUIRE_SHARED then
      local writerMayGo = flags == FLAG_QUEUED and leaseState == CODE_ABSENT
      if droppedPlace or writerMayGo then
        pcall(wake, CLEARED_FOR_NONE)
      end
    end
    if op == OP_ACQUIRE or op == OP_ACQUIRE_SHARED or op == OP_RAISE then
      flags = flags + call('EXISTS', keyPrefix .. 'kept') * FLAG_KEPT
    end
    return format('%s %d %s 0', answer, flags, counter)
  end
end
