SELECT '<a b="1">x&amp;&#65;<c/><![CDATA[<&]]><!-- c --><?p i?></a>'::xml, xml 'text <b/> <b></b >', ''::xml, xml('<p:a/>')
SELECT '<?xml version="1.0" encoding="LATIN1"?><a/>'::xml, '<?xml version="1.0" standalone="yes"?><a/>'::xml, '<?xml version="1.1"?>b'::xml
SELECT E'<?xml\tversion=''1.0''?>\n<a/>'::xml, '<?xml version="1.0"?><a/>'::xml::text, '<?xml-stylesheet href="a"?><a/>'::xml
SELECT '<!-- c --><!DOCTYPE a [<!ENTITY e "x">]><a>&e;</a>'::xml, '<!DOCTYPE a SYSTEM "a.dtd"><a>&other;</a>'::xml
SELECT '<a>'::xml
SELECT '<a'::xml
SELECT '<a b="1"'::xml
SELECT '</a>'::xml
SELECT '<a><b></a></b>'::xml
SELECT '<a b="1" b="2"/>'::xml
SELECT '<a b=1/>'::xml
SELECT '<a b="&"/>'::xml
SELECT 'a & b'::xml
SELECT '&nbsp;'::xml
SELECT '&#0;'::xml
SELECT E'\x01'::xml
SELECT 'a ]]> b'::xml
SELECT '<!-- a -- b -->'::xml
SELECT '<a/><?xml version="1.0"?>'::xml
SELECT '<?xml encoding="UTF-8"?><a/>'::xml
SELECT '<!DOCTYPE a><a/><b/>'::xml
SELECT 'text<!DOCTYPE a><a/>'::xml
CREATE TABLE letters (id int PRIMARY KEY, body xml DEFAULT '<empty/>', parts xml[], raw text)
INSERT INTO letters VALUES (1, '<a>é</a>', '{<b/>,"c d",NULL}', '<r/>'), (2, DEFAULT, ARRAY['<x y="1"/>'::xml], 'plain'), (3, NULL, NULL, NULL)
INSERT INTO letters (id, body) VALUES (4, '<open>')
INSERT INTO letters (id, parts) VALUES (4, '{<open>}')
UPDATE letters SET body = raw
SELECT id, body, parts, parts[1], raw::xml, body::varchar(4), length(body::text), to_jsonb(body) FROM letters ORDER BY id
SELECT id, xml_send(body), pg_typeof(body), pg_typeof(parts), row(body) FROM letters WHERE body IS NOT NULL ORDER BY id
SELECT array_agg(body ORDER BY id), count(body) FROM letters
SELECT body FROM letters UNION ALL SELECT parts[1] FROM letters
SELECT id FROM letters WHERE body = '<a/>'
SELECT body FROM letters ORDER BY body
SELECT DISTINCT body FROM letters
SELECT count(*) FROM letters GROUP BY parts
SELECT 1::xml
CREATE INDEX ON letters (body)
CREATE TABLE keyed (body xml PRIMARY KEY)
CREATE INDEX ON letters ((body::text))
ALTER TABLE letters ALTER raw TYPE xml USING raw::xml
CREATE VIEW bodies AS SELECT id, raw, '<v/>'::xml AS fixed FROM letters
SELECT * FROM bodies ORDER BY id
ANALYZE letters
SELECT column_name, data_type, udt_name FROM information_schema.columns WHERE table_name = 'letters' ORDER BY ordinal_position
SELECT oid, typname, typlen, typcategory, typarray, typinput, typreceive FROM pg_type WHERE typname IN ('xml', '_xml') ORDER BY oid
SELECT castsource::regtype, casttarget::regtype, castcontext FROM pg_cast WHERE 'xml'::regtype IN (castsource, casttarget)
BEGIN; SET LOCAL xmloption = document; INSERT INTO letters (id, body) VALUES (5, ' <a/> <!-- c -->'); COMMIT
SET xmloption = other
