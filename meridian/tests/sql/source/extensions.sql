SELECT uuid_generate_v4()
CREATE EXTENSION no_such_extension
CREATE EXTENSION "uuid-ossp" VERSION '9.9'
CREATE EXTENSION "uuid-ossp" SCHEMA nowhere
CREATE EXTENSION "uuid-ossp" CASCADE CASCADE
CREATE EXTENSION "uuid-ossp"
CREATE EXTENSION "uuid-ossp"
CREATE EXTENSION IF NOT EXISTS "uuid-ossp" WITH SCHEMA public
CREATE SCHEMA "Vault"
CREATE EXTENSION pgcrypto WITH SCHEMA "Vault" VERSION '1.3' CASCADE
SELECT extname, extnamespace::regnamespace, extrelocatable, extversion FROM pg_extension WHERE oid >= 16384
SELECT name, default_version, installed_version FROM pg_available_extensions WHERE name IN ('pgcrypto', 'uuid-ossp')
SELECT p.proname, p.pronamespace::regnamespace, p.provolatile FROM pg_proc p JOIN pg_depend d ON d.objid = p.oid AND d.deptype = 'e' JOIN pg_extension e ON e.oid = d.refobjid WHERE e.extname = 'uuid-ossp'
COMMENT ON EXTENSION pgcrypto IS 'mine'
SELECT obj_description(oid, 'pg_extension') FROM pg_extension WHERE extname = 'pgcrypto'
COMMENT ON EXTENSION no_such_extension IS 'mine'
SELECT uuid_nil(), uuid_ns_dns(), uuid_ns_url(), uuid_ns_oid(), uuid_ns_x500()
SELECT uuid_generate_v3(uuid_ns_dns(), 'example.org'), public.uuid_generate_v5(uuid_ns_url(), 'straße')
SELECT substr(uuid_generate_v1()::text, 15, 1), substr(uuid_generate_v1mc()::text, 15, 1), substr(uuid_generate_v4()::text, 15, 1)
SELECT count(DISTINCT uuid_generate_v1()), count(DISTINCT uuid_generate_v4()) FROM generate_series(1, 500)
SELECT pg_catalog.uuid_generate_v4()
SELECT digest('a', 'md5')
SELECT public.digest('a', 'md5')
SELECT "Vault".digest('a', 'md5'), "Vault".gen_random_uuid() IS NULL
CREATE TABLE keyed (id uuid PRIMARY KEY DEFAULT public.uuid_generate_v4(), secret text, sum bytea GENERATED ALWAYS AS ("Vault".digest(secret, 'sha1')) STORED, CONSTRAINT other CHECK (id <> uuid_nil()))
CREATE TABLE unkeyed (sum bytea DEFAULT digest('a', 'md5'))
SET LOCAL search_path = ''; INSERT INTO public.keyed (secret) VALUES ('one'), ('two')
SELECT secret, sum FROM keyed
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'keyed'::regclass AND adnum = 1
SET LOCAL search_path = ''; SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 'public.keyed'::regclass AND adnum = 1
ALTER SCHEMA "Vault" RENAME TO vault
INSERT INTO keyed (secret) VALUES ('three') RETURNING sum
DROP SCHEMA vault
ALTER EXTENSION pgcrypto SET SCHEMA public
ALTER EXTENSION pgcrypto UPDATE
DROP SCHEMA vault
SELECT a, digest('abc', a), hmac('data', 'key', a), hmac('\x00ff'::bytea, repeat('k', 200)::bytea, a) FROM unnest(ARRAY['md5', 'sha1', 'sha224', 'SHA256', 'sha384', 'sha512']) a
SELECT digest('abc', 'rot13')
SELECT length(gen_random_bytes(1)), length(gen_random_bytes(1024))
SELECT gen_random_bytes(0)
SELECT gen_random_bytes(1025)
SELECT p, crypt(p, '$2a$04$abcdefghijklmnopqrstuv'), crypt(p, '$1$saltsaltsalt'), crypt(p, '$1$s$') FROM unnest(ARRAY['', 'x', 'größer als sechzehn Bytes', repeat('long', 20)]) p
WITH h AS MATERIALIZED (SELECT crypt('right', gen_salt(kind)) AS hash FROM unnest(ARRAY['bf', 'md5']) kind) SELECT length(hash), crypt('right', hash) = hash, crypt('wrong', hash) = hash FROM h
SELECT left(gen_salt('bf'), 7), left(gen_salt('bf', 10), 7), length(gen_salt('bf')), length(gen_salt('md5'))
SELECT gen_salt('bf', 3)
SELECT gen_salt('rot13')
SELECT crypt('x', '$2a$04$short')
SELECT crypt('x', '$2a$99$abcdefghijklmnopqrstuv')
SELECT crypt('x', '')
SELECT n, encrypt('more than one block of it', repeat('k', n)::bytea, 'aes'), encrypt('sixteen bytes ok', repeat('k', n)::bytea, 'aes-ecb/pad:none') FROM unnest(ARRAY[1, 16, 17, 24, 32, 40]) n
SELECT encrypt('', 'key', 'aes'), encrypt_iv('more than one block of it', 'key', 'short', 'aes-cbc/pad:pkcs')
SELECT convert_from(decrypt_iv(encrypt_iv('more than one block of it', 'key', 'iv', 'aes'), 'key', 'iv', 'aes'), 'UTF8')
SELECT decrypt(encrypt('text', 'key', 'aes'), 'other key', 'aes')
SELECT decrypt('odd', 'key', 'aes')
SELECT encrypt('odd', 'key', 'aes/pad:none')
SELECT encrypt('text', 'key', 'rot13')
DROP EXTENSION "uuid-ossp"
DROP EXTENSION pgcrypto
BEGIN; DROP EXTENSION "uuid-ossp" CASCADE; ROLLBACK
INSERT INTO keyed (secret) VALUES ('four')
DROP EXTENSION "uuid-ossp" CASCADE
INSERT INTO keyed (secret) VALUES ('five')
SELECT conname FROM pg_constraint WHERE conrelid = 'keyed'::regclass
DROP TABLE keyed
DROP EXTENSION IF EXISTS "uuid-ossp", pgcrypto
DROP EXTENSION pgcrypto
SELECT count(*) FROM pg_proc WHERE proname IN ('digest', 'uuid_nil')
CREATE SCHEMA holder; CREATE EXTENSION pgcrypto SCHEMA holder
DROP SCHEMA holder CASCADE
SELECT count(*) FROM pg_extension WHERE oid >= 16384
