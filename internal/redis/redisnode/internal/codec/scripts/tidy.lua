-- The operation tidy, which deletes the traces that no release deletes. KEYS, ARGV and reply are those of call.lua.

-- Carries out OP_TIDY, and returns its answer.
local tidy

if find(ops, OP_TIDY, 1, true) then -- other calls save the time to make these functions
  -- Removes up to limit names that are due from one of the namespace's indexes, and returns them.
  local function takeDue(index, limit)
    local names = call('ZRANGEBYSCORE', namespace .. index, '-inf', digits(now), 'LIMIT', '0', limit)
    for _, name in ipairs(names) do
      call('ZREM', namespace .. index, name)
    end
    return names
  end

  -- Returns after how many ms the trace t is to be judged again, or nil if it is over. store replaces t by another trace.
  local function judge(t, store)
    if now <= t.expires then
      return t.expires + 1 - now
    end
    t.left = timeLeft(t)
    if t.left == 0 then
      return nil
    elseif onlyUptimeObjects(t) then
      store(disputedTrace(t))
    end
    return math.max(t.left, now - t.expires) -- a holder's clock may have been months ahead, so the wait doubles
  end

  -- Deletes the ended traces of the name, and lists it again if others remain. Reports whether it is still due.
  local function tidyName()
    local writer = readWriterTrace()
    local due = writer and judge(writer, setWriterTrace)
    if writer and not due then
      call('DEL', keyPrefix .. 'trace')
    end
    local traces = readTraces(keyPrefix .. 'traces', RECORD_SCORE, '+inf', 'LIMIT', '0', TIDY_AT_ONCE)
    for _, t in ipairs(traces) do
      local after = judge(t, function(new) replaceTrace(t, new) end)
      if not after then
        removeTrace(t)
        after = #traces == TIDY_AT_ONCE + 0 and 0 -- more may follow these
      end
      due = after and math.min(due or after, after) or due
    end
    if due then
      listAsExpiring(due)
    end
    return due == 0
  end

  function tidy(ttl, limit)
    -- A server that is out of memory must still list a trace that has just fitted, but no name that it has refused.
    if not pcall(listAsExpiring, ttl) and call('EXISTS', keyPrefix .. 'trace', keyPrefix .. 'traces') > 0 then
      allowWritesWithoutMemory()
      listAsExpiring(ttl)
    end
    if limit == '0' then
      return CODE_DONE
    end
    local ended, names = takeDue('kept', limit), takeDue('expiring', limit)
    local more = math.max(#ended, #names) == limit + 0
    for _, name in ipairs(names) do
      keyPrefix = namespace .. '{' .. name .. '}:'
      more = tidyName() or more
    end
    return more and CODE_WAITING or CODE_DONE
  end
end
