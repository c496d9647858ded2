-- Changes what a node stores about itself, if that is still what the caller has read.
--
-- KEYS   1 to 5 the strings of guard.State, 6 the quarantine, then keys to delete
-- ARGV   1 to 5 the strings as they were read, 6 to 10 as they are to be. If the quarantine
--        changes, its fields and their values follow, nonce and credit first. Empty means none.
-- REPLY  1 if done, else 0

local call = redis.call
for i = 1, 5 do
  local ok, text = pcall(call, 'GET', KEYS[i])
  if (ok and text or '') ~= ARGV[i] then return 0 end
end

if ARGV[11] then
  local ok, had = pcall(call, 'HMGET', KEYS[6], ARGV[11], ARGV[13])
  if not ok then
    call('DEL', KEYS[6])
  elseif had[1] == ARGV[12] and string.find(had[2] or '', '^%d+$') and tonumber(had[2]) > tonumber(ARGV[14]) then
    ARGV[14] = had[2] -- another client has claimed more meanwhile
  end
end

-- A server without memory refuses a script only at its first write, and this one needs none.
pcall(call, 'HDEL', KEYS[6], '')
for i = 11, #ARGV, 2 do
  if ARGV[i + 1] == '' then call('HDEL', KEYS[6], ARGV[i]) else call('HSET', KEYS[6], ARGV[i], ARGV[i + 1]) end
end
for i = 1, 5 do
  if ARGV[i + 5] ~= ARGV[i] then
    if ARGV[i + 5] == '' then call('DEL', KEYS[i]) else call('SET', KEYS[i], ARGV[i + 5]) end
  end
end
for i = 7, #KEYS do call('DEL', KEYS[i]) end
return 1
