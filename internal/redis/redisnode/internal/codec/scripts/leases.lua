-- Picks the keys that may hold a lease of ours from among those of an application.
--
-- KEYS   the keys that SCAN found
-- ARGV   none
-- REPLY  those of KEYS that hold a string which begins as a lease does
--
-- It reads only the beginning of each value, because an application's value may be long.

local LAST_BYTE = '41' -- the first digit of the token in "~broken <id>:<token>"

local leases = {}
for i = 1, #KEYS do
  local head = redis.pcall('GETRANGE', KEYS[i], '0', LAST_BYTE)
  if type(head) == 'table' then
    -- A key of another type is not a lease. Any other error ends the script.
    if not string.find(head.err, 'WRONGTYPE', 1, true) then
      return head
    end
  else
    head = string.match(head, '^' .. BROKEN_PREFIX .. '(.*)') or head
    local id = string.match(head, '^([0-9a-f]+):%d')
    local exclusive = id and #id == ID_LENGTH
    if exclusive or head == HOLDER_READERS or head == HOLDER_READERS_V1 then
      leases[#leases + 1] = KEYS[i]
    end
  end
end
return leases
