-- The queue of a name. KEYS, ARGV and reply are those of call.lua.
--
-- "queue" has the places by ticket. "writers" repeats those of writers, so that a reader need not
-- search a crowd for them. A wake is "<counter> <length of the place> <place><name>".

local clientsKey = namespace .. 'clients'
local livesUntil = {} -- by client: the entries of clientsKey that this run has read or written
local lastPinged      -- the client that firstListening has last found
local droppedPlace    -- whether the current operation has dropped the place of a dead client

-- Returns the client of a place, whether the place is a writer's, and whether the client lives.
-- Returns nil for a member that is not a valid place.
local function readPlace(place)
  local client, mode = match(place, '^[^ ]+ ([^ ]+) ([^ ]+)')
  if mode ~= MODE_EXCLUSIVE and mode ~= MODE_SHARED then
    return nil
  end
  local lifeEnd = livesUntil[client]
  if not lifeEnd then
    lifeEnd = (typedCall('ZSCORE', clientsKey, client) or -1) + 0
    livesUntil[client] = lifeEnd
  end
  -- An entry that lies too far ahead is from before the clock went back.
  local lives = lifeEnd >= now and lifeEnd <= now + QUEUE_TTL + CLOCK_SLACK
  return client, mode == MODE_EXCLUSIVE, lives
end

-- Removes a place, and reports whether it was in the queue.
local function removePlace(place)
  typedCall('ZREM', keyPrefix .. 'writers', place)
  return typedCall('ZREM', keyPrefix .. 'queue', place) == 1
end

-- Returns the first place of a living client from a rank on, its client, and whether it is a
-- writer's. It drops the other places on its way. set is "queue" or "writers".
local function firstLiving(set, rank)
  while true do
    local members = typedCall('ZRANGE', keyPrefix .. set, rank, rank)
    local place = members and members[1]
    if not place then
      return nil
    end
    local client, isWriter, lives = readPlace(place)
    if lives then
      local inQueue = set == 'queue' or typedCall('ZRANK', keyPrefix .. 'queue', place)
      if inQueue then
        return place, client, isWriter
      end
    end
    local removed = removePlace(place)
    droppedPlace = droppedPlace or removed
  end
end

-- Sends a message, and reports whether the client listens. If not, it is dead from then on.
local function publish(client, message)
  local listeners = call('PUBLISH', wakePrefix .. client, message)
  if listeners > 0 then
    return true
  end
  call('ZREM', clientsKey, client)
  livesUntil[client] = -1
  return false
end

-- Returns the first place of a set whose client listens. An empty message finds that out without a
-- wake. The same client is not sent two in a row.
local function firstListening(set)
  while true do
    local place, client = firstLiving(set, '0')
    local done = not place or client == lastPinged or publish(client, '')
    if done then
      lastPinged = client
      return place
    end
  end
end

-- Reports whether a writer is queued before a place, or anywhere if the place is not in the queue.
local function hasWriterAhead(place)
  local writer = firstListening('writers')
  if not writer then
    return false
  end
  local writerRank = call('ZRANK', keyPrefix .. 'queue', writer)
  local ownRank = call('ZRANK', keyPrefix .. 'queue', place) or MAX_EXACT
  return writerRank < ownRank
end

-- Reports whether a reader could acquire the name. A writer could if it has no lease either.
local function isOpen()
  return hasRoomForReader() and call('EXISTS', keyPrefix .. 'kept') == 0
end

-- In a crowd of readers, each one that enters or leaves would wake all others again. So the key
-- "woken" remembers for a moment up to which ticket they were woken. Behind the first CROWD_SIZE
-- readers, wake skips those, unless their way has only just been cleared.
local CROWD_SIZE = 8
local CROWD_MEMORY = '250' -- ms

-- Values for clearedFrom.
local CLEARED_FOR_ALL = 0
local CLEARED_FOR_NONE = MAX_EXACT

-- Wakes the first writer, or the readers that lead, and reports whether there was one.
-- clearedFrom is the ticket from which on the operation has cleared the way. The place except
-- needs no message.
local function wake(clearedFrom, except)
  local place, client, isWriter = firstLiving('queue', '0')
  if not place or not isOpen() then
    return false
  end
  local counter = readCounter() or '0'
  local name = currentName()
  local rank = 0   -- of place
  local lastReader -- the last place that was woken
  local wokenUpTo  -- the ticket under "woken", once it was read
  while place do
    local freeForWriter = leaseState == CODE_ABSENT and not lastReader
    if isWriter and not freeForWriter then
      break
    end
    -- If the client does not listen, firstLiving drops its place below.
    local heard = place == except or publish(client, format('%s %d ', counter, #place) .. place .. name)
    if heard and isWriter then
      return true
    elseif heard then
      rank = rank + 1
      lastReader = place
    end
    if rank == CROWD_SIZE and not wokenUpTo then
      wokenUpTo = tonumber(typedCall('GET', keyPrefix .. 'woken') or 0) or 0
      local resumeAt = math.min(wokenUpTo, clearedFrom)
      if droppedPlace then
        resumeAt = CLEARED_FOR_ALL
      end
      rank = math.max(rank, call('ZCOUNT', keyPrefix .. 'queue', '-inf', digits(resumeAt - 1)))
    end
    place, client, isWriter = firstLiving('queue', digits(rank))
  end
  local lastTicket = rank > CROWD_SIZE and call('ZSCORE', keyPrefix .. 'queue', lastReader)
  if lastTicket and lastTicket + 0 ~= wokenUpTo then
    tryCall('SET', keyPrefix .. 'woken', lastTicket, 'PX', CROWD_MEMORY)
  end
  return lastReader ~= nil
end

local function enter(place, ticket)
  local queueKey = keyPrefix .. 'queue'
  local client, isWriter, lived = readPlace(place)
  if not client then
    return CODE_FAILED .. ' bad place'
  end

  -- The client lives for QUEUE_TTL from now on.
  if livesUntil[client] ~= now + QUEUE_TTL then
    local stored = typedCall('ZADD', clientsKey, digits(now + QUEUE_TTL), client)
    if not stored then
      return CODE_WRONG_TYPE
    end
    call('PEXPIRE', clientsKey, QUEUE_TTL)
    livesUntil[client] = now + QUEUE_TTL
    if not lived then
      removeExpired(clientsKey) -- the set grows only here
    end
  end

  -- So does the queue, with the place in it.
  local added = typedCall('ZADD', queueKey, ticket, place)
  if not added then
    return CODE_WRONG_TYPE
  end
  call('PEXPIRE', queueKey, QUEUE_TTL)
  if isWriter then
    typedCall('ZADD', keyPrefix .. 'writers', ticket, place)
  end
  call('PEXPIRE', keyPrefix .. 'writers', QUEUE_TTL)

  -- Drop dead clients from the front of the queue, and wake the first waiter.
  local first, _, writerLeads = firstLiving('queue', '0')
  if not isWriter or not writerLeads then
    firstListening('writers') -- a dead writer holds up the readers behind it
  end
  if leaseState == CODE_ABSENT or droppedPlace then
    wake(CLEARED_FOR_NONE, place)
  end

  local ahead = call('ZRANK', queueKey, place) -- false if the place's own client turned out not to listen
  local code, details = describeHolder(OR_KEPT)
  local hasTurn = false
  if ahead and isWriter then
    hasTurn = ahead == 0 and code == CODE_ABSENT
  elseif ahead then
    hasTurn = isOpen() and not hasWriterAhead(place)
  end
  if hasTurn then
    code = CODE_TURN
    details = ''
  elseif code == CODE_ABSENT then
    code = CODE_WAITING
  elseif ahead and ahead > 0 and holder and find(holder, match(first, '^[^ ]+'), 1, true) == 1 then
    ahead = ahead - 1 -- the first in the queue is the holder: the id of a lease begins with its waiter
  end
  local flags = added * FLAG_ADDED
  if not lived then
    flags = flags + FLAG_LAPSED
  end
  return format('%s %d %s %d', code, flags, readCounter() or '0', ahead or 0) .. details
end
