-- Kept names. KEYS, ARGV and reply are those of call.lua.
--
-- "kept" is "<token>[ <owner>]". "freed" is the token up to which records no longer count. The
-- index has each name until both have ended.

-- Carries out a keep, a copy or a free. text is the value of the record.
local function keep(letter, number, ttl, text)
  local name, index, kept, freed = sub(base, #space + 2, -3), space .. 'kept', base .. 'kept', base .. 'freed'
  local left, stored = record(kept)
  local markLeft, mark = record(freed)
  local at = kept
  spare()
  if letter == 'k' then -- the lease stands, so a larger token is from before tokens went back with a clock
    if stored > number and call('DEL', kept) then stored = -1 end
    if mark > number and call('DEL', freed) then mark = -1 end
  end
  if letter == 'f' then
    if stored <= number and call('DEL', kept) == 1 then pcall(wake, 0) end
    at = freed
    text = digits(math.max(mark, number))
    ttl = math.max(markLeft, ttl)
  elseif mark >= number or stored > number then
    return 'R'
  elseif stored == number then
    ttl = math.max(left, ttl)
  end
  call('ZADD', index, 'GT', digits(now + ttl), name)
  if call('PTTL', index) < ttl then call('PEXPIRE', index, digits(ttl)) end
  for _, over in ipairs(call('ZRANGEBYSCORE', index, '-inf', digits(now - 1), 'LIMIT', '0', '16')) do call('ZREM', index, over) end
  call('SET', at, text, 'PX', digits(ttl))
  return 'Y'
end
