SELECT citext_cmp('a', 'b')
CREATE EXTENSION citext
SELECT citext_eq('Ab', 'aB'), citext_ne('Ab', 'aB'), citext_lt('a', 'B'), citext_le('B', 'a'), citext_gt('B', 'a'), citext_ge('a', 'A')
SELECT citext_cmp('Ab', 'aB'), citext_cmp('a', 'B') < 0, citext_pattern_cmp('Z', 'y') > 0, citext_cmp(NULL, 'a')
SELECT citext_pattern_lt('a', 'B'), citext_pattern_le('A', 'a'), citext_pattern_gt('a', 'B'), citext_pattern_ge('a', 'B')
SELECT citext_smaller('One', 'ONE'), citext_larger('One', 'ONE'), citext_smaller('b', 'C'), pg_typeof(citext_larger('b', 'C'))::text
SELECT citext_lt('ä'::citext COLLATE "de-x-icu", 'B'), citext_pattern_lt('ä'::citext COLLATE "de-x-icu", 'B')
SELECT citext_hash('A Longer Text Than Twelve'), citext_hash_extended('Short', 0), citext_hash_extended('Short', -7)
SELECT citext_eq('a'::text, 'A'::text)
SELECT pg_get_function_arguments('citext_larger'::regproc), pg_get_function_result('citext_larger'::regproc)
SELECT textlen('Größe'::citext)
DROP EXTENSION citext
