-- Types and primary keys change together with the rest of their transaction.
\set VERBOSITY sqlstate
SET client_min_messages = warning;
-- The transaction converts a small table itself, and leaves a large one to jobs.
\set rows 5
\i rewrites.psql
\set ECHO none
\set rows 1100
\i rewrites.psql
