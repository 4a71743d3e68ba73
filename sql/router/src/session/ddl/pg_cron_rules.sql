-- The functions run with their caller's privileges, so this trigger holds every rule. It also binds roles with BYPASSRLS.
CREATE OR REPLACE FUNCTION cron.check_job() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NOT (SELECT rolsuper FROM pg_roles WHERE rolname = current_user) THEN
        IF NEW.username <> current_user OR OLD.username <> current_user THEN
            RAISE insufficient_privilege USING MESSAGE = 'must be superuser to create or change a job for another role';
        END IF;
        IF NEW.database <> coalesce(OLD.database, current_database()::text) AND NOT (
            has_function_privilege('cron.schedule_in_database(text, text, text, text, text, boolean)', 'execute')
            OR has_function_privilege('cron.alter_job(bigint, text, text, text, text, boolean)', 'execute')
        ) THEN
            RAISE insufficient_privilege USING MESSAGE = 'permission denied to schedule a job in another database',
                HINT = 'It takes the privilege EXECUTE on cron.schedule_in_database.';
        END IF;
    END IF;
    IF TG_OP = 'DELETE' THEN
        RETURN OLD;
    END IF;

    IF NOT cron_schedule_is_valid(NEW.schedule) THEN
        RAISE invalid_parameter_value USING MESSAGE = 'invalid schedule: ' || NEW.schedule,
            HINT = 'Give five cron fields that match some day, a macro such as @daily, or ''1 second'' to ''59 seconds''.';
    END IF;

    -- A dump names the database that it was taken from. Every script of pg_dump and pg_restore switches this setting off.
    IF TG_OP = 'INSERT' AND NEW.active AND NEW.database <> current_database() AND NOT current_setting('check_function_bodies')::boolean THEN
        NEW.active := false;
        RAISE WARNING 'cron job % is loaded inactive, because it names the database "%"', NEW.jobid, NEW.database
            USING HINT = 'Call cron.alter_job with the database in which it should run, and active => true.';
    END IF;
    RETURN NEW;
END $$;
CREATE OR REPLACE TRIGGER check_job BEFORE INSERT OR UPDATE OR DELETE ON cron.job FOR EACH ROW EXECUTE FUNCTION cron.check_job();
ALTER TABLE cron.job ENABLE ALWAYS TRIGGER check_job;

-- Migration scripts often copy the head of a dump, and mean the database that they name here.
ALTER FUNCTION cron.schedule_in_database(text, text, text, text, text, boolean) SET check_function_bodies = on;
