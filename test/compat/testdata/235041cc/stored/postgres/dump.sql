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
    INSERT INTO "locks_redlock".leases VALUES (_name, _id, 'waiting', _shared, _owner, 0, _place, _now, _now, _now + _stay);
  END IF;
  SELECT count(*), max(place) INTO _ahead, _last_counted
  FROM (SELECT place FROM "locks_redlock".line(_name, _now) WHERE place < _place ORDER BY place LIMIT 101) AS head;
  IF _ahead > 100 THEN -- the places further back count as taken, although their waiters may have left
    _ahead := 100 + _place - _last_counted;
  END IF;
  _holder := "locks_redlock".holder(_name, _now);
  IF _holder IS NULL AND EXISTS (SELECT FROM "locks_redlock".leases WHERE name || '' = _name AND place = 0 AND token > 0) THEN -- it is pinned
    _holder := "locks_redlock".holder(_name, 'epoch')::jsonb || '{"state": "broken", "remaining": 0}';
    -- No timeout ends a holder that froze in a COPY, or amid a result on a Unix socket.
    BEGIN
      PERFORM pg_terminate_backend(a.pid) FROM "locks_redlock".leases AS l, pg_locks AS k, pg_stat_activity AS a
      WHERE l.name || '' = _name AND l.place = 0 AND l.state = 'held' AND k.locktype = 'advisory' AND k.objsubid = 1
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
    set_config('jit', 'off', true), -- if the index is missing, the cost of a forbidden scan would set it off
    set_config('lock_timeout', '10 s', true); -- requests that were given up must not pile up
  PERFORM pg_advisory_xact_lock("locks_redlock".hash(_name));
  RETURN clock_timestamp();
END $$;


CREATE FUNCTION locks_redlock.facts() RETURNS json
    LANGUAGE sql
    AS $$
  SELECT json_build_object(
    'revision', 3,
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
    FROM "locks_redlock".leases WHERE name || '' = _name AND place = 0 AND token > 0 AND expires > _now
    ORDER BY state = 'kept', expires DESC LIMIT 1);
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
  WHERE name || '' = _name AND place > 0 AND state = 'waiting' AND expires > _now AND renewed > _now - interval '5 s'
$$;


CREATE FUNCTION locks_redlock.list() RETURNS json
    LANGUAGE sql STABLE
    AS $$
  SELECT coalesce(json_agg(held), '[]') FROM (
    SELECT DISTINCT ON (l.name) encode(l.name, 'base64') AS name, encode(owner, 'base64') AS owner, state, token, since,
      count(*) FILTER (WHERE shared) OVER (PARTITION BY l.name) AS readers,
      (extract(epoch FROM expires - now()) * 1000000)::bigint AS remaining
    FROM "locks_redlock".leases AS l WHERE token > 0 AND expires > now()
    ORDER BY l.name, state = 'kept', expires DESC) AS held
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
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
  _ttl interval;
  _limit integer; -- milliseconds
BEGIN
  SELECT expires - renewed INTO _ttl FROM "locks_redlock".leases
  WHERE name || '' = _name AND place = 0 AND token = _token AND state = 'held' AND expires > clock_timestamp() FOR KEY SHARE;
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


CREATE FUNCTION locks_redlock.reap(_name bytea, _now timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
  _row record;
BEGIN
  FOR _row IN SELECT id, place, expires FROM "locks_redlock".leases WHERE name || '' = _name AND place >= 0 ORDER BY place LOOP
    EXIT WHEN _row.place > 0 AND _row.expires > _now;
    CONTINUE WHEN _row.expires > _now;
    -- This waits for a renewal, and for a sweep, whose lock would pass for a pin.
    PERFORM FROM "locks_redlock".leases WHERE name = _name AND id = _row.id AND expires <= _now FOR NO KEY UPDATE;
    DELETE FROM "locks_redlock".leases WHERE ctid = (
      SELECT ctid FROM "locks_redlock".leases WHERE name = _name AND id = _row.id AND expires <= _now FOR UPDATE SKIP LOCKED);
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


INSERT INTO locks_redlock.counters VALUES (97, 4102444800434282);
INSERT INTO locks_redlock.counters VALUES (345, 4102444800460520);
INSERT INTO locks_redlock.counters VALUES (430, 4102444800566720);
INSERT INTO locks_redlock.counters VALUES (60, 4102444800815959);
INSERT INTO locks_redlock.counters VALUES (590, 4102444800924512);
INSERT INTO locks_redlock.counters VALUES (83, 4102444801024822);
INSERT INTO locks_redlock.counters VALUES (373, 4102444801127764);
INSERT INTO locks_redlock.counters VALUES (232, 4102444801164405);
INSERT INTO locks_redlock.counters VALUES (698, 4102444801185314);
INSERT INTO locks_redlock.counters VALUES (314, 4102444801216563);
INSERT INTO locks_redlock.counters VALUES (1023, 4102444801245960);
INSERT INTO locks_redlock.counters VALUES (405, 4102444801274589);
INSERT INTO locks_redlock.counters VALUES (807, 4102444801607061);


INSERT INTO locks_redlock.leases VALUES ('\x696e766f6963652f343220c3bc25', '\x4735325a50515a59525746474c515556454357495252574b5a4159585951375648555646424d5653424f', 'held', false, '\x616e6e', 4102444800460520, 0, '2100-01-01 00:00:00.46052+00', '2100-01-01 00:00:00.46052+00', '2100-01-01 00:30:00.46052+00');
INSERT INTO locks_redlock.leases VALUES ('\x62726f6b656e', '\x4437355958584f4d4434514a5051414d484f4a503741573437475a5332594a5736334c454e4f4c503443', 'broken', false, '\x626f62', 4102444800566720, 0, '2100-01-01 00:00:00.56672+00', '2100-01-01 00:00:00.56672+00', '2100-01-01 00:30:00.56672+00');
INSERT INTO locks_redlock.leases VALUES ('\x736861726564', '\x5544444d495a4f37505335554e4348584c41535556525a354e4743494f4a334c335945554e485a50434a', 'held', true, '\x6564', 4102444800709626, 0, '2100-01-01 00:00:00.709626+00', '2100-01-01 00:00:00.709626+00', '2100-01-01 00:30:00.709626+00');
INSERT INTO locks_redlock.leases VALUES ('\x696d706f72742330', '\x4a56574c32495334594d47354357345652483557504e584f58424b53553453354f49354d34425558534f', 'held', false, '\x666179', 4102444800815959, 0, '2100-01-01 00:00:00.815959+00', '2100-01-01 00:00:00.815959+00', '2100-01-01 00:30:00.815959+00');
INSERT INTO locks_redlock.leases VALUES ('\x696d706f72742332', '\x5355544a4e535243445654544b334b5758364d365a49414c58555154455544484a45413355515346364a', 'held', false, '\x677573', 4102444800924512, 0, '2100-01-01 00:00:00.924512+00', '2100-01-01 00:00:00.924512+00', '2100-01-01 00:30:00.924512+00');
INSERT INTO locks_redlock.leases VALUES ('\x6c6561646572', '\x3648464a4c544e495433494c5559415851494e57463555335a4333485650434c464e584d514858584c48', 'held', false, '\x68616c', 4102444801024822, 0, '2100-01-01 00:00:01.024822+00', '2100-01-01 00:00:01.024822+00', '2100-01-01 00:30:01.024822+00');
INSERT INTO locks_redlock.leases VALUES ('\x736861726564', '\x51354735593657414843515a5458354f46494437524c5a4e4f4f4f5544443236474252415534514f4850', 'held', true, '\x6564', 4102444801127764, 0, '2100-01-01 00:00:01.127764+00', '2100-01-01 00:00:01.127764+00', '2100-01-01 00:30:01.127764+00');
INSERT INTO locks_redlock.leases VALUES ('\x657874656e646564', '\x594d59455a4f3553345133415a334f534549524e53454e364f324d53324d48524e4c4355345458354237', 'held', false, '\x6379', 4102444801164405, 0, '2100-01-01 00:00:01.164405+00', '2100-01-01 00:00:01.165789+00', '2100-01-01 00:30:01.165789+00');
INSERT INTO locks_redlock.leases VALUES ('\x7765656b6c79', '\x5547554c414a484d4c4d3234524d44493644525749375949503252374737465748555435493353514945206b657074', 'kept', false, '\x697679', 4102444801185314, 0, '2100-01-01 00:00:01.185314+00', '2100-01-01 00:00:01.187413+00', '2100-01-04 12:00:01.187413+00');
INSERT INTO locks_redlock.leases VALUES ('\x6c6561702d646179', '\x464e4737565832504347474459494e49574c534142444a4856474e33424a55364d4448533553454f4432206b657074', 'kept', false, '\x6a6f', 4102444801216563, 0, '2100-01-01 00:00:01.216563+00', '2100-01-01 00:00:01.218073+00', '2101-02-25 02:41:25.94891+00');
INSERT INTO locks_redlock.leases VALUES ('\x737563636565646564', '\x53364c48583735464b3357345043455337354645373233413357494642435842324b3752434e424e5a47206b657074', 'kept', false, '\x6b696d', 4102444801245960, 0, '2100-01-01 00:00:01.24596+00', '2100-01-01 00:00:01.255265+00', '2101-02-25 02:41:25.949047+00');
INSERT INTO locks_redlock.leases VALUES ('\x6b657074', '\x4b48344c51465a555145323358465a4a544c46524d5644454f4e4f4147515a4b46495245323549483632206b657074', 'kept', false, '\x6469', 4102444801274589, 0, '2100-01-01 00:00:01.274589+00', '2100-01-01 00:00:01.276479+00', '2100-01-08 00:00:01.276479+00');
INSERT INTO locks_redlock.leases VALUES ('\x7265706f7274', '\x4737584457574e414857365a365a464f4758424341364c4b5a4e514f55574e595a434d5254464a5a3246', 'held', true, '\x7a6fc3ab20617420686f6d65', 4102444801402896, 0, '2100-01-01 00:00:01.402896+00', '2100-01-01 00:00:01.402896+00', '2100-01-01 00:30:01.402896+00');
INSERT INTO locks_redlock.leases VALUES ('\x7265706f7274', '\x3451504155593750513742455246554233564953343253464c4c57414d36375a4736424a484e564c4355', 'held', true, '\x6c6561', 4102444801505658, 0, '2100-01-01 00:00:01.505658+00', '2100-01-01 00:00:01.505658+00', '2100-01-01 00:30:01.505658+00');
INSERT INTO locks_redlock.leases VALUES ('\x7265706f7274', '\x33444b5242573656535759344b5245505646324159364b4e3458504344355a534b33524f4a4135494859', 'held', true, '\x6d6178', 4102444801607061, 0, '2100-01-01 00:00:01.607061+00', '2100-01-01 00:00:01.607061+00', '2100-01-01 00:30:01.607061+00');


ALTER TABLE ONLY locks_redlock.counters
    ADD CONSTRAINT counters_pkey PRIMARY KEY (slot);


ALTER TABLE ONLY locks_redlock.leases
    ADD CONSTRAINT leases_pkey PRIMARY KEY (name, id);


CREATE INDEX leases_by_place ON locks_redlock.leases USING btree (((name || '\x'::bytea)), place);
