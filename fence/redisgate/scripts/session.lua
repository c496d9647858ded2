-- Prepended to open.lua and register.lua.

-- Makes sure that the sender's receipt, KEYS[2], exists for another ARGV[3]
-- milliseconds, and returns the reply that names its session. A receipt that is
-- created again has another session, so that delayed copies of this request and
-- of a write cannot run that write again.
local function register()
  -- This comes first so that a user who may not run PEXPIRE creates no key.
  redis.call('PEXPIRE', KEYS[2], ARGV[3])
  local session = redis.call('HMGET', KEYS[2], 'session')[1]
  if not session then
    session = string.format('%.0f', num(has[3] or '0') + 1)
    redis.call('HSET', KEYS[1], 'sessions', session)
    redis.call('HSET', KEYS[2], 'session', session, 'write', '0')
    redis.call('PEXPIRE', KEYS[2], ARGV[3])
  end
  return {'ok', session}
end

