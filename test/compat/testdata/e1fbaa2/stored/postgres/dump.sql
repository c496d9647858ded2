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
    AS $$
DECLARE
  _now timestamptz := "locks_redlock".enter(_name);
  _stay interval := greatest(_ttl, interval '2 s');
  _blocked boolean := false;
  _state text;
  _place bigint;
  _ahead bigint;
  _token bigint;
  _holder json;
BEGIN
  IF _placed OR EXISTS (SELECT FROM "locks_redlock".leases WHERE name = _name) THEN
    PERFORM "locks_redlock".reap(_name, _now);
    SELECT state, place INTO _state, _place FROM "locks_redlock".leases WHERE name = _name AND id = _id;
    IF coalesce(_state <> 'waiting', _placed) THEN -- the answer to a grant was lost, or the claim is over
      RETURN "locks_redlock".renew(_name, _id, _ttl);
    END IF;
    SELECT count(*), count(*) FILTER (WHERE NOT (shared AND _shared)) > 0
      OR EXISTS (SELECT FROM "locks_redlock".leases WHERE name = _name AND token > 0 AND NOT (shared AND _shared))
    INTO _ahead, _blocked FROM "locks_redlock".line(_name, _now) WHERE _place IS NULL OR place < _place;
  END IF;
  IF NOT _blocked THEN
    IF _state = 'waiting' THEN
      DELETE FROM "locks_redlock".leases WHERE name = _name AND id = _id;
    END IF;
    _token := "locks_redlock".next_token(_name, _now);
    INSERT INTO "locks_redlock".leases VALUES (_name, _id, 'held', _shared, _owner, _token, 0, _now, _now, _now + _ttl);
    RETURN json_build_object('token', _token);
  ELSIF _state = 'waiting' THEN
    SET LOCAL synchronous_commit = off; -- waiters must not hold up the name for the disk
    UPDATE "locks_redlock".leases SET renewed = _now, expires = _now + _stay WHERE name = _name AND id = _id;
  ELSIF _waits THEN
    INSERT INTO "locks_redlock".leases SELECT _name, _id, 'waiting', _shared, _owner, 0, coalesce(max(place), 0) + 1, _now, _now, _now + _stay
    FROM "locks_redlock".leases WHERE name = _name;
  END IF;
  _holder := "locks_redlock".holder(_name, _now);
  IF _holder IS NULL AND EXISTS (SELECT FROM "locks_redlock".leases WHERE name = _name AND token > 0) THEN -- it is pinned
    _holder := "locks_redlock".holder(_name, 'epoch')::jsonb || '{"state": "broken", "remaining": 0}';
    -- No timeout ends a holder that froze in a COPY, or amid a result on a Unix socket.
    BEGIN
      PERFORM pg_terminate_backend(a.pid) FROM "locks_redlock".leases AS l, pg_locks AS k, pg_stat_activity AS a
      WHERE l.name = _name AND l.state = 'held' AND k.locktype = 'advisory' AND k.objsubid = 1
        AND (k.classid::bigint << 32 | k.objid::bigint) = hashtextextended('"locks_redlock"' || encode(_name, 'hex'), l.token)
        AND a.pid = k.pid AND a.datname = current_database() AND a.state = 'active'
        AND a.wait_event IN ('ClientRead', 'ClientWrite') AND a.query_start < _now - (l.expires - l.renewed);
    EXCEPTION WHEN insufficient_privilege THEN -- the session is another user's
    END;
  END IF;
  RETURN json_build_object('position', CASE WHEN _waits THEN _ahead ELSE -1 END, 'holder', _holder);
END $$;


CREATE FUNCTION locks_redlock.adopt(_name bytea, _id bytea, _ttl interval, _owner bytea, _shared boolean, _from bytea) RETURNS json
    LANGUAGE plpgsql
    AS $$
DECLARE
  _now timestamptz := "locks_redlock".enter(_name);
BEGIN
  PERFORM FROM "locks_redlock".leases
  WHERE name = _name AND id = _from AND shared = _shared AND state = 'held' AND expires > _now FOR UPDATE NOWAIT;
  IF FOUND THEN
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
  UPDATE "locks_redlock".leases SET state = 'broken', expires = CASE WHEN _at_once OR state = 'kept' THEN _now ELSE expires END
  WHERE name = _name AND token > 0;
  PERFORM "locks_redlock".reap(_name, _now);
  PERFORM "locks_redlock".wake(_name, _now);
  RETURN '{}';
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
    set_config('lock_timeout', '10 s', true); -- requests that were given up must not pile up
  PERFORM pg_advisory_xact_lock("locks_redlock".hash(_name));
  RETURN clock_timestamp();
END $$;


CREATE FUNCTION locks_redlock.facts() RETURNS json
    LANGUAGE sql
    AS $$
  SELECT json_build_object(
    'revision', 1,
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
    SELECT json_build_object('name', encode(name, 'base64'), 'owner', encode(owner, 'base64'), 'state', state,
      'token', token, 'since', since, 'readers', count(*) FILTER (WHERE shared) OVER (),
      'remaining', (extract(epoch FROM expires - _now) * 1000000)::bigint)
    FROM "locks_redlock".leases WHERE name = _name AND token > 0 AND expires > _now
    ORDER BY state = 'kept', expires DESC LIMIT 1);
END $$;


CREATE FUNCTION locks_redlock.inspect(_name bytea) RETURNS json
    LANGUAGE sql STABLE
    AS $$
  SELECT json_build_object('holder', "locks_redlock".holder(_name, clock_timestamp()), 'waiting', count(*), 'line',
    (array_agg(json_build_object('owner', encode(owner, 'base64'), 'shared', shared, 'since', since) ORDER BY place))[:100])
  FROM "locks_redlock".line(_name, now())
$$;


CREATE FUNCTION locks_redlock.keep(_name bytea, _id bytea, _kept bytea, _for interval) RETURNS json
    LANGUAGE plpgsql
    AS $$
DECLARE
  _now timestamptz := "locks_redlock".enter(_name);
BEGIN
  INSERT INTO "locks_redlock".leases SELECT name, _kept, 'kept', false, owner, token, 0, since, _now, _now + _for
  FROM "locks_redlock".leases WHERE name = _name AND id = _id AND state = 'held' AND expires > _now
  ON CONFLICT (name, id) DO UPDATE SET expires = excluded.expires;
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
  WHERE name = _name AND state = 'waiting' AND expires > _now AND renewed > _now - interval '5 s'
$$;


CREATE FUNCTION locks_redlock.list() RETURNS json
    LANGUAGE sql STABLE
    AS $$
  SELECT coalesce(json_agg("locks_redlock".holder(name, now())), '[]')
  FROM (SELECT DISTINCT name FROM "locks_redlock".leases WHERE token > 0 AND expires > now()) AS held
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


CREATE FUNCTION locks_redlock.pin(_name bytea, _token bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
  _ttl interval;
BEGIN
  SELECT expires - renewed INTO _ttl FROM "locks_redlock".leases
  WHERE name = _name AND token = _token AND state = 'held' AND expires > clock_timestamp() FOR KEY SHARE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  -- Nobody waits for this lock. It is a label, by which pg_locks tells the session of a pin.
  PERFORM pg_try_advisory_xact_lock_shared(hashtextextended('"locks_redlock"' || encode(_name, 'hex'), _token));
  -- A holder that freezes must not have the name for ever, whether it is to send or to read.
  IF current_setting('idle_in_transaction_session_timeout') = '0' THEN
    PERFORM set_config('idle_in_transaction_session_timeout', ceil(extract(epoch FROM _ttl) * 1000)::text, true);
  END IF;
  IF current_setting('tcp_user_timeout') = '0' THEN
    PERFORM set_config('tcp_user_timeout', current_setting('idle_in_transaction_session_timeout'), true);
  END IF;
  RETURN true;
END $$;


CREATE FUNCTION locks_redlock.reap(_name bytea, _now timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
  -- This waits for a sweep, whose lock would pass for a pin.
  PERFORM FROM "locks_redlock".leases WHERE name = _name AND expires <= _now FOR NO KEY UPDATE;
  IF FOUND THEN
    DELETE FROM "locks_redlock".leases WHERE name = _name AND id = ANY (ARRAY(
      SELECT id FROM "locks_redlock".leases WHERE name = _name AND expires <= _now FOR UPDATE SKIP LOCKED));
  END IF;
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
  IF NOT FOUND THEN -- it may be pinned
    UPDATE "locks_redlock".leases SET state = 'broken', expires = _now WHERE name = _name AND id = _id AND token > 0 AND expires > _now;
    _lived := FOUND;
  END IF;
  IF _mark THEN
    INSERT INTO "locks_redlock".leases (name, id, state, expires) VALUES (_name, _id, 'dropped', _now + interval '1 min') ON CONFLICT DO NOTHING;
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
  UPDATE "locks_redlock".leases SET renewed = _now, expires = greatest(expires, _now + _ttl)
  WHERE name = _name AND id = _id AND state = 'held' AND expires > _now
  RETURNING json_build_object('token', token) INTO _answer;
  RETURN _answer;
END $$;


CREATE FUNCTION locks_redlock.sweep() RETURNS void
    LANGUAGE sql
    SET enable_seqscan TO 'on'
    AS $$
  DELETE FROM "locks_redlock".leases WHERE ctid = ANY (ARRAY(
    SELECT ctid FROM "locks_redlock".leases WHERE expires <= now() LIMIT 1000 FOR UPDATE SKIP LOCKED))
$$;


CREATE FUNCTION locks_redlock.wake(_name bytea, _now timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
  _waiter record;
  _first boolean := true;
BEGIN
  FOR _waiter IN SELECT id, shared FROM "locks_redlock".line(_name, _now) ORDER BY place LOOP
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


INSERT INTO locks_redlock.counters VALUES (97, 4102444801616545);
INSERT INTO locks_redlock.counters VALUES (345, 4102444801752802);
INSERT INTO locks_redlock.counters VALUES (430, 4102444801960706);
INSERT INTO locks_redlock.counters VALUES (60, 4102444802280598);
INSERT INTO locks_redlock.counters VALUES (763, 4102444802389434);
INSERT INTO locks_redlock.counters VALUES (590, 4102444802405226);
INSERT INTO locks_redlock.counters VALUES (146, 4102444802406222);
INSERT INTO locks_redlock.counters VALUES (83, 4102444802518621);
INSERT INTO locks_redlock.counters VALUES (373, 4102444802712466);
INSERT INTO locks_redlock.counters VALUES (232, 4102444802868713);
INSERT INTO locks_redlock.counters VALUES (698, 4102444802926894);
INSERT INTO locks_redlock.counters VALUES (405, 4102444803036067);


INSERT INTO locks_redlock.leases VALUES ('\x696e766f6963652f343220c3bc25', '\x374e4154474c535843464b594c5847334f5659544e4b414f574f5a48524542354c4f374f463755424833', 'held', false, '\x616e6e', 4102444801752802, 0, '2100-01-01 00:00:01.752802+00', '2100-01-01 00:00:01.752802+00', '2100-01-01 00:30:01.752802+00');
INSERT INTO locks_redlock.leases VALUES ('\x62726f6b656e', '\x3345514b4f37514d47553746574e374a4c564c4448345634464d4d454235443236584f4145415a48514f', 'broken', false, '\x626f62', 4102444801960706, 0, '2100-01-01 00:00:01.960706+00', '2100-01-01 00:00:01.960706+00', '2100-01-01 00:30:01.960706+00');
INSERT INTO locks_redlock.leases VALUES ('\x736861726564', '\x49354544333443544e504f32434e3349524a4d514856573732354344345545324f324f55575259373449', 'held', true, '\x6564', 4102444802154895, 0, '2100-01-01 00:00:02.154895+00', '2100-01-01 00:00:02.154895+00', '2100-01-01 00:30:02.154895+00');
INSERT INTO locks_redlock.leases VALUES ('\x696d706f72742330', '\x353245593459414a504351593644414d345235525056484e4c50585447484753425043375a55574b4c37', 'held', false, '\x666179', 4102444802280598, 0, '2100-01-01 00:00:02.280598+00', '2100-01-01 00:00:02.280598+00', '2100-01-01 00:30:02.280598+00');
INSERT INTO locks_redlock.leases VALUES ('\x696d706f72742331', '\x42554f353233324d4a355643374137474b4d4336504b4555574d374d4556424959415242465242475432', 'held', false, '\x677573', 4102444802406222, 0, '2100-01-01 00:00:02.406222+00', '2100-01-01 00:00:02.406222+00', '2100-01-01 00:30:02.406222+00');
INSERT INTO locks_redlock.leases VALUES ('\x6c6561646572', '\x4a45434834564334484449485a5956344b444849484436583656524a514c48364c354d34414949563636', 'held', false, '\x68616c', 4102444802518621, 0, '2100-01-01 00:00:02.518621+00', '2100-01-01 00:00:02.518621+00', '2100-01-01 00:30:02.518621+00');
INSERT INTO locks_redlock.leases VALUES ('\x736861726564', '\x35525246525a5049325950344650484d36484145465652444c53565749364c414f574c435832564f5458', 'held', true, '\x6564', 4102444802712466, 0, '2100-01-01 00:00:02.712466+00', '2100-01-01 00:00:02.712466+00', '2100-01-01 00:30:02.712466+00');
INSERT INTO locks_redlock.leases VALUES ('\x657874656e646564', '\x4c353432335a36374b425733574845503650454344594355585459324f3545514335554358464c435434', 'held', false, '\x6379', 4102444802868713, 0, '2100-01-01 00:00:02.868713+00', '2100-01-01 00:00:02.871352+00', '2100-01-01 00:30:02.871352+00');
INSERT INTO locks_redlock.leases VALUES ('\x7765656b6c79', '\x43374357573349525a474849564b504b514634435841574e3654484d494a3249525135414e37595a4d4f206b657074', 'kept', false, '\x697679', 4102444802926894, 0, '2100-01-01 00:00:02.926894+00', '2100-01-01 00:00:02.932059+00', '2100-01-04 12:00:02.932059+00');
INSERT INTO locks_redlock.leases VALUES ('\x6b657074', '\x4442515a334555364a4752465435575a4632493654324b374d414b4d345a43434551485346564d42414f206b657074', 'kept', false, '\x6469', 4102444803036067, 0, '2100-01-01 00:00:03.036067+00', '2100-01-01 00:00:03.041237+00', '2100-01-08 00:00:03.041237+00');


ALTER TABLE ONLY locks_redlock.counters
    ADD CONSTRAINT counters_pkey PRIMARY KEY (slot);


ALTER TABLE ONLY locks_redlock.leases
    ADD CONSTRAINT leases_pkey PRIMARY KEY (name, id);
