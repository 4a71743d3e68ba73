-- The options that PostgreSQL 16 to 18 added to COPY. test-postgres18.sh compares the transcripts of both servers.
CREATE DOMAIN positive AS integer NOT NULL CHECK (VALUE > 0);
CREATE TABLE loaded (id serial PRIMARY KEY, n positive, note varchar(5) DEFAULT 'none', day date);
COPY loaded FROM STDIN (FORMAT csv, ON_ERROR ignore, LOG_VERBOSITY verbose);
1,1,a,2026-01-01
x,1,b,2026-01-01
3,0,c,2026-01-01
4,,d,2026-01-01
5,1,too long,2026-01-01
6,1,f,2026-02-30
7,1,g,
\.
COPY loaded (id, n) FROM STDIN (FORMAT csv, ON_ERROR 'IGNORE', LOG_VERBOSITY silent);
x,1
\.
COPY loaded (id, n) FROM STDIN (FORMAT csv, ON_ERROR ignore, REJECT_LIMIT 1);
8,1
x,1
\.
COPY loaded (id, n) FROM STDIN (FORMAT csv, ON_ERROR ignore, REJECT_LIMIT 1, LOG_VERBOSITY verbose);
9,1
x,1
y,1
\.
COPY loaded (id, n) FROM STDIN (FORMAT csv, ON_ERROR ignore);
10
\.
COPY loaded (id, n) FROM STDIN (FORMAT csv, ON_ERROR ignore);
10,1,1
\.
COPY loaded (id, n) FROM STDIN (FORMAT csv, ON_ERROR stop);
x,1
\.
ALTER SEQUENCE loaded_id_seq RESTART 20;
COPY loaded (id, n, note) FROM STDIN (DEFAULT '\D', DELIMITER ',');
\D,1,\D
30,1,\\D
\D,1,\N
\.
COPY loaded (id, n, note) FROM STDIN (FORMAT csv, DEFAULT '-', ON_ERROR ignore) WHERE id <> 23;
-,1,"-"
-,1,-
-,0,-
\.
COPY loaded (n, day) FROM STDIN (FORMAT csv, DEFAULT '-');
1,-
\.
COPY loaded (id, n, note) FROM STDIN (FORMAT csv, FORCE_NULL *);
40,1,""
\.
COPY loaded (id, n, note) FROM STDIN (FORMAT csv, FORCE_NOT_NULL *);
41,1,
\.
COPY (SELECT * FROM loaded ORDER BY id) TO STDOUT (LOG_VERBOSITY verbose);

CREATE TABLE parted (id integer GENERATED ALWAYS AS IDENTITY, n positive) PARTITION BY HASH (id);
CREATE TABLE part PARTITION OF parted FOR VALUES WITH (MODULUS 1, REMAINDER 0);
COPY parted FROM STDIN (FORMAT csv, DEFAULT '-', ON_ERROR ignore);
-,1
7,2
8,0
\.
SELECT * FROM parted ORDER BY id;

\set VERBOSITY terse
COPY loaded TO STDOUT (ON_ERROR stop);
COPY loaded TO STDOUT (DEFAULT '-');
COPY loaded TO STDOUT (LOG_VERBOSITY loud);
COPY loaded FROM STDIN (ON_ERROR skip);
\.
COPY loaded FROM STDIN (FORMAT binary, ON_ERROR ignore);
\.
COPY loaded FROM STDIN (REJECT_LIMIT 1);
\.
COPY loaded FROM STDIN (ON_ERROR ignore, REJECT_LIMIT -1);
\.
COPY loaded FROM STDIN (FORMAT binary, DEFAULT '-');
\.
COPY loaded FROM STDIN (FORMAT csv, DEFAULT ',');
\.
COPY loaded FROM STDIN (FORMAT csv, DEFAULT '"');
\.
COPY loaded FROM STDIN (DEFAULT '\N');
\.
