-- The operations extend, release, inspect, probe and break. Each returns its answer. KEYS, ARGV and reply
-- are those of call.lua.

-- Returns the answer that says who has the name. The options are those of describeHolder.
local function holderAnswer(orKept, withoutCut)
  local code, details = describeHolder(orKept, withoutCut)
  return code .. NUMBERS_NONE .. details
end

local function recall()
  leaseState = CODE_ABSENT -- a recall looks past the lease
  return describeDisputedRecord() or holderAnswer(OR_KEPT, WITHOUT_CUT)
end

-- Returns the answer, and the traces of readers if it describes those.
local function inspect()
  if leaseState ~= CODE_ABSENT then
    return holderAnswer(OR_KEPT, WITHOUT_CUT)
  end
  local answer, traces = describeDisputedLeases()
  return answer or recall(), traces
end

-- An inspection whose answer ends with the owners of the oldest readers: see protocol.ParseReaderOwners.
local function inspectReaders()
  local answer, traces = inspect()
  local ids, entries = {}, {}
  if traces then
    for i = 1, math.min(#traces, MAX_READERS_EXAMINED) do
      ids[i], entries[i] = traces[i].id, traces[i].record
    end
  elseif holder == HOLDER_READERS then
    ids = call('ZRANGEBYSCORE', readersKey, digits(now), '+inf', 'LIMIT', '0', digits(MAX_READERS_EXAMINED))
    entries = #ids > 0 and tryCall('HMGET', keyPrefix .. 'owners', unpack(ids)) or {} -- an error has no entries
  else
    return answer
  end
  local readers = {}
  for i, id in ipairs(ids) do
    local token, owner = match(entries[i] or '', '^(%d+) (.+)')
    if token then
      readers[#readers + 1] = {token = token + 0, id = id, owner = owner}
    end
  end
  table.sort(readers, function(a, b)
    return a.token < b.token or a.token == b.token and a.id < b.id
  end)
  local list = ''
  for i = 1, math.min(#readers, MAX_READER_OWNERS) do
    list = list .. #readers[i].owner .. ' ' .. readers[i].owner
  end
  return answer .. ' ' .. list
end

-- Makes a lease that id owns last until expires at least. The caller relies on it for ttl ms. oldID is the id that an
-- exclusive lease had until now.
local function extendUntil(id, expires, ttl, oldID)
  if readersKey then
    allowWritesWithoutMemory()
    addTracedReader(id, id, expires, ttl)
    return
  end
  local failure = extendKey(leaseKey, digits(expires - now))
  if failure then
    error(failure, 0)
  end
  traceWriter(oldID or id, leaseValue, expires, ttl)
end

-- The part of a release that concerns the queue. place may be empty. clearedFrom is as for wake,
-- or nil if the release has not freed the name. Reports whether a waiter was woken.
local function leaveAndWake(place, clearedFrom)
  local ticket
  if place ~= '' and clearedFrom == CLEARED_FOR_ALL then
    ticket = CLEARED_FOR_ALL -- the real ticket could clear no more
  elseif place ~= '' then
    ticket = typedCall('ZSCORE', keyPrefix .. 'queue', place)
  end
  local removed = ticket and removePlace(place)
  if removed and find(place, '^[^ ]+ [^ ]+ ' .. MODE_EXCLUSIVE) then
    clearedFrom = ticket + 0 -- the readers behind this writer no longer wait for it
  elseif removed and not clearedFrom and leaseState == CODE_ABSENT then
    clearedFrom = CLEARED_FOR_NONE
  end
  return clearedFrom and wake(clearedFrom)
end

-- place is nil for OP_RELEASE.
local function release(id, place)
  local code = CODE_DONE
  local details = ''
  local clearedFrom
  local wasWriter = not readersKey and holder == id
  if id ~= '' then
    deleteTrace(id, readersKey, wasWriter)
  end
  local wasReader = readersKey and call('ZREM', readersKey, id) == 1
  if wasReader then
    tryCall('HDEL', keyPrefix .. 'owners', id)
    expireWithLastReader()
    if leaseState == CODE_ABSENT and leaseValue == HOLDER_READERS then
      clearedFrom = CLEARED_FOR_NONE -- the name was open to readers before
    elseif leaseState == CODE_ABSENT then
      clearedFrom = CLEARED_FOR_ALL
    end
  elseif wasWriter then
    call('DEL', leaseKey, place and leaseKey or keyPrefix .. 'trace')
    leaseState = CODE_ABSENT
    clearedFrom = CLEARED_FOR_ALL
  else
    code, details = describeHolder(OR_KEPT)
  end

  -- The queue is only advice, so an error in it does not fail the release.
  local ok, woke = pcall(leaveAndWake, place or '', clearedFrom)
  if ok and woke then
    return code .. NUMBERS_WOKE .. details
  end
  return code .. NUMBERS_NONE .. details
end

local function probe(isReader)
  local answer = holderAnswer(OR_KEPT)
  local takenForWriter = not isReader and leaseState ~= CODE_ABSENT
  if not isOpen() or takenForWriter then
    return answer
  end
  local waiter
  if isReader then
    waiter = firstListening('writers')
  else
    waiter = firstListening('queue')
  end
  if droppedPlace then
    wake(CLEARED_FOR_NONE)
  end
  if not waiter then
    return CODE_TURN
  end
  if leaseState == CODE_ABSENT then
    return CODE_WAITING
  end
  return answer
end

local function breakLease(id, atOnce)
  allowWritesWithoutMemory()
  call('SET', keyPrefix .. 'barred:' .. id, '1', 'PX', ARGV[ARG_MAX_TTL])
  if leaseState == CODE_ABSENT then
    disputeLeases()
  end
  if holder ~= id then
    return holderAnswer()
  end
  cutToMaxTTL()
  if atOnce then
    call('DEL', leaseKey, readersKey or leaseKey, keyPrefix .. 'owners', keyPrefix .. 'trace')
    for _, t in ipairs(readTraces(keyPrefix .. 'traces', FIRST_READER_SCORE, '+inf')) do
      removeTrace(t)
    end
    leaseState = CODE_ABSENT
    pcall(wake, CLEARED_FOR_ALL)
  elseif leaseState == CODE_HELD then
    rewriteLease(BROKEN_PREFIX .. leaseValue)
  end
  return CODE_DONE
end
