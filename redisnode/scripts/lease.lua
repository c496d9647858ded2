-- The lease of a name, its readers and its counter. KEYS, ARGV and reply are those of call.lua.
--
-- An exclusive lease is "<id>:<token>[ <owner>]". A shared name holds "~readers" until its last
-- reader ends, and the readers are in a sorted set by their ends. "~broken " goes before either.

-- The operation under way: the key of its lease, how its other keys begin, and its shard.
local key, base, shard
-- The key holds value, or false. code is A, H, B, F or W. readers is the key of the readers, if any.
local value, code, holder, token, label, readers

-- Lua itself would write a large number with an exponent. Some servers write scores so, and
-- "+ 0" reads that on all of them, unlike tonumber.
local function digits(n) return format('%.0f', n) end

-- Runs a command. The result is nil for a key of another type, and false for nothing.
local function typed(...)
  local result = try(...)
  if type(result) ~= 'table' or not result.err then return result or false end
  if not find(result.err, 'WRONGTYPE', 1, true) then error(result.err, 0) end
  return nil
end

-- Without memory, a server refuses a script's first write if it may need some, and lets all
-- later ones pass. So an operation that keeps or ends a lease begins with one that needs none.
local function spare() call('DEL', space .. 'nothing') end

local function look()
  value, code, holder, token, label, readers = typed('GET', key), 'H', nil, '0', '', nil
  if not value then
    code = value == nil and 'W' or 'A'
    return
  end
  local text = value
  if sub(text, 1, 8) == '~broken ' then code, text = 'B', sub(text, 9) end
  if text == '~readers' or text == '~shared' then -- the second is of protocol 1
    holder, readers = text, base .. (text == '~readers' and 'shared' or 'readers')
    if not typed('ZCARD', readers) then code, holder, readers = 'W', nil, nil end
    return
  end
  holder, token, label = match(text, '^([0-9a-f]+):(%d+)(.*)')
  if not holder or #holder ~= 32 or #token > 16 or token + 0 >= EXACT or find(label, '^[^ ]') then
    code, holder = 'F', nil
  elseif label == ' ' then
    label = ''
  end
end

local function shared() return code == 'H' and holder == '~readers' end

local function owns(id)
  if not readers then return code == 'H' and holder == id end
  return shared() and (call('ZSCORE', readers, id) or -1) + 0 >= now
end

-- Removes the members of a sorted set whose time is over.
local function prune(set)
  for _, member in ipairs(call('ZRANGEBYSCORE', set, '-inf', digits(now - 1))) do call('ZREM', set, member) end
end

-- Has a shared name end with its last reader.
local function fit()
  prune(readers)
  local last = call('ZRANGE', readers, '-1', '-1', 'WITHSCORES')[2]
  if last then
    local left = digits(math.max(last - now, 1))
    call('PEXPIRE', key, left)
    call('PEXPIRE', readers, left)
  else
    call('DEL', key)
    code = 'A'
  end
end

local function addReader(id, expires)
  if code == 'A' then
    call('SET', key, '~readers', 'PXAT', digits(expires + 1))
    code, holder, readers = 'H', '~readers', base .. 'shared'
    call('DEL', readers) -- they lost the name with its key
  end
  call('ZADD', readers, 'GT', expires, id)
  fit()
end

-- Returns the ms that a lease of ours has left. More than any lease is given means that the clock
-- went back. Only a caller whose guard the node shows is known to have the right MaxTTL.
local function cut()
  local left, most = call('PTTL', key), tonumber(ARGV[3])
  if left >= 0 and left <= most + SLACK or ARGV[2] == '' or typed('GET', KEYS[1]) ~= ARGV[2] then return left end
  call('PEXPIRE', key, ARGV[3])
  if readers then
    local expires = digits(now + most)
    for _, id in ipairs(call('ZRANGEBYSCORE', readers, expires, '+inf')) do call('ZADD', readers, expires, id) end
    call('PEXPIRE', readers, ARGV[3])
  end
  return most
end

-- Returns the ms left, the token and the label of a record or mark of kept.lua. The token is -1 if
-- there is none, and 0 if it cannot be read.
local function record(at)
  local left = call('PTTL', at)
  if left == -2 then return left, -1 end
  local number, rest = match(typed('GET', at) or '', '^(%d+)(.*)')
  if not number or #number > 16 or number + 0 >= EXACT or find(rest, '^[^ ]') then return left, 0, '' end
  return left, number + 0, rest
end

-- Returns the code of what has the name, and the end of an answer that tells of it.
local function occupant(orKept, uncut)
  if code == 'F' then return code, format(' %.0f 0 0 ', call('PTTL', key)) .. redis.sha1hex(value) end
  if code == 'H' or code == 'B' then
    local left = uncut and call('PTTL', key) or cut()
    local count = holder == '~readers' and digits(call('ZCOUNT', readers, digits(now), '+inf')) or '0'
    return code, ' ' .. digits(left) .. ' ' .. token .. ' ' .. count .. ' ' .. holder .. label
  end
  if orKept and code == 'A' then
    local left, number, rest = record(base .. 'kept')
    if rest then return 'H', format(' %.0f %.0f 0 ~kept', left, number) .. rest end
  end
  return code, ''
end

-- Returns the counter of the shard as digits, or nil if it is no number of ours.
local function counter()
  local score = typed('ZSCORE', space .. 'counters', shard)
  local n = score == false and 0 or score and score + 0
  if n and n >= 0 and n < EXACT - 1 and n % 1 == 0 then return match(score or '0', '^%d+$') or digits(n) end
  return nil
end
