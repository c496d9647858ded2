-- Creates, repairs or upgrades the tables and functions of one Redlock namespace, even while they
-- are in use. Running this again does no harm. A user who does not own them needs:
--   GRANT USAGE ON SCHEMA @ TO somebody;
--   GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA @ TO somebody;
--   GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA @ TO somebody;
--
-- Once this has created the tables, they grant no lock for 30 seconds, or for the lock's TTL if that is longer.
--
-- An upgrade from revision 0 or 1 builds an index, and no lock can be acquired or renewed from then
-- until the commit. So give this statement a transaction of its own, or build the index beforehand:
--   CREATE INDEX CONCURRENTLY leases_by_place ON @.leases ((name || ''), place);
--
-- The function facts holds the revision number. A new revision only adds functions or replaces their bodies, which
-- keeps all grants and waits for no client. It drops no function, because an old client would recreate it.
-- To refuse old clients, the functions that they call raise SQLSTATE 42704, whose text they show.

DO $install$ DECLARE
  _new boolean;
  _had regproc[]; -- the functions that were there before
BEGIN

PERFORM pg_advisory_xact_lock(hashtext('@'));

-- Unlike prosrc, pg_get_functiondef is not bound to a snapshot from before the wait.
IF EXISTS (SELECT FROM pg_proc WHERE pronamespace = to_regnamespace('@') AND proname = 'facts'
  AND substring(pg_get_functiondef(oid) FROM '''revision'', *([0-9]+)')::integer > 5) THEN
  RAISE NOTICE '@ is of a later revision, and is left alone';
  RETURN;
END IF;

-- IF NOT EXISTS would need the right to create schemas, also for one that exists.
IF to_regnamespace('@') IS NULL THEN
  CREATE SCHEMA @;
END IF;

_new := to_regclass('@.leases') IS NULL;
_had := ARRAY(SELECT oid FROM pg_proc WHERE pronamespace = to_regnamespace('@'));

-- A row is a place in the queue, a lease (held or broken), a minimum hold (kept), or the mark of a
-- caller that gave up while its request was in flight (dropped). One more row may belong to the function tidy.
--
-- The state of a lease or hold may be followed by its trace: " <TTL> <wall clock> <boot> <uptime>[ disputed]", with the
-- holder's clocks in milliseconds. It has no column of its own, because adding one would wait for every open transaction.
CREATE TABLE IF NOT EXISTS @.leases (
  name    bytea NOT NULL,
  id      bytea NOT NULL,
  state   text NOT NULL,
  shared  boolean NOT NULL DEFAULT false,
  owner   bytea NOT NULL DEFAULT '',
  token   bigint NOT NULL DEFAULT 0, -- above 0 if the row holds the lock
  place   bigint NOT NULL DEFAULT 0, -- 0 if the row holds the lock, above 0 for a waiter
  since   timestamptz NOT NULL DEFAULT now(),
  renewed timestamptz NOT NULL DEFAULT now(),
  expires timestamptz NOT NULL,
  PRIMARY KEY (name, id)
) WITH (vacuum_truncate = false); -- truncation locks the whole table

-- All locks share 1024 token counters, so a released lock leaves no row behind. Negative slots belong to pause_start.
CREATE TABLE IF NOT EXISTS @.counters (
  slot  integer PRIMARY KEY,
  token bigint NOT NULL
) WITH (fillfactor = 50);

CREATE OR REPLACE FUNCTION @.hash(_name bytea) RETURNS bigint LANGUAGE sql AS $$
  SELECT ('x' || left(encode(sha256('@'::bytea || _name), 'hex'), 16))::bit(64)::bigint
$$;

-- check_independent fails on a logical replica of these tables, whose publisher may grant the same locks.
CREATE OR REPLACE FUNCTION @.check_independent() RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  IF has_table_privilege('pg_subscription_rel'::regclass, 'SELECT') THEN
    IF EXISTS (SELECT FROM pg_subscription_rel WHERE srrelid = '@.leases'::regclass) THEN
      RAISE read_only_sql_transaction USING MESSAGE = 'the server is a logical replica of these locks';
    END IF;
  END IF;
  RETURN true;
END $$;

-- server_start and database_oid cannot change during a session. As they are immutable, the planner calls them only once.

CREATE OR REPLACE FUNCTION @.server_start() RETURNS bigint LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
  RETURN date_part('epoch', pg_postmaster_start_time()) * 1000000;
EXCEPTION WHEN insufficient_privilege THEN
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION @.database_oid() RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
  RETURN substring(pg_relation_filepath('@.leases') FROM '([0-9]+)/[0-9]+$'); -- pg_database is often hidden
END $$;

-- timeline_slot returns a slot of counters that lasts through a restart, or null if the server hides its history. A restore on
-- Neon changes nothing but the branch.
CREATE OR REPLACE FUNCTION @.timeline_slot(_with_branch boolean) RETURNS integer LANGUAGE plpgsql AS $$
BEGIN
  RETURN -1 - (hashtext(concat_ws(' ', (SELECT system_identifier FROM pg_control_system()), @.database_oid(), '@.leases'::regclass::oid,
    left(pg_walfile_name(pg_current_wal_lsn()), 8), CASE WHEN _with_branch THEN current_setting('neon.timeline_id', true) END)) & 2147483647);
EXCEPTION WHEN insufficient_privilege OR feature_not_supported OR object_not_in_prerequisite_state OR undefined_function THEN
  RETURN NULL;
END $$;

-- pause_start returns when these tables were first seen on a server that may lack some of their leases, in microseconds.
-- That is true of new tables, of a copy, and of any promoted standby, which cannot prove that it was the synchronous one.
--
-- Rows of counters have that time, and their slots are hashes, so that a copy finds none, and none is in its way. One slot
-- stands for the running server, and timeline_slot lasts longer, but is slow to compute. Both hashes are those of revision 4.
CREATE OR REPLACE FUNCTION @.pause_start() RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  _independent boolean := @.check_independent(); -- faster than PERFORM
  _running integer := -1 - (hashtext(@.server_start()::text || ' ' || @.database_oid() || ' ' || '@.leases'::regclass::oid::text || ' ') & 2147483647);
  _start bigint := (SELECT token FROM @.counters WHERE slot = _running);
BEGIN
  RETURN CASE WHEN _start <= date_part('epoch', clock_timestamp()) * 1000000 THEN _start ELSE @.find_pause_start(_running) END;
END $$;

-- find_pause_start is pause_start for a server that is not in the slot _running, and records it there unless that is null.
CREATE OR REPLACE FUNCTION @.find_pause_start(_running integer) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  _now bigint := date_part('epoch', clock_timestamp()) * 1000000;
  _start bigint;
  _records boolean := pg_try_advisory_xact_lock(hashtext('@')); -- the others get the same result, and need not wait
  _lasting integer := coalesce(@.timeline_slot(true), -- without it, a restart cannot be told from a failover
    -1 - (hashtext(concat_ws(' ', 'started', @.server_start(), @.database_oid(), '@.leases'::regclass::oid)) & 2147483647));
BEGIN
  -- A time in the future would make the pause last as long as the clock was set back.
  SELECT least(max(token), _now) INTO _start FROM @.counters WHERE slot = _lasting;
  IF _records AND (_running IS NOT NULL OR NOT EXISTS (SELECT FROM @.counters WHERE slot = _lasting AND token = _start)) THEN
    DELETE FROM @.counters WHERE slot < 0;
    INSERT INTO @.counters SELECT DISTINCT slot, _start FROM unnest(ARRAY[_lasting, _running]) AS slot WHERE slot IS NOT NULL;
  END IF;
  RETURN _start;
END $$;

-- paused describes the pause that keeps a lease of _ttl from being granted, or is null. The holders of lost leases may
-- still be working. Their TTLs are taken to be no longer than this one, or than the command's default.
CREATE OR REPLACE FUNCTION @.paused(_ttl interval) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  _left bigint := coalesce(nullif(current_setting('redlock.pause_start', true), ''), -- once is enough for a batch
      set_config('redlock.pause_start', @.pause_start()::text, true))::bigint
    - (date_part('epoch', clock_timestamp()) - date_part('epoch', greatest(_ttl, interval '30 s'))) * 1000000;
BEGIN
  IF _left <= 0 THEN
    RETURN NULL;
  END IF;
  RETURN json_build_object('left', _left, 'used', EXISTS (SELECT FROM @.counters WHERE slot >= 0));
END $$;

-- passed returns the milliseconds from the trace in _state until the caller's clocks, which are in the setting
-- redlock.clocks. Without either, both results are null. by_uptime also needs the same run of the same machine.
CREATE OR REPLACE FUNCTION @.passed(_state text, OUT by_wall bigint, OUT by_uptime bigint) LANGUAGE plpgsql STABLE AS $$
DECLARE
  _trace text[] := string_to_array(_state, ' ');
  _own text[] := string_to_array(current_setting('redlock.clocks', true), ' ');
BEGIN
  by_wall := _own[1]::bigint - _trace[3]::bigint;
  by_uptime := CASE WHEN _own[2] = _trace[4] THEN nullif(_own[3], '0')::bigint - nullif(_trace[5], '0')::bigint END;
END $$;

-- traced returns _state with the trace of a caller that relies on it for _ttl. A request may arrive late or have a shorter
-- TTL, so the clocks of an earlier trace stay if it ends later. They get the longer TTL, because they may only be ahead.
CREATE OR REPLACE FUNCTION @.traced(_state text, _ttl interval) RETURNS text LANGUAGE plpgsql STABLE AS $$
DECLARE
  _millis bigint := date_part('epoch', _ttl) * 1000;
  _earlier bigint;
  _passed record;
BEGIN
  IF _state LIKE '% %' THEN
    _earlier := split_part(_state, ' ', 2);
    _passed := @.passed(_state);
    IF _earlier - coalesce(_passed.by_uptime, _passed.by_wall) > _millis THEN
      RETURN regexp_replace(_state, ' [0-9]+', ' ' || greatest(_earlier, _millis));
    END IF;
  END IF;
  RETURN concat(split_part(_state, ' ', 1), ' ' || _millis || ' ' || nullif(current_setting('redlock.clocks', true), ''));
END $$;

-- disputed_until returns until when a row that has expired still lasts by the caller's clocks, or null if they agree that it
-- is over. Healthy clocks differ a little, and the holder's safety margin covers that.
CREATE OR REPLACE FUNCTION @.disputed_until(_state text, _expires timestamptz, _now timestamptz) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
DECLARE
  _passed record := @.passed(_state);
  _ttl interval := nullif(split_part(_state, ' ', 2), '')::bigint * interval '1 ms';
  _until timestamptz := _now + _ttl - greatest(least(_passed.by_wall, _passed.by_uptime), 0) * interval '1 ms';
BEGIN
  RETURN CASE WHEN _passed.by_wall IS NOT NULL AND _until > greatest(_now, _expires + least(_ttl / 20, interval '250 ms')) THEN _until END;
END $$;

-- over_by_wall reports whether the caller's wall clock leaves the trace in _state no more time than healthy clocks differ by.
CREATE OR REPLACE FUNCTION @.over_by_wall(_state text) RETURNS boolean LANGUAGE sql STABLE AS $$
  SELECT (@.passed(_state)).by_wall >= nullif(split_part(_state, ' ', 2), '')::bigint - 250
$$;

-- put_back returns the state of a disputed row that lasts for _left. It has the caller's clocks, so that the caller puts it back
-- only once. But the uptime of another machine stays, because it protects the holder from the next step of that machine.
CREATE OR REPLACE FUNCTION @.put_back(_state text, _left interval) RETURNS text LANGUAGE plpgsql STABLE AS $$
DECLARE
  _millis bigint := date_part('epoch', _left) * 1000;
  _trace text[] := string_to_array(_state, ' ');
  _own text[] := string_to_array(current_setting('redlock.clocks'), ' ');
BEGIN
  IF _trace[5] <> '0' AND _trace[4] <> _own[2] THEN
    _own := ARRAY[_own[1], _trace[4], (_trace[5]::bigint + _trace[2]::bigint - _millis)::text];
  ELSIF _trace[5] = '0' OR @.over_by_wall(_state) THEN -- each clone of a machine would object to an uptime again
    _own[3] := 0;
  END IF;
  RETURN concat_ws(' ', CASE WHEN _trace[1] = 'kept' THEN 'kept' ELSE 'broken' END, _millis, array_to_string(_own, ' '), 'disputed');
END $$;

-- Below, name || '' selects the index leases_by_place, which is built at the end.

-- A waiter whose heartbeats have stopped keeps its place, but is skipped.
CREATE OR REPLACE FUNCTION @.line(_name bytea, _now timestamptz) RETURNS SETOF @.leases LANGUAGE sql STABLE AS $$
  SELECT * FROM @.leases
  WHERE name || '' = _name AND place > 0 AND state = 'waiting' AND expires > _now AND renewed > _now - interval '5 s'
$$;

-- reap deletes the expired rows of a lock, up to its first unexpired waiter. A pinned row stays, and
-- blocks the next holder. So does a disputed one, whose lease can no longer be renewed.
CREATE OR REPLACE FUNCTION @.reap(_name bytea, _now timestamptz) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  _row record;
  _until timestamptz;
BEGIN
  FOR _row IN SELECT id, place, expires FROM @.leases WHERE name || '' = _name AND place >= 0 ORDER BY place LOOP
    EXIT WHEN _row.place > 0 AND _row.expires > _now;
    CONTINUE WHEN _row.expires > _now;
    -- This waits for a renewal, and for tidy, whose lock would pass for a pin.
    SELECT @.disputed_until(state, expires, _now) INTO _until
    FROM @.leases WHERE name = _name AND id = _row.id AND expires <= _now FOR NO KEY UPDATE;
    IF _until IS NULL THEN
      DELETE FROM @.leases WHERE ctid = (
        SELECT ctid FROM @.leases WHERE name = _name AND id = _row.id AND expires <= _now FOR UPDATE SKIP LOCKED);
    ELSE
      UPDATE @.leases SET expires = _until, renewed = renewed + (_until - expires), state = @.put_back(state, _until - _now)
      WHERE name = _name AND id = _row.id;
    END IF;
  END LOOP;
END $$;

-- tidy deletes the rows that expired before _before, if reap would, because reap never reaches a name that is used once. An
-- index on expires would make every renewal dearer, so each call reads the next 500 rows by name, and a row without a name
-- tells the next caller where to continue. The result says whether so many had ended that another call is worth its cost.
CREATE OR REPLACE FUNCTION @.tidy(_before timestamptz) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
  _mark record;
  _expired tid[];
  _deleted integer;
BEGIN
  IF NOT (@.check_independent() AND pg_try_advisory_xact_lock(hashtext('@ tidy'))) THEN
    RETURN false;
  END IF;
  DELETE FROM @.leases WHERE name = '' RETURNING * INTO _mark;
  WITH seen AS (SELECT ctid, name, id, expires FROM @.leases WHERE (name, id) > (coalesce(_mark.owner, ''), coalesce(_mark.id, '')) ORDER BY name, id LIMIT 500),
    mark AS (INSERT INTO @.leases (name, id, state, owner, place, expires) SELECT '', id, 'tidied', name, -1, now() FROM seen OFFSET 499)
  SELECT array_agg(ctid) INTO _expired FROM seen WHERE expires <= _before;
  _expired := ARRAY(SELECT ctid FROM @.leases WHERE ctid = ANY (_expired) AND expires <= _before FOR UPDATE SKIP LOCKED);
  DELETE FROM @.leases WHERE ctid = ANY (_expired) AND @.disputed_until(state, expires, now()) IS NULL;
  GET DIAGNOSTICS _deleted = ROW_COUNT;
  -- Clones of the holder's machine, or a holder's clock that was far ahead, would dispute a row for ever unless it is put back once.
  UPDATE @.leases SET (expires, renewed, state) = (
    SELECT ends, renewed + (ends - expires), @.put_back(state, ends - now()) FROM @.disputed_until(state, expires, now()) AS ends)
  WHERE ctid = ANY (_expired) AND (@.over_by_wall(state) OR expires < now() - interval '1 day');
  RETURN _deleted >= 25;
END $$;

-- sweep serves the clients of earlier revisions, which do not notice a jump of their own clock, and so leave a row for a day.
-- They may have added 512 rows since their last call.
CREATE OR REPLACE FUNCTION @.sweep() RETURNS void LANGUAGE sql AS $$
  SELECT @.tidy(now() - interval '1 day');
  SELECT @.tidy(now() - interval '1 day')
$$;

-- enter begins every change to a lock, and returns the time. The transaction must be READ
-- COMMITTED, or it would not see what was done while it waited.
CREATE OR REPLACE FUNCTION @.enter(_name bytea) RETURNS timestamptz LANGUAGE plpgsql AS $$
BEGIN
  IF current_setting('synchronous_commit') IN ('off', 'local') THEN
    SET LOCAL synchronous_commit = on;
  END IF;
  -- Only a warning tells that the wait for a synchronous standby was cancelled.
  SET LOCAL client_min_messages = warning;
  -- The table looks empty to the planner, but is full of dead rows between two vacuums.
  PERFORM set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
    set_config('jit', 'off', true), -- if the index is missing, the cost of a forbidden scan would set it off
    set_config('lock_timeout', '10 s', true); -- requests that were given up must not pile up
  PERFORM pg_advisory_xact_lock(@.hash(_name));
  RETURN clock_timestamp();
END $$;

-- A token follows both the counter and the clock, so it grows even if one of them is set back.
CREATE OR REPLACE FUNCTION @.next_token(_name bytea, _now timestamptz) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  _token bigint := extract(epoch FROM _now) * 1000000;
BEGIN
  INSERT INTO @.counters AS c VALUES (@.hash(_name) & 1023, _token)
  ON CONFLICT (slot) DO UPDATE SET token = greatest(c.token + 1, _token) RETURNING token INTO _token;
  RETURN _token;
END $$;

-- wake notifies the first waiter, and the readers that may share the lock with it. Any user may listen, so
-- the payload is only the part of an id that is no secret.
CREATE OR REPLACE FUNCTION @.wake(_name bytea, _now timestamptz) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  _waiter record;
  _first boolean := true;
BEGIN
  FOR _waiter IN SELECT id, shared FROM @.line(_name, _now) ORDER BY place LOOP
    -- A full queue of notifications would fail the commit, whereas a waiter that is not notified polls.
    EXIT WHEN _first AND pg_notification_queue_usage() >= 0.9;
    IF _first OR _waiter.shared THEN
      PERFORM pg_notify(btrim('@', '"'), encode(substr(_waiter.id, 1, 16), 'escape'));
    END IF;
    EXIT WHEN NOT _waiter.shared;
    _first := false;
  END LOOP;
END $$;

-- holder describes the holder of a lock, or is null if there is none. Times are in microseconds.
CREATE OR REPLACE FUNCTION @.holder(_name bytea, _now timestamptz) RETURNS json LANGUAGE plpgsql STABLE AS $$
BEGIN
  RETURN (
    SELECT json_build_object('name', encode(name, 'base64'), 'owner', encode(owner, 'base64'), 'state', split_part(state, ' ', 1),
      'token', token, 'since', since, 'readers', count(*) FILTER (WHERE shared) OVER (),
      'remaining', (extract(epoch FROM ends - _now) * 1000000)::bigint, 'disputed', ends > expires OR state LIKE '% disputed')
    FROM @.leases, LATERAL (SELECT CASE WHEN expires > _now THEN expires ELSE @.disputed_until(state, expires, _now) END AS ends) AS e
    WHERE name || '' = _name AND place = 0 AND token > 0 AND ends IS NOT NULL
    ORDER BY starts_with(state, 'kept'), ends DESC LIMIT 1);
END $$;

-- The functions from here to release return null if the caller's lease or place has ended.

CREATE OR REPLACE FUNCTION @.renew(_name bytea, _id bytea, _ttl interval) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  _now timestamptz := @.enter(_name);
  _answer json;
BEGIN
  UPDATE @.leases SET renewed = _now, expires = greatest(expires, _now + _ttl), state = @.traced(state, _ttl)
  WHERE name = _name AND id = _id AND starts_with(state, 'held') AND expires > _now
  RETURNING json_build_object('token', token) INTO _answer;
  RETURN _answer;
END $$;

-- acquire grants the lock, or reports what blocks it. _placed means that the caller is already queued.
-- It reads only the head of the queue, so that a long queue costs no more than a short one.
CREATE OR REPLACE FUNCTION @.acquire(_name bytea, _id bytea, _ttl interval, _owner bytea,
  _shared boolean, _waits boolean, _placed boolean) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  _now timestamptz := @.enter(_name);
  _stay interval := greatest(_ttl, interval '2 s');
  _pause json := @.paused(_ttl);
  _blocked boolean := false;
  _state text;
  _place bigint := 1;
  _expires timestamptz;
  _ahead bigint;
  _last_counted bigint;
  _token bigint;
  _holder json;
BEGIN
  IF _placed OR EXISTS (SELECT FROM @.leases WHERE name = _name) THEN
    PERFORM @.reap(_name, _now);
    SELECT state, place, expires INTO _state, _place, _expires FROM @.leases WHERE name = _name AND id = _id;
    IF _place <> 0 AND _expires <= _now THEN -- reap has not reached it
      DELETE FROM @.leases WHERE name = _name AND id = _id;
      _state := NULL;
    END IF;
    IF coalesce(_state <> 'waiting', _placed) THEN -- the answer to a grant was lost, or the claim is over
      RETURN @.renew(_name, _id, _ttl);
    END IF;
    IF _state IS NULL THEN
      _place := 1 + coalesce((SELECT place FROM @.leases WHERE name || '' = _name AND place > 0 ORDER BY place DESC LIMIT 1), 0);
    END IF;
    _blocked := EXISTS (SELECT FROM @.leases WHERE name || '' = _name AND place = 0 AND token > 0 AND NOT (shared AND _shared))
      OR EXISTS (SELECT FROM @.line(_name, _now) WHERE place < _place AND NOT (shared AND _shared));
  END IF;
  IF NOT _blocked AND _pause IS NULL THEN
    IF _state = 'waiting' THEN
      DELETE FROM @.leases WHERE name = _name AND id = _id;
    END IF;
    _token := @.next_token(_name, _now);
    INSERT INTO @.leases VALUES (_name, _id, @.traced('held', _ttl), _shared, _owner, _token, 0, _now, _now, _now + _ttl);
    RETURN json_build_object('token', _token);
  ELSIF _state = 'waiting' THEN
    SET LOCAL synchronous_commit = off; -- waiters must not hold up the name for the disk
    UPDATE @.leases SET renewed = _now, expires = _now + _stay WHERE name = _name AND id = _id;
  ELSIF _waits THEN
    INSERT INTO @.leases VALUES (_name, _id, 'waiting', _shared, _owner, 0, _place, _now, _now, _now + _stay);
  END IF;
  SELECT count(*), max(place) INTO _ahead, _last_counted
  FROM (SELECT place FROM @.line(_name, _now) WHERE place < _place ORDER BY place LIMIT 101) AS head;
  IF _ahead > 100 THEN -- the places further back count as taken, although their waiters may have left
    _ahead := 100 + _place - _last_counted;
  END IF;
  _holder := @.holder(_name, _now);
  IF _holder IS NULL AND EXISTS (SELECT FROM @.leases WHERE name || '' = _name AND place = 0 AND token > 0) THEN -- it is pinned
    _holder := @.holder(_name, 'epoch')::jsonb || '{"state": "broken", "remaining": 0, "disputed": false}';
    -- No timeout ends a holder that froze in a COPY, or amid a result on a Unix socket.
    BEGIN
      PERFORM pg_terminate_backend(a.pid) FROM @.leases AS l, pg_locks AS k, pg_stat_activity AS a
      WHERE l.name || '' = _name AND l.place = 0 AND l.state ~ '^held|disputed$'
        AND k.locktype = 'advisory' AND k.objsubid = 1
        AND (k.classid::bigint << 32 | k.objid::bigint) = hashtextextended('@' || encode(_name, 'hex'), l.token)
        AND a.pid = k.pid AND a.datname = current_database() AND a.state = 'active'
        AND a.wait_event IN ('ClientRead', 'ClientWrite') AND a.query_start < _now - (l.expires - l.renewed);
    EXCEPTION WHEN insufficient_privilege THEN -- the session is another user's
    END;
  END IF;
  RETURN json_build_object('position', CASE WHEN _waits THEN _ahead ELSE -1 END, 'holder', _holder, 'pause', _pause);
END $$;

-- adopt moves the lease of _from to _id. It fails while the lease is pinned. A lease from before a pause waits for its end,
-- because the server may have lost an earlier move of it. The caller's tries keep it alive meanwhile.
CREATE OR REPLACE FUNCTION @.adopt(_name bytea, _id bytea, _ttl interval, _owner bytea,
  _shared boolean, _from bytea) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  _now timestamptz := @.enter(_name);
  _pause json := @.paused(_ttl);
  _since timestamptz;
BEGIN
  SELECT since INTO _since FROM @.leases
  WHERE name = _name AND id = _from AND shared = _shared AND starts_with(state, 'held') AND expires > _now FOR UPDATE NOWAIT;
  IF _pause IS NOT NULL AND _since < to_timestamp(current_setting('redlock.pause_start')::bigint / 1e6) + interval '30 s' THEN
    PERFORM @.renew(_name, _from, greatest(_ttl, interval '2 s'));
    RETURN json_build_object('position', -1, 'pause', _pause);
  ELSIF FOUND THEN
    UPDATE @.leases SET id = _id, owner = _owner, since = _now, token = @.next_token(_name, _now)
    WHERE name = _name AND id = _from;
  END IF;
  RETURN @.renew(_name, _id, _ttl);
END $$;

-- keep adds the minimum hold _kept to the lease _id.
CREATE OR REPLACE FUNCTION @.keep(_name bytea, _id bytea, _kept bytea, _for interval) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  _now timestamptz := @.enter(_name);
BEGIN
  PERFORM @.check_independent();
  INSERT INTO @.leases SELECT name, _kept, @.traced('kept', _for), false, owner, token, 0, since, _now, _now + _for
  FROM @.leases WHERE name = _name AND id = _id AND starts_with(state, 'held') AND expires > _now
  ON CONFLICT (name, id) DO UPDATE SET state = excluded.state, expires = excluded.expires;
  RETURN CASE WHEN FOUND THEN '{}'::json END;
END $$;

-- release ends a row. With _mark it leaves a mark that refuses a request which comes late.
CREATE OR REPLACE FUNCTION @.release(_name bytea, _id bytea, _mark boolean) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  _now timestamptz := @.enter(_name);
  _lived boolean;
BEGIN
  DELETE FROM @.leases WHERE ctid = (
    SELECT ctid FROM @.leases WHERE name = _name AND id = _id AND state <> 'dropped' FOR UPDATE SKIP LOCKED)
  RETURNING expires > _now INTO _lived;
  IF NOT FOUND THEN -- it may be pinned, or locked by a late renewal of the lease or the place
    UPDATE @.leases SET state = 'broken', expires = _now WHERE name = _name AND id = _id AND state <> 'dropped' AND expires > _now;
    _lived := FOUND;
    UPDATE @.leases SET state = split_part(state, ' ', 1) WHERE name = _name AND id = _id AND state LIKE '% %';
  END IF;
  IF _mark THEN -- its place keeps it out of the searches for holders and for waiters
    INSERT INTO @.leases (name, id, state, place, expires) VALUES (_name, _id, 'dropped', -1, _now + interval '1 min')
    ON CONFLICT DO NOTHING;
  END IF;
  IF NOT _lived THEN
    RETURN NULL;
  END IF;
  PERFORM @.wake(_name, _now);
  RETURN '{}';
END $$;

-- pin reports whether a lease is held, and keeps its row until the transaction ends. KEY SHARE
-- stops a DELETE and lets a renewal through.
CREATE OR REPLACE FUNCTION @.pin(_name bytea, _token bigint) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
  _ttl interval;
  _limit integer; -- milliseconds
BEGIN
  SELECT expires - renewed INTO _ttl FROM @.leases
  WHERE name || '' = _name AND place = 0 AND token = _token AND starts_with(state, 'held') AND expires > clock_timestamp()
  FOR KEY SHARE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  -- Nobody waits for this lock. It is a label, by which pg_locks tells the session of a pin.
  PERFORM pg_try_advisory_xact_lock_shared(hashtextextended('@' || encode(_name, 'hex'), _token));
  -- A holder that freezes must not have the name for ever, whether it is to send or to read.
  -- A limit of the server stays only if it is shorter. The first is shown with a unit, the second without.
  _limit := ceil(extract(epoch FROM least(_ttl, nullif(current_setting('idle_in_transaction_session_timeout'), '0')::interval)) * 1000);
  PERFORM set_config('idle_in_transaction_session_timeout', _limit::text, true),
    set_config('tcp_user_timeout', least(_limit, nullif(current_setting('tcp_user_timeout'), '0')::integer)::text, true);
  RETURN true;
END $$;

CREATE OR REPLACE FUNCTION @.break(_name bytea, _at_once boolean) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  _now timestamptz := @.enter(_name);
BEGIN
  -- What ends now loses its trace. The holder of any other lease may rely on it until it expires.
  UPDATE @.leases SET expires = CASE WHEN _at_once OR starts_with(state, 'kept') THEN _now ELSE expires END,
    state = concat('broken', CASE WHEN NOT _at_once THEN substring(state FROM '^(?:held|broken)((?: [^ ]+){4})') END)
  WHERE name = _name AND token > 0;
  PERFORM @.reap(_name, _now);
  PERFORM @.wake(_name, _now);
  RETURN '{}';
END $$;

-- The settings are those of enter. The session keeps the plan of holder, also when the table grows.
CREATE OR REPLACE FUNCTION @.inspect(_name bytea) RETURNS json LANGUAGE sql STABLE
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
  SELECT json_build_object('holder', @.holder(_name, clock_timestamp()), 'waiting', (SELECT count(*) FROM @.line(_name, now())),
    'line', json_agg(json_build_object('owner', encode(owner, 'base64'), 'shared', shared, 'since', since) ORDER BY place))
  FROM (SELECT * FROM @.line(_name, now()) ORDER BY place LIMIT 100) AS head
$$;

-- list is holder for all names, in one pass over the table.
CREATE OR REPLACE FUNCTION @.list() RETURNS json LANGUAGE sql STABLE AS $$
  SELECT coalesce(json_agg(held), '[]') FROM (
    SELECT DISTINCT ON (l.name) encode(l.name, 'base64') AS name, encode(owner, 'base64') AS owner,
      split_part(l.state, ' ', 1) AS state, token, since, count(*) FILTER (WHERE shared) OVER (PARTITION BY l.name) AS readers,
      (extract(epoch FROM ends - now()) * 1000000)::bigint AS remaining, ends > expires OR l.state LIKE '% disputed' AS disputed
    FROM @.leases AS l, LATERAL (SELECT CASE WHEN expires > now() THEN expires ELSE @.disputed_until(state, expires, now()) END AS ends) AS e
    WHERE token > 0 AND ends IS NOT NULL
    ORDER BY l.name, starts_with(l.state, 'kept'), ends DESC) AS held
$$;

-- facts describes the server and the schema, for Ping and Doctor.
CREATE OR REPLACE FUNCTION @.facts() RETURNS json LANGUAGE sql AS $$
  SELECT json_build_object(
    'revision', 5,
    'lacksIndex', NOT EXISTS (SELECT FROM pg_index WHERE indexrelid = to_regclass('@.leases_by_place') AND indisvalid),
    'version', split_part(current_setting('server_version'), ' ', 1),
    'readOnly', current_setting('transaction_read_only')::boolean,
    'fsync', current_setting('fsync')::boolean,
    'commit', current_setting('synchronous_commit'),
    'hidesHistory', @.timeline_slot(true) IS NULL,
    'lacks', (SELECT string_agg(DISTINCT needed, ', ')
      FROM unnest(ARRAY['@.leases', '@.counters']) AS t, unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) AS needed
      WHERE NOT has_table_privilege(t, needed)))
$$;

-- The earlier functions call those that were added, so these get the same owner and users.
DECLARE
  _added regprocedure;
  _role text;
BEGIN
  FOR _added IN SELECT oid FROM pg_proc WHERE pronamespace = to_regnamespace('@') AND oid <> ALL (_had) LOOP
    FOR _role IN SELECT DISTINCT CASE WHEN grantee = 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
      FROM pg_proc, aclexplode(coalesce(proacl, acldefault('f', proowner))) WHERE oid = ANY (_had) LOOP
      EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO %s', _added, _role);
    END LOOP;
    FOR _role IN SELECT proowner::regrole FROM pg_proc WHERE oid = ANY (_had) AND proname = 'enter' LOOP
      BEGIN
        EXECUTE format('ALTER FUNCTION %s OWNER TO %s', _added, _role);
      EXCEPTION WHEN insufficient_privilege THEN -- that role may not create in the schema, so it could not upgrade it either
      END;
    END LOOP;
  END LOOP;
END;

-- The pause of new tables begins now. An earlier revision has not recorded its server, and is taken to have lost nothing.
BEGIN
  IF _new THEN
    PERFORM @.pause_start();
  ELSIF '@.pause_start'::regproc <> ALL (_had) AND NOT EXISTS (SELECT FROM @.counters WHERE slot < 0) THEN
    PERFORM @.pause_start();
    UPDATE @.counters SET token = 0 WHERE slot < 0;
  ELSIF '@.timeline_slot'::regproc <> ALL (_had) THEN -- revision 4 has not recorded Neon's branch
    UPDATE @.counters SET slot = coalesce(@.timeline_slot(true), slot) WHERE slot = @.timeline_slot(false);
  END IF;
EXCEPTION WHEN read_only_sql_transaction THEN -- a logical replica pauses once it is independent
END;

-- leases_by_place finds the holders of a name and both ends of its queue. It is on an expression so that
-- the planner, to which the table looks empty, cannot take it for the primary key, or the other way round.
-- Renewals queue up behind the build and its wait for the table, so it comes last and waits only briefly.
DECLARE
  _valid boolean := (SELECT indisvalid FROM pg_index WHERE indexrelid = to_regclass('@.leases_by_place'));
  _lock_timeout text := current_setting('lock_timeout');
BEGIN
  SET LOCAL lock_timeout = '200 ms';
  FOR _tries_left IN REVERSE 5..0 LOOP
    BEGIN
      IF to_regclass('@.leases_by_place') IS NULL THEN
        CREATE INDEX IF NOT EXISTS leases_by_place ON @.leases ((name || ''), place);
      ELSIF NOT _valid THEN -- a concurrent build has failed
        REINDEX INDEX @.leases_by_place;
      END IF;
      EXIT;
    EXCEPTION WHEN lock_not_available THEN
      IF _tries_left = 0 THEN
        RAISE lock_not_available USING MESSAGE = 'another transaction keeps @.leases busy, so nothing was changed; try again';
      END IF;
      PERFORM pg_sleep(0.2);
    END;
  END LOOP;
  PERFORM set_config('lock_timeout', _lock_timeout, true);
END;

END $install$;
