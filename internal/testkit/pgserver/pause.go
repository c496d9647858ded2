//go:build linux

package pgserver

// SkipPausesSQL makes every later namespace of one database ready as soon as it is created, as init --force does. It is
// for tests that must run a plain init as it was written, and needs a superuser.
const SkipPausesSQL = `CREATE FUNCTION public.skip_pause() RETURNS event_trigger LANGUAGE plpgsql AS $$
DECLARE
  _schema text;
BEGIN
  -- The index is the last step of an installation.
  FOR _schema IN SELECT schema_name FROM pg_event_trigger_ddl_commands() WHERE object_identity LIKE '%.leases_by_place' LOOP
    EXECUTE format('UPDATE %I.counters SET token = 0 WHERE slot < 0', _schema);
  END LOOP;
END $$;
CREATE EVENT TRIGGER skip_pause ON ddl_command_end WHEN TAG IN ('CREATE INDEX') EXECUTE FUNCTION public.skip_pause()`
