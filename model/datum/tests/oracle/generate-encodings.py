#!/usr/bin/env python3
"""Writes encodings.txt: what PostgreSQL 15 makes of each byte from 0x80 on in the encodings of one byte, and of a sample in the others.

Usage: generate-encodings.py PSQL_ARGUMENT...
"""
import pathlib, subprocess, sys

SAMPLES = {"EUC_JP": "日本語ｶ表", "SJIS": "日本語ｶ表", "EUC_CN": "中文", "GBK": "中文丂", "GB18030": "中文ä😀", "BIG5": "中文功", "EUC_KR": "한글", "UHC": "한글똠"}
SQL = """
create function pg_temp.one(byte int, encoding name) returns text language plpgsql as $$
begin return to_hex(ascii(convert_from(set_byte('\\x00', 0, byte), encoding))); exception when others then return '-'; end $$;
select 'bytes ' || name || ' ' || (select string_agg(pg_temp.one(byte, name), ' ' order by byte) from generate_series(128, 255) byte)
from generate_series(8, 34) number, pg_encoding_to_char(number) name order by number;
"""
SQL += "".join(f"select 'text {name} {text} ' || encode(convert_to('{text}', '{name}'), 'hex');" for name, text in SAMPLES.items())
done = subprocess.run(["psql", *sys.argv[1:], "-XqAt", "-v", "ON_ERROR_STOP=1"], input=SQL, capture_output=True, text=True, check=True)
(pathlib.Path(__file__).parent / "encodings.txt").write_text(done.stdout)
