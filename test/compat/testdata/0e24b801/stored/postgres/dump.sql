SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

CREATE SCHEMA locks_redlock;


CREATE FUNCTION locks_redlock.acquire(_name bytea, _id bytea, _ttl interval, _owner bytea, _shared boolean, _waits boolean, _placed boolean) RETURNS json
    LANGUAGE plpgsql
    AS $_$
DECLARE
  _now timestamptz := "locks_redlock".enter(_name);
  _stay interval := greatest(_ttl, interval '2 s');
  _pause json := "locks_redlock".paused(_ttl);
  _blocked boolean := false;
  _state text;
  _place bigint := 1;
  _expires timestamptz;
  _ahead bigint;
  _last_counted bigint;
  _token bigint;
  _holder json;
BEGIN
  IF _placed OR EXISTS (SELECT FROM "locks_redlock".leases WHERE name = _name) THEN
    PERFORM "locks_redlock".reap(_name, _now);
    SELECT state, place, expires INTO _state, _place, _expires FROM "locks_redlock".leases WHERE name = _name AND id = _id;
    IF _place <> 0 AND _expires <= _now THEN -- reap has not reached it
      DELETE FROM "locks_redlock".leases WHERE name = _name AND id = _id;
      _state := NULL;
    END IF;
    IF coalesce(_state <> 'waiting', _placed) THEN -- the answer to a grant was lost, or the claim is over
      RETURN "locks_redlock".renew(_name, _id, _ttl);
    END IF;
    IF _state IS NULL THEN
      _place := 1 + coalesce((SELECT place FROM "locks_redlock".leases WHERE name || '' = _name AND place > 0 ORDER BY place DESC LIMIT 1), 0);
    END IF;
    _blocked := EXISTS (SELECT FROM "locks_redlock".leases WHERE name || '' = _name AND place = 0 AND token > 0 AND NOT (shared AND _shared))
      OR EXISTS (SELECT FROM "locks_redlock".line(_name, _now) WHERE place < _place AND NOT (shared AND _shared));
  END IF;
  IF NOT _blocked AND _pause IS NULL THEN
    IF _state = 'waiting' THEN
      DELETE FROM "locks_redlock".leases WHERE name = _name AND id = _id;
    END IF;
    _token := "locks_redlock".next_token(_name, _now);
    INSERT INTO "locks_redlock".leases VALUES (_name, _id, "locks_redlock".traced('held', _ttl), _shared, _owner, _token, 0, _now, _now, _now + _ttl);
    RETURN json_build_object('token', _token);
  ELSIF _state = 'waiting' THEN
    SET LOCAL synchronous_commit = off; -- waiters must not hold up the name for the disk
    UPDATE "locks_redlock".leases SET renewed = _now, expires = _now + _stay WHERE name = _name AND id = _id;
  ELSIF _waits THEN
    INSERT INTO "locks_redlock".leases VALUES (_name, _id, 'waiting', _shared, _owner, 0, _place, _now, _now, _now + _stay);
  END IF;
  SELECT count(*), max(place) INTO _ahead, _last_counted
  FROM (SELECT place FROM "locks_redlock".line(_name, _now) WHERE place < _place ORDER BY place LIMIT 101) AS head;
  IF _ahead > 100 THEN -- the places further back count as taken, although their waiters may have left
    _ahead := 100 + _place - _last_counted;
  END IF;
  _holder := "locks_redlock".holder(_name, _now);
  IF _holder IS NULL AND EXISTS (SELECT FROM "locks_redlock".leases WHERE name || '' = _name AND place = 0 AND token > 0) THEN -- it is pinned
    _holder := "locks_redlock".holder(_name, 'epoch')::jsonb || '{"state": "broken", "remaining": 0, "disputed": false}';
    -- No timeout ends a holder that froze in a COPY, or amid a result on a Unix socket.
    BEGIN
      PERFORM pg_terminate_backend(a.pid) FROM "locks_redlock".leases AS l, pg_locks AS k, pg_stat_activity AS a
      WHERE l.name || '' = _name AND l.place = 0 AND l.state ~ '^held|disputed$'
        AND k.locktype = 'advisory' AND k.objsubid = 1
        AND (k.classid::bigint << 32 | k.objid::bigint) = hashtextextended('"locks_redlock"' || encode(_name, 'hex'), l.token)
        AND a.pid = k.pid AND a.datname = current_database() AND a.state = 'active'
        AND a.wait_event IN ('ClientRead', 'ClientWrite') AND a.query_start < _now - (l.expires - l.renewed);
    EXCEPTION WHEN insufficient_privilege THEN -- the session is another user's
    END;
  END IF;
  RETURN json_build_object('position', CASE WHEN _waits THEN _ahead ELSE -1 END, 'holder', _holder, 'pause', _pause);
END $_$;


CREATE FUNCTION locks_redlock.adopt(_name bytea, _id bytea, _ttl interval, _owner bytea, _shared boolean, _from bytea) RETURNS json
    LANGUAGE plpgsql
    AS $$
DECLARE
  _now timestamptz := "locks_redlock".enter(_name);
  _pause json := "locks_redlock".paused(_ttl);
  _since timestamptz;
BEGIN
  SELECT since INTO _since FROM "locks_redlock".leases
  WHERE name = _name AND id = _from AND shared = _shared AND starts_with(state, 'held') AND expires > _now FOR UPDATE NOWAIT;
  IF _pause IS NOT NULL AND _since < to_timestamp(current_setting('redlock.pause_start')::bigint / 1e6) + interval '30 s' THEN
    PERFORM "locks_redlock".renew(_name, _from, greatest(_ttl, interval '2 s'));
    RETURN json_build_object('position', -1, 'pause', _pause);
  ELSIF FOUND THEN
    UPDATE "locks_redlock".leases SET id = _id, owner = _owner, since = _now, token = "locks_redlock".next_token(_name, _now)
    WHERE name = _name AND id = _from;
  END IF;
  RETURN "locks_redlock".renew(_name, _id, _ttl);
END $$;


CREATE FUNCTION locks_redlock.break(_name bytea, _at_once boolean) RETURNS json
    LANGUAGE plpgsql
    AS $$
DECLARE
  _now timestamptz := "locks_redlock".enter(_name);
BEGIN
  -- What ends now loses its trace. The holder of any other lease may rely on it until it expires.
  UPDATE "locks_redlock".leases SET expires = CASE WHEN _at_once OR starts_with(state, 'kept') THEN _now ELSE expires END,
    state = concat('broken', CASE WHEN NOT _at_once THEN substring(state FROM '^(?:held|broken)((?: [^ ]+){4})') END)
  WHERE name = _name AND token > 0;
  PERFORM "locks_redlock".reap(_name, _now);
  PERFORM "locks_redlock".wake(_name, _now);
  RETURN '{}';
END $$;


CREATE FUNCTION locks_redlock.check_independent() RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
  IF has_table_privilege('pg_subscription_rel'::regclass, 'SELECT') THEN
    IF EXISTS (SELECT FROM pg_subscription_rel WHERE srrelid = '"locks_redlock".leases'::regclass) THEN
      RAISE read_only_sql_transaction USING MESSAGE = 'the server is a logical replica of these locks';
    END IF;
  END IF;
  RETURN true;
END $$;


CREATE FUNCTION locks_redlock.database_oid() RETURNS text
    LANGUAGE plpgsql IMMUTABLE
    AS $_$
BEGIN
  RETURN substring(pg_relation_filepath('"locks_redlock".leases') FROM '([0-9]+)/[0-9]+$'); -- pg_database is often hidden
END $_$;


CREATE FUNCTION locks_redlock.disputed_until(_state text, _expires timestamp with time zone, _now timestamp with time zone) RETURNS timestamp with time zone
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
  _passed record := "locks_redlock".passed(_state);
  _ttl interval := nullif(split_part(_state, ' ', 2), '')::bigint * interval '1 ms';
  _until timestamptz := _now + _ttl - greatest(least(_passed.by_wall, _passed.by_uptime), 0) * interval '1 ms';
BEGIN
  RETURN CASE WHEN _passed.by_wall IS NOT NULL AND _until > greatest(_now, _expires + least(_ttl / 20, interval '250 ms')) THEN _until END;
END $$;


CREATE FUNCTION locks_redlock.enter(_name bytea) RETURNS timestamp with time zone
    LANGUAGE plpgsql
    AS $$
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
  PERFORM pg_advisory_xact_lock("locks_redlock".hash(_name));
  RETURN clock_timestamp();
END $$;


CREATE FUNCTION locks_redlock.facts() RETURNS json
    LANGUAGE sql
    AS $$
  SELECT json_build_object(
    'revision', 4,
    'lacksIndex', NOT EXISTS (SELECT FROM pg_index WHERE indexrelid = to_regclass('"locks_redlock".leases_by_place') AND indisvalid),
    'version', split_part(current_setting('server_version'), ' ', 1),
    'readOnly', current_setting('transaction_read_only')::boolean,
    'fsync', current_setting('fsync')::boolean,
    'commit', current_setting('synchronous_commit'),
    'synchronous', current_setting('synchronous_standby_names'),
    'standbys', (SELECT count(*) FROM pg_stat_replication WHERE application_name <> 'pg_basebackup'
      AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical' AND active_pid = pid)),
    'functions', (SELECT count(*) FROM pg_proc WHERE pronamespace = '"locks_redlock"'::regnamespace),
    'lacks', (SELECT string_agg(DISTINCT needed, ', ')
      FROM unnest(ARRAY['"locks_redlock".leases', '"locks_redlock".counters']) AS t, unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) AS needed
      WHERE NOT has_table_privilege(t, needed)))
$$;


CREATE FUNCTION locks_redlock.find_pause_start(_running integer) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
  _now bigint := date_part('epoch', clock_timestamp()) * 1000000;
  _synchronous text := current_setting('synchronous_standby_names');
  _table text := concat("locks_redlock".database_oid(), ' ', '"locks_redlock".leases'::regclass::oid);
  _start bigint;
  _system text;
  _on_this_timeline integer;
  _on_any_timeline integer;
  _streamed boolean;
  _all_synchronous boolean := false;
  _records boolean := pg_try_advisory_xact_lock(hashtext('"locks_redlock"')); -- the others get the same result, and need not wait
BEGIN
  BEGIN
    _system := concat((SELECT system_identifier FROM pg_control_system()), ' ', _table);
    _on_this_timeline := -1 - (hashtext(_system || ' ' || left(pg_walfile_name(pg_current_wal_lsn()), 8)) & 2147483647);
    _on_any_timeline := -1 - (hashtext(_system) & 2147483647);
  EXCEPTION WHEN insufficient_privilege OR feature_not_supported OR object_not_in_prerequisite_state OR undefined_function THEN
    -- A restart cannot be told from a failover.
    _on_this_timeline := -1 - (hashtext(concat_ws(' ', 'started', "locks_redlock".server_start(), _table)) & 2147483647);
  END;
  BEGIN
    _streamed := pg_last_wal_receive_lsn() IS NOT NULL; -- unlike a backup that was recovered
    IF _synchronous <> '' THEN -- the result is null without a standby, when no commit is confirmed
      SELECT bool_and(regexp_split_to_array(lower(_synchronous), '[\s,()"]+') && ARRAY['*', nullif(lower(application_name), '')])
      INTO _all_synchronous FROM pg_stat_replication WHERE application_name <> 'pg_basebackup'
        AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical' AND active_pid = pid);
    END IF;
  EXCEPTION WHEN insufficient_privilege OR feature_not_supported THEN
  END;
  -- A time in the future would make the pause last as long as the clock was set back.
  SELECT least(max(token), _now) INTO _start FROM "locks_redlock".counters WHERE slot = _on_this_timeline OR slot = _on_any_timeline AND _streamed;
  IF _records AND (_running IS NOT NULL OR NOT EXISTS (SELECT FROM "locks_redlock".counters WHERE slot = _on_this_timeline AND token = _start)) THEN
    IF NOT coalesce(_all_synchronous, EXISTS (SELECT FROM "locks_redlock".counters WHERE slot = _on_any_timeline)) THEN
      _on_any_timeline := NULL;
    END IF;
    DELETE FROM "locks_redlock".counters WHERE slot < 0;
    INSERT INTO "locks_redlock".counters SELECT DISTINCT slot, _start
    FROM unnest(ARRAY[_on_this_timeline, _on_any_timeline, _running]) AS slot WHERE slot IS NOT NULL;
  END IF;
  RETURN _start;
END $$;


CREATE FUNCTION locks_redlock.hash(_name bytea) RETURNS bigint
    LANGUAGE sql
    AS $$
  SELECT ('x' || left(encode(sha256('"locks_redlock"'::bytea || _name), 'hex'), 16))::bit(64)::bigint
$$;


CREATE FUNCTION locks_redlock.holder(_name bytea, _now timestamp with time zone) RETURNS json
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
  RETURN (
    SELECT json_build_object('name', encode(name, 'base64'), 'owner', encode(owner, 'base64'), 'state', split_part(state, ' ', 1),
      'token', token, 'since', since, 'readers', count(*) FILTER (WHERE shared) OVER (),
      'remaining', (extract(epoch FROM ends - _now) * 1000000)::bigint, 'disputed', ends > expires OR state LIKE '% disputed')
    FROM "locks_redlock".leases, LATERAL (SELECT CASE WHEN expires > _now THEN expires ELSE "locks_redlock".disputed_until(state, expires, _now) END AS ends) AS e
    WHERE name || '' = _name AND place = 0 AND token > 0 AND ends IS NOT NULL
    ORDER BY starts_with(state, 'kept'), ends DESC LIMIT 1);
END $$;


CREATE FUNCTION locks_redlock.inspect(_name bytea) RETURNS json
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
  SELECT json_build_object('holder', "locks_redlock".holder(_name, clock_timestamp()), 'waiting', (SELECT count(*) FROM "locks_redlock".line(_name, now())),
    'line', json_agg(json_build_object('owner', encode(owner, 'base64'), 'shared', shared, 'since', since) ORDER BY place))
  FROM (SELECT * FROM "locks_redlock".line(_name, now()) ORDER BY place LIMIT 100) AS head
$$;


CREATE FUNCTION locks_redlock.keep(_name bytea, _id bytea, _kept bytea, _for interval) RETURNS json
    LANGUAGE plpgsql
    AS $$
DECLARE
  _now timestamptz := "locks_redlock".enter(_name);
BEGIN
  PERFORM "locks_redlock".check_independent();
  INSERT INTO "locks_redlock".leases SELECT name, _kept, "locks_redlock".traced('kept', _for), false, owner, token, 0, since, _now, _now + _for
  FROM "locks_redlock".leases WHERE name = _name AND id = _id AND starts_with(state, 'held') AND expires > _now
  ON CONFLICT (name, id) DO UPDATE SET state = excluded.state, expires = excluded.expires;
  RETURN CASE WHEN FOUND THEN '{}'::json END;
END $$;


SET default_tablespace = '';

SET default_table_access_method = heap;

CREATE TABLE locks_redlock.leases (
    name bytea NOT NULL,
    id bytea NOT NULL,
    state text NOT NULL,
    shared boolean DEFAULT false NOT NULL,
    owner bytea DEFAULT '\x'::bytea NOT NULL,
    token bigint DEFAULT 0 NOT NULL,
    place bigint DEFAULT 0 NOT NULL,
    since timestamp with time zone DEFAULT now() NOT NULL,
    renewed timestamp with time zone DEFAULT now() NOT NULL,
    expires timestamp with time zone NOT NULL
)
WITH (vacuum_truncate='false');


CREATE FUNCTION locks_redlock.line(_name bytea, _now timestamp with time zone) RETURNS SETOF locks_redlock.leases
    LANGUAGE sql STABLE
    AS $$
  SELECT * FROM "locks_redlock".leases
  WHERE name || '' = _name AND place > 0 AND state = 'waiting' AND expires > _now AND renewed > _now - interval '5 s'
$$;


CREATE FUNCTION locks_redlock.list() RETURNS json
    LANGUAGE sql STABLE
    AS $$
  SELECT coalesce(json_agg(held), '[]') FROM (
    SELECT DISTINCT ON (l.name) encode(l.name, 'base64') AS name, encode(owner, 'base64') AS owner,
      split_part(l.state, ' ', 1) AS state, token, since, count(*) FILTER (WHERE shared) OVER (PARTITION BY l.name) AS readers,
      (extract(epoch FROM ends - now()) * 1000000)::bigint AS remaining, ends > expires OR l.state LIKE '% disputed' AS disputed
    FROM "locks_redlock".leases AS l, LATERAL (SELECT CASE WHEN expires > now() THEN expires ELSE "locks_redlock".disputed_until(state, expires, now()) END AS ends) AS e
    WHERE token > 0 AND ends IS NOT NULL
    ORDER BY l.name, starts_with(l.state, 'kept'), ends DESC) AS held
$$;


CREATE FUNCTION locks_redlock.next_token(_name bytea, _now timestamp with time zone) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
  _token bigint := extract(epoch FROM _now) * 1000000;
BEGIN
  INSERT INTO "locks_redlock".counters AS c VALUES ("locks_redlock".hash(_name) & 1023, _token)
  ON CONFLICT (slot) DO UPDATE SET token = greatest(c.token + 1, _token) RETURNING token INTO _token;
  RETURN _token;
END $$;


CREATE FUNCTION locks_redlock.passed(_state text, OUT by_wall bigint, OUT by_uptime bigint) RETURNS record
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
  _trace text[] := string_to_array(_state, ' ');
  _own text[] := string_to_array(current_setting('redlock.clocks', true), ' ');
BEGIN
  by_wall := _own[1]::bigint - _trace[3]::bigint;
  by_uptime := CASE WHEN _own[2] = _trace[4] THEN nullif(_own[3], '0')::bigint - nullif(_trace[5], '0')::bigint END;
END $$;


CREATE FUNCTION locks_redlock.pause_start() RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
  _independent boolean := "locks_redlock".check_independent(); -- faster than PERFORM
  _standbys text := current_setting('synchronous_standby_names');
  _running integer;
  _start bigint;
BEGIN
  IF _standbys <> '' THEN
    IF has_function_privilege('pg_stat_get_wal_senders'::regproc, 'EXECUTE') THEN
      SELECT concat(_standbys, ' ', sum(pid)) INTO _standbys FROM pg_stat_get_wal_senders(); -- a new standby may be asynchronous
    END IF;
  END IF;
  _running := -1 - (hashtext("locks_redlock".server_start()::text || ' ' || "locks_redlock".database_oid() || ' ' || '"locks_redlock".leases'::regclass::oid::text || ' ' || _standbys)
    & 2147483647);
  SELECT token INTO _start FROM "locks_redlock".counters WHERE slot = _running;
  IF _start <= date_part('epoch', clock_timestamp()) * 1000000 THEN
    RETURN _start;
  END IF;
  RETURN "locks_redlock".find_pause_start(_running);
END $$;


CREATE FUNCTION locks_redlock.paused(_ttl interval) RETURNS json
    LANGUAGE plpgsql
    AS $$
DECLARE
  _left bigint := coalesce(nullif(current_setting('redlock.pause_start', true), ''), -- once is enough for a batch
      set_config('redlock.pause_start', "locks_redlock".pause_start()::text, true))::bigint
    - (date_part('epoch', clock_timestamp()) - date_part('epoch', greatest(_ttl, interval '30 s'))) * 1000000;
BEGIN
  IF _left <= 0 THEN
    RETURN NULL;
  END IF;
  RETURN json_build_object('left', _left, 'used', EXISTS (SELECT FROM "locks_redlock".counters WHERE slot >= 0));
END $$;


CREATE FUNCTION locks_redlock.pin(_name bytea, _token bigint) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
  _ttl interval;
  _limit integer; -- milliseconds
BEGIN
  SELECT expires - renewed INTO _ttl FROM "locks_redlock".leases
  WHERE name || '' = _name AND place = 0 AND token = _token AND starts_with(state, 'held') AND expires > clock_timestamp()
  FOR KEY SHARE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  -- Nobody waits for this lock. It is a label, by which pg_locks tells the session of a pin.
  PERFORM pg_try_advisory_xact_lock_shared(hashtextextended('"locks_redlock"' || encode(_name, 'hex'), _token));
  -- A holder that freezes must not have the name for ever, whether it is to send or to read.
  -- A limit of the server stays only if it is shorter. The first is shown with a unit, the second without.
  _limit := ceil(extract(epoch FROM least(_ttl, nullif(current_setting('idle_in_transaction_session_timeout'), '0')::interval)) * 1000);
  PERFORM set_config('idle_in_transaction_session_timeout', _limit::text, true),
    set_config('tcp_user_timeout', least(_limit, nullif(current_setting('tcp_user_timeout'), '0')::integer)::text, true);
  RETURN true;
END $$;


CREATE FUNCTION locks_redlock.put_back(_state text, _left interval) RETURNS text
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
  _millis bigint := date_part('epoch', _left) * 1000;
  _trace text[] := string_to_array(_state, ' ');
  _own text[] := string_to_array(current_setting('redlock.clocks'), ' ');
BEGIN
  IF _trace[5] <> '0' AND _trace[4] <> _own[2] THEN
    _own := ARRAY[_own[1], _trace[4], (_trace[5]::bigint + _trace[2]::bigint - _millis)::text];
  ELSIF _trace[5] = '0' AND _trace[1] = 'kept' THEN -- it ends at a date
    _own[3] := 0;
  END IF;
  RETURN concat_ws(' ', CASE WHEN _trace[1] = 'kept' THEN 'kept' ELSE 'broken' END, _millis, array_to_string(_own, ' '), 'disputed');
END $$;


CREATE FUNCTION locks_redlock.reap(_name bytea, _now timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
  _row record;
  _until timestamptz;
BEGIN
  FOR _row IN SELECT id, place, expires FROM "locks_redlock".leases WHERE name || '' = _name AND place >= 0 ORDER BY place LOOP
    EXIT WHEN _row.place > 0 AND _row.expires > _now;
    CONTINUE WHEN _row.expires > _now;
    -- This waits for a renewal, and for a sweep, whose lock would pass for a pin.
    SELECT "locks_redlock".disputed_until(state, expires, _now) INTO _until
    FROM "locks_redlock".leases WHERE name = _name AND id = _row.id AND expires <= _now FOR NO KEY UPDATE;
    IF _until IS NULL THEN
      DELETE FROM "locks_redlock".leases WHERE ctid = (
        SELECT ctid FROM "locks_redlock".leases WHERE name = _name AND id = _row.id AND expires <= _now FOR UPDATE SKIP LOCKED);
    ELSE
      UPDATE "locks_redlock".leases SET expires = _until, renewed = renewed + (_until - expires), state = "locks_redlock".put_back(state, _until - _now)
      WHERE name = _name AND id = _row.id;
    END IF;
  END LOOP;
END $$;


CREATE FUNCTION locks_redlock.release(_name bytea, _id bytea, _mark boolean) RETURNS json
    LANGUAGE plpgsql
    AS $$
DECLARE
  _now timestamptz := "locks_redlock".enter(_name);
  _lived boolean;
BEGIN
  DELETE FROM "locks_redlock".leases WHERE ctid = (
    SELECT ctid FROM "locks_redlock".leases WHERE name = _name AND id = _id AND state <> 'dropped' FOR UPDATE SKIP LOCKED)
  RETURNING expires > _now INTO _lived;
  IF NOT FOUND THEN -- it may be pinned, or locked by a late renewal of the lease or the place
    UPDATE "locks_redlock".leases SET state = 'broken', expires = _now WHERE name = _name AND id = _id AND state <> 'dropped' AND expires > _now;
    _lived := FOUND;
    UPDATE "locks_redlock".leases SET state = split_part(state, ' ', 1) WHERE name = _name AND id = _id AND state LIKE '% %';
  END IF;
  IF _mark THEN -- its place keeps it out of the searches for holders and for waiters
    INSERT INTO "locks_redlock".leases (name, id, state, place, expires) VALUES (_name, _id, 'dropped', -1, _now + interval '1 min')
    ON CONFLICT DO NOTHING;
  END IF;
  IF NOT _lived THEN
    RETURN NULL;
  END IF;
  PERFORM "locks_redlock".wake(_name, _now);
  RETURN '{}';
END $$;


CREATE FUNCTION locks_redlock.renew(_name bytea, _id bytea, _ttl interval) RETURNS json
    LANGUAGE plpgsql
    AS $$
DECLARE
  _now timestamptz := "locks_redlock".enter(_name);
  _answer json;
BEGIN
  UPDATE "locks_redlock".leases SET renewed = _now, expires = greatest(expires, _now + _ttl), state = "locks_redlock".traced(state, _ttl)
  WHERE name = _name AND id = _id AND starts_with(state, 'held') AND expires > _now
  RETURNING json_build_object('token', token) INTO _answer;
  RETURN _answer;
END $$;


CREATE FUNCTION locks_redlock.server_start() RETURNS bigint
    LANGUAGE plpgsql IMMUTABLE
    AS $$
BEGIN
  RETURN date_part('epoch', pg_postmaster_start_time()) * 1000000;
EXCEPTION WHEN insufficient_privilege THEN
  RETURN NULL;
END $$;


CREATE FUNCTION locks_redlock.sweep() RETURNS void
    LANGUAGE sql
    SET enable_seqscan TO 'on'
    AS $$
  DELETE FROM "locks_redlock".leases WHERE ctid = ANY (ARRAY(
    SELECT ctid FROM "locks_redlock".leases WHERE CASE
      WHEN expires > now() THEN false
      WHEN state NOT LIKE '% %' OR expires < now() - interval '1 year' THEN true
      WHEN expires < now() - interval '1 day' THEN "locks_redlock".disputed_until(state, expires, now()) IS NULL
      WHEN split_part(state, ' ', 4) <> split_part(current_setting('redlock.clocks', true), ' ', 2) THEN false -- saves the calls below
      ELSE ("locks_redlock".passed(state)).by_uptime IS NOT NULL AND "locks_redlock".disputed_until(state, expires, now()) IS NULL END
    LIMIT 1000 FOR UPDATE SKIP LOCKED))
$$;


CREATE FUNCTION locks_redlock.traced(_state text, _ttl interval) RETURNS text
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
  _millis bigint := date_part('epoch', _ttl) * 1000;
  _earlier bigint;
  _passed record;
BEGIN
  IF _state LIKE '% %' THEN
    _earlier := split_part(_state, ' ', 2);
    _passed := "locks_redlock".passed(_state);
    IF _earlier - coalesce(_passed.by_uptime, _passed.by_wall) > _millis THEN
      RETURN regexp_replace(_state, ' [0-9]+', ' ' || greatest(_earlier, _millis));
    END IF;
  END IF;
  RETURN concat(split_part(_state, ' ', 1), ' ' || _millis || ' ' || nullif(current_setting('redlock.clocks', true), ''));
END $$;


CREATE FUNCTION locks_redlock.wake(_name bytea, _now timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
  _waiter record;
  _first boolean := true;
BEGIN
  FOR _waiter IN SELECT id, shared FROM "locks_redlock".line(_name, _now) ORDER BY place LOOP
    -- A full queue of notifications would fail the commit, whereas a waiter that is not notified polls.
    EXIT WHEN _first AND pg_notification_queue_usage() >= 0.9;
    IF _first OR _waiter.shared THEN
      PERFORM pg_notify(btrim('"locks_redlock"', '"'), encode(substr(_waiter.id, 1, 16), 'escape'));
    END IF;
    EXIT WHEN NOT _waiter.shared;
    _first := false;
  END LOOP;
END $$;


CREATE TABLE locks_redlock.counters (
    slot integer NOT NULL,
    token bigint NOT NULL
)
WITH (fillfactor='50');


INSERT INTO locks_redlock.counters VALUES (-1594008195, 0);
INSERT INTO locks_redlock.counters VALUES (-1034857236, 0);
INSERT INTO locks_redlock.counters VALUES (97, 4102444800566825);
INSERT INTO locks_redlock.counters VALUES (345, 4102444800617936);
INSERT INTO locks_redlock.counters VALUES (430, 4102444800731911);
INSERT INTO locks_redlock.counters VALUES (60, 4102444801022025);
INSERT INTO locks_redlock.counters VALUES (590, 4102444801145746);
INSERT INTO locks_redlock.counters VALUES (83, 4102444801235030);
INSERT INTO locks_redlock.counters VALUES (807, 4102444801565338);
INSERT INTO locks_redlock.counters VALUES (373, 4102444801674609);
INSERT INTO locks_redlock.counters VALUES (232, 4102444801727560);
INSERT INTO locks_redlock.counters VALUES (698, 4102444801767292);
INSERT INTO locks_redlock.counters VALUES (494, 4102444801772015);
INSERT INTO locks_redlock.counters VALUES (314, 4102444801822742);
INSERT INTO locks_redlock.counters VALUES (895, 4102444801827259);
INSERT INTO locks_redlock.counters VALUES (1023, 4102444801871943);
INSERT INTO locks_redlock.counters VALUES (566, 4102444801927344);
INSERT INTO locks_redlock.counters VALUES (945, 4102444801930269);
INSERT INTO locks_redlock.counters VALUES (405, 4102444801975661);


INSERT INTO locks_redlock.leases VALUES ('\x696e766f6963652f343220c3bc25', '\x544e4b4d34475a494656374d4b4751445a5234475532425145324648494444583657374e484e4641535a', 'held 1800000 1799548071674 0000b007 362142', false, '\x616e6e', 4102444800617936, 0, '2100-01-01 00:00:00.617936+00', '2100-01-01 00:00:00.617936+00', '2100-01-01 00:30:00.617936+00');
INSERT INTO locks_redlock.leases VALUES ('\x62726f6b656e', '\x57494d5a345334465232584255425433354b564835334e4850484f37543253325757415656584c5a4935', 'broken 1800000 1799548071784 0000b007 362252', false, '\x626f62', 4102444800731911, 0, '2100-01-01 00:00:00.731911+00', '2100-01-01 00:00:00.731911+00', '2100-01-01 00:30:00.731911+00');
INSERT INTO locks_redlock.leases VALUES ('\x736861726564', '\x504b53333532445742454751584c465451413257564a415335594832515253324c474b54345434555552', 'held 1800000 1799548071974 0000b007 362442', true, '\x6564', 4102444800919997, 0, '2100-01-01 00:00:00.919997+00', '2100-01-01 00:00:00.919997+00', '2100-01-01 00:30:00.919997+00');
INSERT INTO locks_redlock.leases VALUES ('\x696d706f72742330', '\x3652504f32464e354332464d4450365158555053464e4a484f59565147325636484c4f4d4e43574f5354', 'held 1800000 1799548072078 0000b007 362546', false, '\x666179', 4102444801022025, 0, '2100-01-01 00:00:01.022025+00', '2100-01-01 00:00:01.022025+00', '2100-01-01 00:30:01.022025+00');
INSERT INTO locks_redlock.leases VALUES ('\x696d706f72742332', '\x3248525044585245454447524b513541445256434748374148514a5942424c3647435a54424f54373544', 'held 1800000 1799548072203 0000b007 362671', false, '\x677573', 4102444801145746, 0, '2100-01-01 00:00:01.145746+00', '2100-01-01 00:00:01.145746+00', '2100-01-01 00:30:01.145746+00');
INSERT INTO locks_redlock.leases VALUES ('\x6c6561646572', '\x45424e4b42454e50544550594c4f4b57554c373657335a3432444e4733573257554554564a3546364755', 'held 1800000 1799548072291 0000b007 362759', false, '\x68616c', 4102444801235030, 0, '2100-01-01 00:00:01.23503+00', '2100-01-01 00:00:01.23503+00', '2100-01-01 00:30:01.23503+00');
INSERT INTO locks_redlock.leases VALUES ('\x7265706f7274', '\x565a365753323554504a4b344653575a494647584c5a49434247334e33525547444653354f564f514f51', 'held 1800000 1799548072407 0000b007 362875', true, '\x7a6fc3ab20617420686f6d65', 4102444801352759, 0, '2100-01-01 00:00:01.352759+00', '2100-01-01 00:00:01.352759+00', '2100-01-01 00:30:01.352759+00');
INSERT INTO locks_redlock.leases VALUES ('\x7265706f7274', '\x4937503345324c4a4b4e4751414a4a5246474833583752544a35375558564c5645524e4d5a335141474f', 'held 1800000 1799548072521 0000b007 362989', true, '\x6c6561', 4102444801467260, 0, '2100-01-01 00:00:01.46726+00', '2100-01-01 00:00:01.46726+00', '2100-01-01 00:30:01.46726+00');
INSERT INTO locks_redlock.leases VALUES ('\x7265706f7274', '\x334849464a5a414a36454a4a474441495445354434565649324b544144324b3432354658354e5343594b', 'held 1800000 1799548072621 0000b007 363089', true, '\x6d6178', 4102444801565338, 0, '2100-01-01 00:00:01.565338+00', '2100-01-01 00:00:01.565338+00', '2100-01-01 00:30:01.565338+00');
INSERT INTO locks_redlock.leases VALUES ('\x736861726564', '\x555132494854525744444d563641564336344b4b485837335551514f434a4c464a4e5047505a34355345', 'held 1800000 1799548072730 0000b007 363198', true, '\x6564', 4102444801674609, 0, '2100-01-01 00:00:01.674609+00', '2100-01-01 00:00:01.674609+00', '2100-01-01 00:30:01.674609+00');
INSERT INTO locks_redlock.leases VALUES ('\x657874656e646564', '\x4132543443525a36454249514d424a49444836454559445432435742594f324e475454324d4245503742', 'held 1800000 1799548072776 0000b007 363244', false, '\x6379', 4102444801727560, 0, '2100-01-01 00:00:01.72756+00', '2100-01-01 00:00:01.729932+00', '2100-01-01 00:30:01.729932+00');
INSERT INTO locks_redlock.leases VALUES ('\x7765656b6c79', '\x37424f3342564e494f343755324d454f435a5646334c574d5a4f4546585336484a3235495a584333415a206b657074', 'kept 595882168 1799548072831 0000b007 0', false, '\x697679', 4102444801767292, 0, '2100-01-01 00:00:01.767292+00', '2100-01-01 00:00:01.773268+00', '2100-01-07 21:31:23.94175+00');
INSERT INTO locks_redlock.leases VALUES ('\x6c6561702d646179', '\x464237344d4c4f574954324d4545485251564c414e325a48365743355745575154415055363545365537206b657074', 'kept 35847082113 1799548072887 0000b007 0', false, '\x6a6f', 4102444801822742, 0, '2100-01-01 00:00:01.822742+00', '2100-01-01 00:00:01.828725+00', '2101-02-19 21:31:23.9417+00');
INSERT INTO locks_redlock.leases VALUES ('\x737563636565646564', '\x4d4e35554b5a4a373652434c50564f49343337504f565a5033374e443453374b465a4d555750414f4437206b657074', 'kept 35847082049 1799548072951 0000b007 0', false, '\x6b696d', 4102444801871943, 0, '2100-01-01 00:00:01.871943+00', '2100-01-01 00:00:01.893135+00', '2101-02-19 21:31:23.942174+00');
INSERT INTO locks_redlock.leases VALUES ('\x6661696c656423756e66696e6973686564', '\x464745474d5a58555a354634594635575547324b50415644415934494134414751464637484334523756206b657074', 'kept 35847127011 1799548072989 0000b007 0', false, '\x72756e2034313032343434383031393237333434', 4102444801930269, 0, '2100-01-01 00:00:01.930269+00', '2100-01-01 00:00:01.930824+00', '2101-02-19 21:32:08.941693+00');
INSERT INTO locks_redlock.leases VALUES ('\x6661696c6564', '\x434f4e4153555a4d364a4151375651564e485050334e4a49354134345642534e4d4e4a37505558415959206b657074', 'kept 35847082010 1799548072989 0000b007 0', false, '\x6e6564', 4102444801927344, 0, '2100-01-01 00:00:01.927344+00', '2100-01-01 00:00:01.931359+00', '2101-02-19 21:31:23.941651+00');
INSERT INTO locks_redlock.leases VALUES ('\x6b657074', '\x4e5442444c36354842354533524a41485a345748504c4541545846474754424b4d484f524a4b514f5348206b657074', 'kept 604800000 1799548073041 0000b007 363509', false, '\x6469', 4102444801975661, 0, '2100-01-01 00:00:01.975661+00', '2100-01-01 00:00:01.982985+00', '2100-01-08 00:00:01.982985+00');


ALTER TABLE ONLY locks_redlock.counters
    ADD CONSTRAINT counters_pkey PRIMARY KEY (slot);


ALTER TABLE ONLY locks_redlock.leases
    ADD CONSTRAINT leases_pkey PRIMARY KEY (name, id);


CREATE INDEX leases_by_place ON locks_redlock.leases USING btree (((name || '\x'::bytea)), place);
