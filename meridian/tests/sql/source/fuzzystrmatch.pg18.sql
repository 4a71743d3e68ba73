CREATE EXTENSION fuzzystrmatch
SELECT name, daitch_mokotoff(name) FROM unnest('{Auerbach,Lipszyc,Moskowitz,Jackson,Rosochowaciec,Schwarzenegger,"van der Berg",Müller,Wałęsa,Ţiriac,Kleinmann,Bjorn,Hahn,Eugen}'::text[]) name
SELECT daitch_mokotoff(''), daitch_mokotoff('1 ÷ 2'), daitch_mokotoff(NULL), daitch_mokotoff(repeat('a', 1000) || 'b')
