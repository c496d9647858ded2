-- Puts back a lease or a record that the server no longer has, but that has time left by the caller's clocks. KEYS, ARGV and
-- reply are those of call.lua.

-- Returns the traces of the expired leases that have time left, with that time in the field left. They are those of one
-- writer, or else of readers. The second result has the traces of readers that have no time left. The name has no lease,
-- or that of ownID.
local function judgeLeases(ownID)
  local writer = readWriterTrace()
  if writer and writer.id ~= ownID then
    writer.left = timeLeft(writer)
    if writer.left > 0 then
      writer.exclusive = true
      return {writer}, {}
    end
  end
  local disputed, ended = {}, {}
  for _, t in ipairs(readTraces(keyPrefix .. 'traces', FIRST_READER_SCORE, '+inf')) do
    t.left = timeLeft(t)
    table.insert(t.left > 0 and disputed or ended, t)
  end
  return disputed, ended
end

-- Returns the trace of the record, with the field left as in judgeLeases, if the record is gone.
local function judgeRecord()
  local t = readRecordTrace()
  if not t or call('EXISTS', keyPrefix .. 'kept') == 1 then
    return nil
  end
  t.left = timeLeft(t)
  return t
end

-- Reports whether t has time left only by the uptime. Either the caller's wall clock has jumped with the server's, or the
-- caller runs on a clone of the holder's machine. Every new clone begins at the same uptime, and would object again.
local function onlyUptimeObjects(t)
  local wall, boot, uptime = match(t.clocks, CLOCKS_PATTERN)
  return boot == ownBoot and uptime ~= '0' and ownWall - wall >= t.ttl - CLOCK_SLACK
end

-- Returns the trace of what is put back in place of t. It has the caller's clocks, so the caller puts it back only once.
-- But the uptime of another machine stays, because it protects the holder from the next step of that machine.
local function disputedTrace(t)
  local _, boot, uptime = match(t.clocks, CLOCKS_PATTERN)
  local clocks = ARGV[ARG_CLOCKS]
  if uptime == '0' or onlyUptimeObjects(t) then
    clocks = ownWall .. ' ' .. ownBoot .. ' 0'
  elseif boot ~= ownBoot then
    clocks = ownWall .. ' ' .. boot .. ' ' .. digits(uptime + t.ttl - t.left)
  end
  return {id = t.id, record = t.record, expires = now + t.left, ttl = t.left, clocks = clocks, disputed = true}
end

-- Puts back the leases that have time left, as broken ones, and reports whether there were any. They replace the lease of
-- ownID, if the name has that. Otherwise the caller is to overwrite or delete the trace of the last writer.
local function disputeLeases(ownID)
  local disputed, ended = judgeLeases(ownID)
  for _, t in ipairs(ended) do
    removeTrace(t)
  end
  local first = disputed[1]
  if not first then
    return false
  end
  if first.exclusive then
    storeLease(BROKEN_PREFIX .. first.id .. ':' .. first.record, now + first.left)
    setWriterTrace(disputedTrace(first))
  else
    leaseState = CODE_ABSENT
    for _, t in ipairs(disputed) do
      addReader(t.id, now + t.left, t.record)
      replaceTrace(t, disputedTrace(t))
    end
    rewriteLease(BROKEN_PREFIX .. HOLDER_READERS)
  end
  readLease()
  return true
end

-- Makes room for a lease that joins. It is held on other nodes, so what was put back is that lease, its fellow readers, or over.
local function endDispute(isReader)
  if leaseState ~= CODE_BROKEN or not wasPutBack() then
    return
  elseif isReader and readersKey then
    rewriteLease(HOLDER_READERS)
  else
    call('DEL', leaseKey)
  end
  readLease()
end

-- Puts back the record if it has time left.
local function disputeRecord()
  local t = judgeRecord()
  if t and t.left > 0 then
    storeIndexed(keyPrefix .. 'kept', t.record, t.left)
    traceRecord(t, disputedTrace(t))
  else
    removeTrace(t)
  end
end

-- Disputes for a reader that is about to acquire the name.
local function disputeForReader()
  if call('EXISTS', keyPrefix .. 'trace', keyPrefix .. 'traces') == 0 then
    return
  end
  disputeRecord()
  if leaseState == CODE_ABSENT then
    if not disputeLeases() and readWriterTrace() then
      call('DEL', keyPrefix .. 'trace')
    end
    return
  end
  -- Readers do not exclude each other, so nothing is put back. But the name may never become free.
  for _, t in ipairs(readTraces(keyPrefix .. 'traces', FIRST_READER_SCORE, digits(now - 1), 'LIMIT', '0', TIDY_AT_ONCE)) do
    if timeLeft(t) == 0 or now > t.expires + TRACE_SPARE then
      removeTrace(t)
    end
  end
end

-- Returns the answer that describes the leases which disputeLeases would put back, or nil. The second result lists
-- the traces of readers among them.
local function describeDisputedLeases()
  local disputed = judgeLeases()
  local first = disputed[1]
  if not first then
    return nil
  end
  if first.exclusive then
    local token, owner = match(first.record, '^(%d+)(.*)')
    return CODE_DISPUTED .. NUMBERS_NONE .. ' ' .. digits(first.left) .. ' ' .. token .. ' 0 ' .. first.id .. owner
  end
  local longest = 0
  for _, t in ipairs(disputed) do
    longest = math.max(longest, t.left)
  end
  return CODE_DISPUTED .. NUMBERS_NONE .. format(' %.0f 0 %d ' .. HOLDER_READERS, longest, #disputed), disputed
end

-- Returns the answer that describes the record which disputeRecord would put back, or nil.
local function describeDisputedRecord()
  local t = judgeRecord()
  if not t or t.left == 0 then
    return nil
  end
  local token, owner = match(t.record, '^(%d+)(.*)')
  return CODE_DISPUTED .. NUMBERS_NONE .. ' ' .. digits(t.left) .. ' ' .. token .. ' 0 ' .. HOLDER_KEPT .. owner
end
