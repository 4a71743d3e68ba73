-- The functions with which `sequences.rs` moves PostgreSQL's sequences forwards.

-- A value outside the sequence's bounds has not come from it. The sequence moves by whole steps, since the values between may be
-- another writer's.
CREATE OR REPLACE FUNCTION meridian_migrate.pass_value(id oid, value numeric) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    own record;
    distance numeric;
BEGIN
    SELECT seqincrement AS step, seqmin AS low, seqmax AS high INTO own FROM pg_sequence WHERE seqrelid = id;
    IF value BETWEEN own.low AND own.high THEN
        EXECUTE format('SELECT round($1) - last_value FROM %s', id::regclass) INTO distance USING value;
        IF distance * own.step >= 0 THEN
            value := round(value) + mod(own.step - mod(distance, own.step), own.step);
            PERFORM setval(id, greatest(own.low, least(own.high, value))::bigint);
        END IF;
    END IF;
END $$;

-- The arguments are a sequence and a column. A later change of the column must not stop the subscription, nor run a user's cast.
CREATE OR REPLACE FUNCTION meridian_migrate.pass_row() RETURNS trigger LANGUAGE plpgsql
    SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    value numeric;
BEGIN
    BEGIN
        EXECUTE format('SELECT nullif(concat(($1).%I), %L)::numeric', TG_ARGV[1], '') INTO value USING NEW;
    EXCEPTION WHEN undefined_column OR data_exception THEN
        RETURN NULL;
    END;
    PERFORM meridian_migrate.pass_value(TG_ARGV[0]::oid, value);
    RETURN NULL;
END $$
