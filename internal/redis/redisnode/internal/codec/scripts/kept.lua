-- The operations on kept names: keep, copy and free. KEYS, ARGV and reply are those of call.lua.
--
-- "kept" is the record, "<token>[ <owner>]". "freed" is the mark: the token up to which records no
-- longer count. The index has each name until both have ended.

local KEPT_OPS = OP_KEEP .. OP_COPY .. OP_FREE

-- Carries out one of KEPT_OPS, and returns its answer.
local keptOperation

if find(ops, '[' .. KEPT_OPS .. ']') then -- other calls save the time to make this function
  function keptOperation(op, id, token, ttl, value, dated)
    if op == OP_KEEP and not owns(id) then
      return holderAnswer()
    end
    token = token + 0
    ttl = ttl + 0
    local recordKey = keyPrefix .. 'kept'
    local markKey = keyPrefix .. 'freed'
    local recordLeft, recordToken = readRecord(recordKey)
    local markLeft, markToken = readRecord(markKey)
    local trace = readRecordTrace()
    local traceToken = trace and match(trace.record, '^%d+') + 0
    allowWritesWithoutMemory()

    if op == OP_FREE then
      local deleted = recordToken <= token and call('DEL', recordKey) == 1
      if trace and traceToken <= token then
        removeTrace(trace)
      end
      if deleted then
        pcall(wake, CLEARED_FOR_ALL)
      end
      storeIndexed(markKey, digits(math.max(markToken, token)), math.max(markLeft, ttl))
      return CODE_DONE
    end

    -- The caller still holds the lease, so a larger token predates a backward clock jump.
    if op == OP_KEEP and recordToken > token then
      call('DEL', recordKey)
      recordToken = NO_RECORD
    end
    if op == OP_KEEP and markToken > token then
      call('DEL', markKey)
      markToken = NO_RECORD
    end

    if markToken >= token or recordToken > token then
      return CODE_REFUSED
    end
    local lasts = recordToken == token and math.max(recordLeft, ttl) or ttl
    storeIndexed(recordKey, value, lasts)
    local t = nextTrace(traceToken == token and trace, HOLDER_KEPT, value, now + lasts, ttl)
    t.expires = now + lasts -- the record may have been deleted since its last trace
    if dated == RECORD_DATED then
      t.clocks = match(t.clocks, '^%d+ [^ ]+') .. ' 0'
    end
    traceRecord(trace, t)
    return CODE_DONE
  end
end
