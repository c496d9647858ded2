-- The fast path for releases. KEYS, ARGV and reply are those of call.lua.

local FAST_ARGS = 2 -- how many arguments an extension or a release has
local ARG_FIRST_ID = 7
local MAX_UNPACK = 1000 -- unpack has a limit

-- Carries out the releases from operation first on, unless a client waits for one of their names. It stops at the first
-- one that does not find its exclusive lease. Returns the position of the last operation that is done.
local function releaseFrom(first)
  local _, last = find(ops, '^' .. OP_RELEASE .. '*', first)
  if last > MAX_UNPACK then
    last = MAX_UNPACK
  end
  local done = first - 1
  if last <= done then
    return done
  end

  local keys = {} -- first the queues, and then what is to be deleted
  for i = first, last do
    keys[i - done] = beforeLease .. KEYS[KEY_GUARD + i] .. afterLease .. 'queue'
  end
  if tryCall('EXISTS', unpack(keys)) ~= 0 then
    return done
  end

  local several = last > first
  local values = several and ARGV[ARG_KEYS] == KEYS_MERGED and tryCall('MGET', unpack(KEYS, KEY_GUARD + first, KEY_GUARD + last))
  local seen = several and {} -- a second release of a key would find its value out of date
  local found = 0
  for i = first, last do
    local key = KEYS[KEY_GUARD + i]
    local value = values and values[i - done] or tryCall('GET', key) -- an error of MGET has no entries
    if type(value) ~= 'string' or match(value, '^([^:]*):%d') ~= ARGV[ARG_FIRST_ID + FAST_ARGS * (i - 1)] or seen and seen[key] then
      break
    end
    if seen then
      seen[key] = true
    end
    found = found + 1
    keys[2 * found - 1] = key
    keys[2 * found] = beforeLease .. key .. afterLease .. 'trace'
  end

  -- One command deletes all. If it fails, dispatch.lua tries each release again, and reports the error.
  if found > 0 and type(tryCall('DEL', unpack(keys, 1, 2 * found))) == 'number' then
    return done + found
  end
  return done
end

local answered = releaseFrom(1) -- extensions.lua continues this count
if answered == #ops then
  return answered
end
