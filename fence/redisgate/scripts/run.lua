-- Prepended to read.lua and write.lua.

local function holdsRounded(reply)
  if type(reply) == 'number' then return math.abs(reply) >= EXACT end
  if type(reply) == 'table' then
    for _, element in ipairs(reply) do
      if holdsRounded(element) then return true end
    end
  end
  return false
end

local COUNTERS = {INCR = true, INCRBY = true, DECR = true, DECRBY = true}

-- Runs the command that is named in ARGV[at] and has its arguments after that.
-- Returns the command's error, or one of these replies:
--   ok and the command's reply
--   integer and the digits of a reply that is too large for Lua
--   rounded, if there is no way to get those digits
local function run(key, at)
  local reply = redis.pcall(ARGV[at], key, unpack(ARGV, at + 1))
  if type(reply) == 'table' and reply.err then return {err = reply.err} end
  if not holdsRounded(reply) then return {'ok', reply} end
  local command, digits = string.upper(ARGV[at]), nil
  if COUNTERS[command] then
    digits = redis.pcall('GET', key)
  elseif command == 'HINCRBY' then
    digits = redis.pcall('HMGET', key, ARGV[at + 1])[1]
  end
  return type(digits) == 'string' and {'integer', digits} or {'rounded'}
end

