-- The form of a trace: see protocol.Trace. KEYS, ARGV and reply are those of call.lua.
--
-- Here a trace is a table with the fields id, expires, ttl, clocks, disputed and record. clocks has the form of
-- ARG_CLOCKS, and record is "<token>[ <owner>]".

local CLOCKS_PATTERN = '(%d+) ([^ ]+) (%d+)'

-- Returns the text of a trace, and for how many ms from now it is to be stored: see protocol.Trace.KeptUntil.
local function formatTrace(t, now)
  local lead = math.min(math.max(match(t.clocks, '^%d+') + t.ttl - t.expires, 0), MAX_TRACE_LEAD)
  local text = t.id .. format(' %.0f %.0f ', t.expires, t.ttl) .. t.clocks .. (t.disputed and ' 1 ' or ' 0 ') .. t.record
  return text, format('%.0f', math.max(t.expires + lead + TRACE_SPARE - now, 1))
end

local ownWall, ownBoot, ownUptime = match(ARGV[ARG_CLOCKS], CLOCKS_PATTERN)

-- Returns the ms from a reading of clocks until the caller's, by the uptime if both are from the same run of one machine,
-- and else by the wall clock. The second result is always by the wall clock.
local function timeSince(wall, boot, uptime)
  if boot == ownBoot and uptime ~= '0' and ownUptime ~= '0' then
    return ownUptime - uptime, ownWall - wall
  end
  return ownWall - wall, ownWall - wall
end
