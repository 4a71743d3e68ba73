CREATE EXTENSION fuzzystrmatch
SELECT name, daitch_mokotoff(name) FROM unnest('{Auerbach,Lipszyc,Moskowitz,Jackson,Rosochowaciec,Schwarzenegger,"van der Berg",Müller,Wałęsa,Ţiriac,Kleinmann,Bjorn,Hahn,Eugen}'::text[]) name
SELECT daitch_mokotoff(''), daitch_mokotoff('1 ÷ 2'), daitch_mokotoff(NULL), daitch_mokotoff(repeat('a', 1000) || 'b')
SELECT a, md5(string_agg(daitch_mokotoff(a || b || c || d)::text, '' ORDER BY (b || ' ' || c || ' ' || d) COLLATE "C")) FROM unnest('{j,c,ck,rs,ą,ţ,st}'::text[]) a, unnest('{j,c,ck,h,ą,x}'::text[]) b, unnest('{j,c,ck,rs,st}'::text[]) c, unnest('{j,ck,a}'::text[]) d GROUP BY a
CREATE TABLE coded (name text, codes text[] GENERATED ALWAYS AS (daitch_mokotoff(name)) STORED); INSERT INTO coded VALUES ('szjc'), ('ccjc'); SELECT * FROM coded
