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


INSERT INTO locks_redlock.counters VALUES (97, 4102444800774084);
INSERT INTO locks_redlock.counters VALUES (345, 4102444800819708);
INSERT INTO locks_redlock.counters VALUES (430, 4102444800925670);
INSERT INTO locks_redlock.counters VALUES (60, 4102444801208152);
INSERT INTO locks_redlock.counters VALUES (590, 4102444801324234);
INSERT INTO locks_redlock.counters VALUES (83, 4102444801423636);
INSERT INTO locks_redlock.counters VALUES (373, 4102444801529110);
INSERT INTO locks_redlock.counters VALUES (232, 4102444801591719);
INSERT INTO locks_redlock.counters VALUES (698, 4102444801622706);
INSERT INTO locks_redlock.counters VALUES (314, 4102444801673273);
INSERT INTO locks_redlock.counters VALUES (1023, 4102444801723412);
INSERT INTO locks_redlock.counters VALUES (405, 4102444801770792);
INSERT INTO locks_redlock.counters VALUES (807, 4102444802133631);


INSERT INTO locks_redlock.leases VALUES ('\x696e766f6963652f343220c3bc25', '\x35594656484c4257424b4f46334e4d4647595a514534443347565141474a59334c49594e464b37443255', 'held', false, '\x616e6e', 4102444800819708, 0, '2100-01-01 00:00:00.819708+00', '2100-01-01 00:00:00.819708+00', '2100-01-01 00:30:00.819708+00');
INSERT INTO locks_redlock.leases VALUES ('\x62726f6b656e', '\x3650585a334d5254515456443650544150343249335647494b43545433584b5848433453334646374a36', 'broken', false, '\x626f62', 4102444800925670, 0, '2100-01-01 00:00:00.92567+00', '2100-01-01 00:00:00.92567+00', '2100-01-01 00:30:00.92567+00');
INSERT INTO locks_redlock.leases VALUES ('\x736861726564', '\x474437365854334f36544133454c574d514b4b454d553334534656424e43414843513333555149324d43', 'held', true, '\x6564', 4102444801100308, 0, '2100-01-01 00:00:01.100308+00', '2100-01-01 00:00:01.100308+00', '2100-01-01 00:30:01.100308+00');
INSERT INTO locks_redlock.leases VALUES ('\x696d706f72742330', '\x4145374d364f49515656595033374a55474f3359364d4951524e47413235414d434c5533365653485549', 'held', false, '\x666179', 4102444801208152, 0, '2100-01-01 00:00:01.208152+00', '2100-01-01 00:00:01.208152+00', '2100-01-01 00:30:01.208152+00');
INSERT INTO locks_redlock.leases VALUES ('\x696d706f72742332', '\x53454a4a3348514d494b4f4433584f565847444c53355a43563541484448514f51534e50434849565749', 'held', false, '\x677573', 4102444801324234, 0, '2100-01-01 00:00:01.324234+00', '2100-01-01 00:00:01.324234+00', '2100-01-01 00:30:01.324234+00');
INSERT INTO locks_redlock.leases VALUES ('\x6c6561646572', '\x4a4a47363350554950594459544251593457514953484f514644414259545a4d54534f52484453584848', 'held', false, '\x68616c', 4102444801423636, 0, '2100-01-01 00:00:01.423636+00', '2100-01-01 00:00:01.423636+00', '2100-01-01 00:30:01.423636+00');
INSERT INTO locks_redlock.leases VALUES ('\x736861726564', '\x4b4a4552364e543737415734544146443541534f334c364b45425447424e4b575a434159414754523433', 'held', true, '\x6564', 4102444801529110, 0, '2100-01-01 00:00:01.52911+00', '2100-01-01 00:00:01.52911+00', '2100-01-01 00:30:01.52911+00');
INSERT INTO locks_redlock.leases VALUES ('\x657874656e646564', '\x51434d59494d5458325141495a4349444f37485444365933464a54334a4f35455842374f32445a574f35', 'held', false, '\x6379', 4102444801591719, 0, '2100-01-01 00:00:01.591719+00', '2100-01-01 00:00:01.593595+00', '2100-01-01 00:30:01.593595+00');
INSERT INTO locks_redlock.leases VALUES ('\x7765656b6c79', '\x335358495854555a4b49324d34345535564b47594d334b4b5555365a37563450374e4b5358414c505534206b657074', 'kept', false, '\x697679', 4102444801622706, 0, '2100-01-01 00:00:01.622706+00', '2100-01-01 00:00:01.625764+00', '2100-01-04 12:00:01.625764+00');
INSERT INTO locks_redlock.leases VALUES ('\x6c6561702d646179', '\x56424b365444585548464d484f4f324843364258534a4532533536585843525236343444475847565250206b657074', 'kept', false, '\x6a6f', 4102444801673273, 0, '2100-01-01 00:00:01.673273+00', '2100-01-01 00:00:01.676971+00', '2101-02-24 03:48:11.784923+00');
INSERT INTO locks_redlock.leases VALUES ('\x737563636565646564', '\x535144414349484c554e33565748435442413745475a43564b5a4154534856534d58444f4757484c4b51206b657074', 'kept', false, '\x6b696d', 4102444801723412, 0, '2100-01-01 00:00:01.723412+00', '2100-01-01 00:00:01.738741+00', '2101-02-24 03:48:11.785383+00');
INSERT INTO locks_redlock.leases VALUES ('\x6b657074', '\x4a464f374c4957335557575253514c55325635434a33423434495349453437594f4b324b375256364749206b657074', 'kept', false, '\x6469', 4102444801770792, 0, '2100-01-01 00:00:01.770792+00', '2100-01-01 00:00:01.774375+00', '2100-01-08 00:00:01.774375+00');
INSERT INTO locks_redlock.leases VALUES ('\x7265706f7274', '\x505047434d4a4a445a433344464e364e4b3655574757554e3359495145473757564d5637415746504c4b', 'held', true, '\x7a6fc3ab20617420686f6d65', 4102444801914860, 0, '2100-01-01 00:00:01.91486+00', '2100-01-01 00:00:01.91486+00', '2100-01-01 00:30:01.91486+00');
INSERT INTO locks_redlock.leases VALUES ('\x7265706f7274', '\x3547365153484551475448335359375445355146494b424150484437535155564d444e505445554a5a48', 'held', true, '\x6c6561', 4102444802028245, 0, '2100-01-01 00:00:02.028245+00', '2100-01-01 00:00:02.028245+00', '2100-01-01 00:30:02.028245+00');
INSERT INTO locks_redlock.leases VALUES ('\x7265706f7274', '\x46545a3658494f5a5151414956543456415a354a4e47584c544835334a42344448374233493651555536', 'held', true, '\x6d6178', 4102444802133631, 0, '2100-01-01 00:00:02.133631+00', '2100-01-01 00:00:02.133631+00', '2100-01-01 00:30:02.133631+00');


ALTER TABLE ONLY locks_redlock.counters
    ADD CONSTRAINT counters_pkey PRIMARY KEY (slot);


ALTER TABLE ONLY locks_redlock.leases
    ADD CONSTRAINT leases_pkey PRIMARY KEY (name, id);


CREATE INDEX leases_by_place ON locks_redlock.leases USING btree (((name || '\x'::bytea)), place);
