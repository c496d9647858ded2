-- The constants that the scripts share with Go: the letters of ARGV and of the reply, and the
-- forms of what is stored under KEYS. TestScriptsAndGoAgreeOnConstants compares the two sides.
--
-- A constant costs nothing at run time: assemble.go replaces each use of it by its value.

-- The operations, each with its arguments. internal/redis/protocol says what they do.
local OP_EXTEND = 'x'            -- TTL, id
local OP_RELEASE = 'd'           -- shard, id. The lease has won: see protocol.Op.Won.
local OP_RELEASE_AND_LEAVE = 'D' -- shard, id, place
local OP_BREAK = 'b'             -- shard, id
local OP_BREAK_NOW = 'B'         -- shard, id
local OP_INSPECT = 'i'           -- shard, id
local OP_INSPECT_READERS = 'I'   -- shard, id
local OP_RECALL = 'q'            -- shard, id
local OP_PROBE = 'o'             -- shard, id
local OP_PROBE_SHARED = 'O'      -- shard, id
local OP_ENTER = 'e'             -- shard, place, ticket
local OP_RAISE = 'r'             -- shard, id, token, TTL
local OP_ACQUIRE = 'a'           -- shard, id, token, TTL, expires, value of the lease
local OP_ACQUIRE_SHARED = 'A'    -- shard, id, token, TTL, expires, place, owner
local OP_JOIN = 'j'              -- shard, id, token, TTL, expires, value of the lease
local OP_JOIN_SHARED = 'J'       -- shard, id, token, TTL, expires, value of the lease
local OP_RECLAIM = 'l'           -- shard, id, below, TTL, expires, value of the lease
local OP_RECLAIM_SHARED = 'L'    -- shard, id, below, TTL, expires, value of the lease
local OP_REPLACE = 'p'           -- shard, id, token, TTL, expires, value of the new lease
local OP_KEEP = 'k'              -- shard, id, token, TTL, value of the record, RECORD_DATED or empty
local OP_COPY = 'c'              -- shard, id, token, TTL, value of the record, RECORD_DATED or empty
local OP_FREE = 'f'              -- shard, id, token, TTL, value of the record, RECORD_DATED or empty
local OP_TIDY = 'y'              -- TTL, limit
local OP_TRAILER = 't'           -- none. It comes last, and has no key. The script only counts it.

-- What a call says about the keys of its leases.
local KEYS_PLAIN = '1'  -- they are the names themselves
local KEYS_MERGED = 'm' -- one MGET may read them

local RECORD_DATED = 'd' -- see protocol.Op.Dated

-- The codes of answers: protocol.Code.
local CODE_GRANTED = 'G'
local CODE_REFUSED = 'R'
local CODE_DONE = 'Y'
local CODE_TURN = 'T'
local CODE_WAITING = 'Q'
local CODE_HELD = 'H'
local CODE_BROKEN = 'B'
local CODE_DISPUTED = 'D'
local CODE_BARRED = 'X'
local CODE_FOREIGN = 'F'
local CODE_WRONG_TYPE = 'W'
local CODE_ABSENT = 'A'
local CODE_STALE = 'S'
local CODE_NO_GUARD = 'N'
local CODE_FAILED = 'E'

-- The flags of an answer: see protocol.Answer.
local NO_FLAGS = 0
local FLAG_QUEUED = 1
local FLAG_KEPT = 2
local FLAG_TRACED = 4
local FLAG_LAPSED = 8
local FLAG_ADDED = 16

-- The two usual forms of " <flags> <counter> <ahead>" in an answer.
local NUMBERS_NONE = ' 0 0 0'
local NUMBERS_WOKE = ' 1 0 0' -- FLAG_QUEUED: a release has woken a waiter

-- The modes in a place, which is "<waiter> <client> <mode>[ <owner>]".
local MODE_EXCLUSIVE = 'x'
local MODE_SHARED = 's'

-- The holders that are not a single lease.
local HOLDER_READERS = '~readers'
local HOLDER_READERS_V1 = '~shared' -- the same in protocol 1
local HOLDER_KEPT = '~kept'

local BROKEN_PREFIX = '~broken ' -- goes before the value of a broken lease
local ID_LENGTH = 32
local WAITER_DIGITS = 24 -- a place and the ids of its leases begin with the same digits
local ANY_INCARNATION = '*' -- the incarnation that a best-effort client expects

local MAX_EXACT = 9007199254740992 -- 2^53: no number of the protocol reaches it
local MAX_DIGITS = 16              -- the length of MAX_EXACT
local CLOCK_SLACK = 250            -- ms
local LONGEST_TTL = 86400000       -- ms
local QUEUE_TTL = 3000             -- ms
local TRACE_SPARE = 86400000       -- ms
local MAX_TRACE_LEAD = 31536000000 -- ms

local TIDY_AT_ONCE = '16' -- see protocol.TidyAtOnce

local MAX_READER_OWNERS = 16      -- how many readers an answer names
local MAX_READERS_EXAMINED = 1000 -- among how many it chooses them

-- The key of the guard is "<namespace>:node". string.sub up to here leaves "<namespace>:".
local END_OF_NAMESPACE = -5

-- The replies of PTTL that are not durations.
local PTTL_NO_KEY = -2
local PTTL_NO_EXPIRY = -1
