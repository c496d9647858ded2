-- The script that carries out operations on names, in order. It consists of these files:
--
--   constants.lua   the letters of operations and answers, and each operation's arguments
--   call.lua        reads the call
--   releases.lua    the fast path for releases
--   clock.lua       reads the server's clock
--   trace.lua       the form of a trace, and the caller's clocks
--   extensions.lua  the fast path for extensions
--   handover.lua    the fast path for a release that wakes one writer
--   name.lua        the name of the current operation, and helpers for any of its keys
--   traces.lua      helpers for the traces of a name
--   lease.lua       helpers for the lease of a name, its readers and its counter
--   queue.lua       helpers for the queue of a name, and the operation enter
--   dispute.lua     puts back what has expired only by the server's clock
--   operations.lua  extend, release, inspect, probe and break
--   counting.lua    acquire, raise, replace and join
--   reclaim.lua     reclaim
--   kept.lua        keep, copy and free
--   tidy.lua        deletes the traces of what has expired
--   dispatch.lua    the loop over the operations that no fast path has answered
--
-- A server runs all of this text for each call, and makes every function in it again. So the fast
-- paths come first, and return before the functions are made.
--
-- KEYS   the guard, then "<namespace>:{<name>}" for each operation. The script derives all other
--        keys from these, because sending them would double each call. A server checks permissions at
--        each command. In a cluster the namespace ends with a hash tag, so all keys are in one slot.
-- ARGV   see the ARG_ constants below
-- REPLY  a string for each operation, then for a trailer TIME in microseconds and the guard:
--          <code> [<flags> <counter> <ahead> [<ms left> <token> <readers> <holder> [<owner>]]]
--          <CODE_FAILED> <message>
--        A table costs a server as much as several commands. So a reply of one string is that string
--        alone, and the fast path returns how many operations it has answered with CODE_DONE.

local KEY_GUARD = 1 -- operation i has KEYS[KEY_GUARD + i]

local ARG_OPS = 1      -- a letter for each operation, and perhaps OP_TRAILER
local ARG_GUARD = 2    -- the guard that the caller expects
local ARG_MAX_TTL = 3  -- in ms
local ARG_KEYS = 4     -- KEYS_PLAIN, KEYS_MERGED or empty
local ARG_CLOCKS = 5   -- the caller's "<wall> <boot> <uptime>"
local ARG_FIRST_OP = 6 -- from here on the arguments of the operations, one after another

-- A local is faster to read than a global.
local KEYS = KEYS
local ARGV = ARGV
local call = redis.call     -- raises an error
local tryCall = redis.pcall -- returns an error as a table
local find = string.find
local format = string.format
local match = string.match
local sub = string.sub

local ops = ARGV[ARG_OPS]

-- From here on KEYS has the keys of the leases. Any other key of a name is
-- beforeLease .. the key of its lease .. afterLease .. a word, such as "queue".
local beforeLease = ''
local afterLease = ':'
if ARGV[ARG_KEYS] == KEYS_PLAIN then
  beforeLease = sub(KEYS[KEY_GUARD], 1, END_OF_NAMESPACE) .. '{'
  afterLease = '}:'
  for i = KEY_GUARD + 1, #KEYS do
    KEYS[i] = sub(KEYS[i], #beforeLease + 1, -2)
  end
end
