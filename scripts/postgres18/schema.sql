-- Objects of every kind, with the definitions that PostgreSQL 16 to 18 added. test-postgres18.sh loads them into both servers.
CREATE SCHEMA shop;
CREATE EXTENSION citext;
CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE TYPE pair AS (a integer, b text);
CREATE DOMAIN amount AS numeric NOT NULL CHECK (VALUE >= 0);
CREATE COLLATION german (provider = icu, locale = 'de');
CREATE SEQUENCE tickets START 5;

CREATE TABLE customers (
    id integer GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    name text COLLATE german CONSTRAINT has_name NOT NULL,
    mail citext UNIQUE,
    mood mood DEFAULT 'glad',
    old_name integer NOT NULL DEFAULT 0
);
ALTER TABLE customers RENAME old_name TO visits;
ALTER TABLE customers ALTER visits SET STATISTICS 50;
COMMENT ON CONSTRAINT has_name ON customers IS 'as on the invoice';
COMMENT ON TABLE customers IS 'people';

CREATE TABLE shop.orders (
    id serial PRIMARY KEY,
    customer integer REFERENCES customers ON DELETE CASCADE,
    referrer integer REFERENCES customers NOT ENFORCED,
    total amount,
    items integer CONSTRAINT few CHECK (items < 10) NOT ENFORCED,
    doubled integer GENERATED ALWAYS AS (items * 2) VIRTUAL,
    tripled integer GENERATED ALWAYS AS (items * 3) STORED,
    note text
);
CREATE INDEX ON shop.orders (customer) WHERE items > 0;
CREATE STATISTICS shop.related ON customer, items FROM shop.orders;
ALTER TABLE shop.orders ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON shop.orders USING (customer > 0);

CREATE TABLE events (day date NOT NULL, kind text CONSTRAINT has_kind NOT NULL) PARTITION BY RANGE (day);
CREATE TABLE events_2026 PARTITION OF events FOR VALUES FROM ('2026-01-01') TO ('2027-01-01');

CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NEW; END $$;
CREATE TRIGGER touched BEFORE UPDATE ON customers FOR EACH ROW EXECUTE FUNCTION touch();
CREATE FUNCTION twice(n integer) RETURNS integer IMMUTABLE RETURN n * 2;
CREATE VIEW names AS SELECT id, name FROM customers WHERE visits > 0;
CREATE MATERIALIZED VIEW totals AS SELECT count(*) AS orders FROM shop.orders;
CREATE PUBLICATION news FOR TABLE customers, shop.orders;
GRANT SELECT ON customers TO PUBLIC;
GRANT MAINTAIN ON totals TO pg_monitor;
GRANT ALL ON events TO pg_monitor;

INSERT INTO customers (name, mail) VALUES ('Ann', 'ann@example.com'), ('Bob', NULL);
INSERT INTO shop.orders (customer, referrer, total, items) VALUES (1, 99, 5, 20), (2, NULL, 0, 1);
INSERT INTO events VALUES ('2026-05-01', 'opened');
ALTER TABLE shop.orders ADD CONSTRAINT has_note NOT NULL note NOT VALID;
REFRESH MATERIALIZED VIEW totals;
SELECT nextval('tickets');
