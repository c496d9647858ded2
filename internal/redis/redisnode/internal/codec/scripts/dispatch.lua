-- Carries out the operations that no fast path has answered, and adds the trailer. KEYS, ARGV and
-- reply are those of call.lua.

-- These operations need the guard that the caller expects.
local GUARDED_OPS = OP_EXTEND .. OP_ENTER .. OP_RAISE .. OP_JOIN .. OP_JOIN_SHARED .. OP_REPLACE .. OP_KEEP .. OP_RECLAIM .. OP_RECLAIM_SHARED
-- These would let a broken lease continue.
local BARRABLE_OPS = OP_EXTEND .. OP_JOIN .. OP_JOIN_SHARED .. OP_REPLACE .. OP_RECLAIM .. OP_RECLAIM_SHARED
-- constants.lua lists the arguments. Operations that are not counted here or below have six.
local OPS_WITH_TWO_ARGS = OP_EXTEND .. OP_RELEASE .. OP_BREAK .. OP_BREAK_NOW .. OP_INSPECT .. OP_INSPECT_READERS .. OP_RECALL .. OP_PROBE .. OP_PROBE_SHARED .. OP_TIDY
local OPS_WITH_THREE_ARGS = OP_RELEASE_AND_LEAVE .. OP_ENTER

-- Returns the incarnation and the configuration that a guard names, in quarantine or not. Returns nil if
-- it is not a guard.
local function lifeAndConf(guard)
  local life, conf = match(guard, '^quarantine:([^:|]+):[^:|]+:%d+(|.*)')
  if not life then
    life, conf = match(guard, '^([^:|]+):%d+(|.*)')
  end
  return life and life .. conf
end

-- These are nil until the first guarded operation has read the guard.
local nodeVotes   -- the node shows the expected guard, and that has no quarantine
local nodeWaits   -- the node shows the expected guard, and that has a quarantine
local nodeExtends -- the node shows the expected incarnation and configuration

-- Reports whether the node's guard allows op: see protocol.Guard.Serves.
local function guardServes(op)
  if nodeVotes == nil then
    local shown = typedCall('GET', KEYS[KEY_GUARD]) or ''
    nodeVotes = shown == ARGV[ARG_GUARD] and find(shown, '^[^:|]+:%d+|') ~= nil
    nodeWaits = shown == ARGV[ARG_GUARD] and find(shown, '^quarantine:[^:|]+:[^:|]+:%d+|') ~= nil
    local identity = find(ops, OP_EXTEND, 1, true) and lifeAndConf(shown)
    nodeExtends = identity and identity == lifeAndConf(ARGV[ARG_GUARD])
  end
  if op == OP_EXTEND then
    return nodeExtends
  elseif op == OP_RECLAIM or op == OP_RECLAIM_SHARED then
    return nodeWaits
  end
  return nodeVotes
end

-- Carries out one operation, and returns its answer. constants.lua lists the arguments.
local function carryOut(op, key, shardOrTTL, ...)
  if not bestEffort and find(GUARDED_OPS, op, 1, true) and not guardServes(op) then
    return CODE_NO_GUARD
  end

  -- The loop below must not set these: after an error, miniredis gives it variables of its own.
  leaseKey = key
  keyPrefix = beforeLease .. key .. afterLease
  shard = shardOrTTL
  droppedPlace = false
  if op == OP_TIDY then
    return tidy(shardOrTTL + 0, ...)
  elseif op ~= OP_ACQUIRE then
    readLease()
  end
  if op == OP_ENTER then
    return enter(...)
  end

  local id = ...
  local storedAsBroken = leaseState == CODE_BROKEN and holder == id -- then the operation says so itself
  if find(BARRABLE_OPS, op, 1, true) and not storedAsBroken and isBarred(id) then
    return CODE_BARRED
  end

  if op == OP_EXTEND then
    if not owns(id) then
      return holderAnswer()
    end
    extendUntil(id, now + shardOrTTL, shardOrTTL)
    return CODE_DONE
  elseif op == OP_RELEASE or op == OP_RELEASE_AND_LEAVE then
    return release(...)
  elseif op == OP_BREAK or op == OP_BREAK_NOW then
    return breakLease(id, op == OP_BREAK_NOW)
  elseif op == OP_PROBE or op == OP_PROBE_SHARED then
    return probe(op == OP_PROBE_SHARED)
  elseif op == OP_INSPECT then
    return (inspect())
  elseif op == OP_INSPECT_READERS then
    return inspectReaders()
  elseif op == OP_RECALL then
    return recall()
  elseif find(KEPT_OPS, op, 1, true) then
    return keptOperation(op, ...)
  elseif op == OP_RECLAIM or op == OP_RECLAIM_SHARED then
    return reclaim(op == OP_RECLAIM_SHARED, ...)
  end
  return countingOperation(op, ...)
end

local firstArg = ARG_FIRST_OP + FAST_ARGS * #reply
for i = #reply + 1, #KEYS - KEY_GUARD do
  local op = sub(ops, i, i)
  local argCount = 6
  if find(OPS_WITH_THREE_ARGS, op, 1, true) then
    argCount = 3
  elseif find(OPS_WITH_TWO_ARGS, op, 1, true) then
    argCount = 2
  elseif op == OP_RAISE then
    argCount = 4
  elseif op == OP_ACQUIRE_SHARED then
    argCount = 7
  end
  -- An operation that fails, fails alone. Its error is a table on some servers, and a string on others.
  local ok, result = pcall(carryOut, op, KEYS[KEY_GUARD + i], unpack(ARGV, firstArg, firstArg + argCount - 1))
  if ok then
    reply[i] = result
  elseif type(result) == 'table' and result.err then
    reply[i] = CODE_FAILED .. ' ' .. result.err
  else
    reply[i] = CODE_FAILED .. ' ' .. tostring(result)
  end
  firstArg = firstArg + argCount
end

if #ops > #reply then -- the letter that is left is OP_TRAILER
  local shown = tryCall('GET', KEYS[KEY_GUARD])
  if type(shown) ~= 'string' then
    shown = ''
  end
  reply[#ops] = digits(readClock())
  reply[#ops + 1] = shown
end
if #reply == 1 then
  return reply[1]
end
return reply
