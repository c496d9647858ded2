-- The name of the current operation, and helpers for any of its keys. KEYS, ARGV and reply are those of call.lua.
--
-- The scripts turn text into a number with "+ 0". Some servers write a score with an exponent,
-- and "+ 0" reads that on all of them, unlike tonumber.

-- dispatch.lua sets these.
local leaseKey
local keyPrefix -- how the other keys of the name begin
local shard

-- Writes a whole number. Lua itself would write a large one with an exponent.
local function digits(n)
  return format('%.0f', n)
end

-- Runs a command. The result is nil if the key has another type, and false for a null reply.
local function typedCall(...)
  local result = tryCall(...)
  if type(result) ~= 'table' or not result.err then
    return result or false
  end
  if not find(result.err, 'WRONGTYPE', 1, true) then
    error(result.err, 0)
  end
  return nil
end

-- A server that is out of memory refuses a script's first write if that may need memory, and lets
-- all later ones pass. So an operation that keeps or ends a lease begins with a write that needs none.
local function allowWritesWithoutMemory()
  call('DEL', namespace .. 'nothing')
end

-- Replaces ZADD GT, which Redis before 6.2 lacks. old is the member's score, if the caller has read it.
-- Returns the new score.
local function raiseScore(key, score, member, old)
  old = old or call('ZSCORE', key, member)
  if not old or old + 0 <= score + 0 then
    call('ZADD', key, score, member)
    return score + 0
  end
  return old + 0
end

-- Removes the members of a sorted set whose time is over, and returns them.
local function removeExpired(key)
  local expired = call('ZRANGEBYSCORE', key, '-inf', digits(now - 1))
  for _, member in ipairs(expired) do
    call('ZREM', key, member)
  end
  return expired
end

-- Makes a sorted set last for ttl ms at least. Unlike extendKey, it also applies to a set that has just been created.
local function outlast(key, ttl)
  if call('PTTL', key) < ttl + 0 then
    call('PEXPIRE', key, digits(ttl + 0))
  end
end

local function currentName()
  return sub(keyPrefix, #namespace + 2, -3) -- between "{" and "}:"
end
