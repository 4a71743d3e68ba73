-- The longest match wins, unless the first quantifier is not greedy.
\set VERBOSITY sqlstate
\pset null NULL
set client_min_messages = error;
create schema patterns;
set search_path = patterns;

select substring('category' from 'cat|category') as a, regexp_replace('Mrs Gray', 'Mr|Mrs', 'Dr') as b, regexp_split_to_array('a, b;c', ',|, |;') as c;
select regexp_match('abcd', '(a|ab)(c|bcd)(d*)') as a, regexp_matches('a1b22', '[a-z]|[a-z][0-9]+', 'g') as b;
select regexp_match('one.two.three', '(.*?)\.(.*)') as a, substring('XY1234Z', 'Y*?([0-9]{1,3})') as b;
select regexp_count('ababab', 'ab|abab') as a, regexp_substr('abcabc', 'b|bca') as b;
select regexp_instr('abcabc', 'b|bca', 1, 1, 1), substring('foobar' similar '%#"o+_#"%' escape '#');
select regexp_replace('1234567', '(?<=\d)(?=(\d{3})+$)', ',', 'g'), regexp_match('Ab aB', '(\w+) \1', 'i'), 'a' ~ '()*\1';
select regexp_replace(E'ab\ncd', '^(.)(.*)$', '\2\1', 'gn'), regexp_match('a.c', 'A.', 'qi'), regexp_match('A', '\101');

-- Long texts
select regexp_match(repeat('ab', 50000), '^(a|b)*$'), regexp_match(repeat('x,', 20000), '^(.*?,)*$');
select regexp_count(repeat('x,', 20000), '(.*?),(.*)'), regexp_count(repeat('ab ', 20000), '\w+(?= )');
select regexp_count(repeat('"a" ', 5000), '(["!]).*?\1'), repeat('ab', 5000) ~ '^(.+)\1$', repeat('a', 99) ~ '^(a*)*\1b$';

drop schema patterns cascade;
