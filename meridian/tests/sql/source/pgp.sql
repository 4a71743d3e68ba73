CREATE EXTENSION pgcrypto
SELECT pgp_sym_decrypt('\xc30d040703026d3fbe1f7b0dd40010d2380181fefb696a66c933e2aeebec8f6b508e78f9938ab0295192eb62a931bbe4a4b9f6a7280f04470f19162f51faecf7662b04ba1bc53fb7fb', 'open sesame')
SELECT pgp_sym_decrypt('\xc32d04090101c5cb3168850add17aa88a729641969e39a44b60addc5be20b5a6d4a199b2651a04ff3f53ba727fb8fbd2380128c98493b2d860a7a15583a5fca127ffc2251be4ca9c72386d6c673b1a5b29fd706dc8afbf228159053e4f291d26d05059d2c5482766d8', 'open sesame')
SELECT pgp_sym_decrypt('\xc30404080002c921939f427df28f1d1e5eb64f1232c7dfb523715627d825a8f42e8edb46a7a8e22d40', 'open sesame')
SELECT o, pgp_sym_decrypt(pgp_sym_encrypt(repeat('secret ', 90), 'pw', 's2k-count=1024, ' || o), 'pw') = repeat('secret ', 90) FROM unnest(ARRAY['cipher-algo=aes192', 'cipher-algo=bf', 'disable-mdc=1', 'sess-key=1, s2k-cipher-algo=aes256', 's2k-mode=0', 'unicode-mode=1']) o ORDER BY o
SELECT pgp_sym_encrypt('a', 'pw') = pgp_sym_encrypt('a', 'pw'), pgp_sym_encrypt(NULL, 'pw')
SELECT pgp_sym_decrypt_bytea(pgp_sym_encrypt_bytea('\x00ff', 'pw'), 'pw')
SELECT pgp_sym_decrypt_bytea(m, 'pw'), length(pgp_sym_decrypt(m, 'pw', 'convert-crlf=1')) FROM pgp_sym_encrypt(E'a\nb', 'pw', 'convert-crlf=1') m
SELECT pgp_sym_decrypt(pgp_sym_encrypt_bytea('abc', 'pw'), 'pw')
SELECT pgp_sym_decrypt(pgp_sym_encrypt('abc', 'pw'), 'other')
SELECT pgp_sym_decrypt(set_byte(m, length(m) - 24, get_byte(m, length(m) - 24) # 1), 'pw') FROM pgp_sym_encrypt('abcdef', 'pw') m
SELECT pgp_sym_decrypt(substr(pgp_sym_encrypt('abc', 'pw'), 1, 30), 'pw')
SELECT pgp_sym_decrypt('', 'pw')
SELECT pgp_sym_encrypt('a', 'pw', 'cipher-algo=rot13')
SELECT pgp_sym_encrypt('a', 'pw', 's2k-count=5')
SELECT pgp_sym_encrypt('a', 'pw', 'colour=red')
SELECT replace(armor(''), E'\n', '|'), replace(armor('abc', '{Version,Comment}', '{1,none}'), E'\n', '|')
SELECT n, md5(armor(b)), dearmor('before' || E'\n' || armor(b) || 'after') = b FROM generate_series(55, 59) n, convert_to(repeat('x', n), 'UTF8') b ORDER BY n
SELECT armor('abc', '{a,b}', '{1}')
SELECT armor('abc', '{"a: b"}', '{1}')
SELECT armor('abc', '{a}', '{NULL}')
SELECT dearmor(replace(armor('abc'), 'YWJj', 'YWJk'))
SELECT dearmor('no armor')
DROP EXTENSION pgcrypto
