-- The operation reclaim, by which a holder stores its lease on a node that has lost it. KEYS, ARGV
-- and reply are those of call.lua.

local RECLAIM_OPS = OP_RECLAIM .. OP_RECLAIM_SHARED

-- Carries out one of RECLAIM_OPS, and returns its answer.
local reclaim

if find(ops, '[' .. RECLAIM_OPS .. ']') then -- other calls save the time to make this function
  function reclaim(isReader, id, below, ttl, expires, value)
    if now > expires + 0 then
      return CODE_STALE
    end
    local counter = readCounter()
    if not counter then
      return ANSWER_BAD_COUNTER
    end
    if owns(id) then
      extendUntil(id, expires, ttl)
      return CODE_DONE
    end
    if isReader and isBarred(HOLDER_READERS) then
      return CODE_BARRED
    end
    if counter + 0 >= below + 0 then
      return holderAnswer()
    end

    allowWritesWithoutMemory()
    -- A rival with a smaller token had ended before this lease began. The tokens of readers are not
    -- stored, but the counter covers them.
    local token = match(value, '^[^:]*:(%d+)')
    local outdatedLease = holder and not readersKey and holder ~= id and leaseToken + 0 < token + 0
    local outdatedReaders = readersKey and not isReader and counter + 0 < token + 0
    if outdatedLease or outdatedReaders then
      call('DEL', leaseKey)
      readLease()
    end
    if leaseState ~= CODE_ABSENT and not (isReader and hasRoomForReader()) then
      return holderAnswer()
    end
    addLease(isReader, id, value, expires, ttl)
    return CODE_DONE
  end
end
