//! What `collations.slt` and `citext.slt` cannot show: plans, databases with a locale, cells, and clients with other encodings.

use crate::backends::session;
use crate::demo::Demo;
use crate::drivers::Raw;
use crate::sql::{refused, rows, run};
use futures::{SinkExt, TryStreamExt};
use tokio_postgres::Client;

#[tokio::test(flavor = "multi_thread")]
async fn text_follows_its_collation_and_its_client() {
    let demo = Demo::start();
    let (client, _) = session(&demo, 0, "app").await;
    indexes_serve_their_own_collation_only(&client).await;
    revoke_finds_citext_in_the_schema_of_its_extension(&client).await;
    a_prepared_statement_follows_the_name_of_its_collation(&client).await;
    values_arrive_in_the_clients_encoding(&client).await;
    copy_converts_before_it_splits(&client).await;

    run(&client, "create table searches (q text unique, a timestamp, b timestamp)").await;
    run(&client, "create unique index on searches (age(a, b))").await;
    refused(&client, "alter table searches alter q type tsquery using q::tsquery", "0A000", "tsquery").await;
    refused(
        &client,
        "alter table searches alter a type timestamptz, alter b type timestamptz",
        "0A000",
        "age of",
    )
    .await;

    refused(&client, "create database d locale 'xx_YY'", "42809", "invalid locale name").await;
    refused(&client, "create database d locale_provider icu", "22023", "ICU locale must be specified").await;
    refused(&client, "create database d encoding 'LATIN1'", "0A000", "only UTF8").await;
    refused(&client, "create database d lc_collate 'English_United States.1252'", "42809", "invalid locale")
        .await;
    run(&client, "create database dumped lc_collate 'C' lc_ctype 'UTF-8'").await;
    assert_eq!(rows(&client, "select datctype from pg_database where datname = 'dumped'").await, "C.UTF-8");
    run(&client, "create database plain locale 'C' template template0").await;
    let plain = session(&demo, 0, "plain").await.0;
    run(&plain, "create table words (word text); create unique index on words (lower(word))").await;
    run(&plain, "insert into words values ('É'), ('é')").await;
    let mapped = "select upper(word) from words where word ilike 'é' and word !~ '[[:alpha:]]'";
    assert_eq!(rows(&plain, mapped).await, "é");
    run(&plain, "create extension citext; create table names (name citext primary key)").await;
    run(&plain, "insert into names values ('Éa'), ('éa')").await;
    let folded = "select replace(name, 'É', 'x') from names where name = 'éA' and strpos(name, 'É') = 0
        and citext_ne(name, 'Éa') and citext_hash(name) <> citext_hash('Éa')";
    assert_eq!(rows(&plain, folded).await, "éa");
    let indexed = "create table notes (body text, words tsvector);
        create index on notes using gin (to_tsvector('simple', body));
        create trigger split before insert on notes for each row
            execute function tsvector_update_trigger(words, 'pg_catalog.simple', body);
        insert into notes values ('ÉCOLE a—b'), ('école')";
    run(&plain, indexed).await;
    let searched =
        "select words from notes where to_tsvector('simple', body) @@ to_tsquery('simple', 'École')
        and not body @@ 'école'::text";
    assert_eq!(rows(&plain, searched).await, "'a—b':2 'École':1");
    run(&plain, "create extension pg_trgm; create index on notes using gin (body gin_trgm_ops)").await;
    run(&plain, "set enable_seqscan = off; set pg_trgm.similarity_threshold = 0.9").await;
    let similar = "select body from notes where body % 'àcole' and body % any (array['cole'])
        and similarity(body, 'cole') = 1 and show_trgm('é') = '{}'";
    assert_eq!(rows(&plain, similar).await, "école");
    assert_eq!(rows(&plain, "select body from notes where body like '%éco%'").await, "école");
    run(&client, "create database swedish encoding 'UTF8' locale 'sv_SE.UTF-8' template template0").await;
    run(&client, "create database turkish locale_provider icu icu_locale 'tr' template template0").await;
    let listed = "select datlocprovider, datcollate, daticulocale is null from pg_database where datname like '%ish' order by datname";
    assert_eq!(rows(&client, listed).await, "c|sv_SE.UTF-8|t\ni|C|f");
    assert_eq!(rows(&client, "select 'a' < 'B'").await, "f");

    a_database_sorts_by_its_locale(&session(&demo, 0, "swedish").await.0).await;
    assert_eq!(rows(&session(&demo, 0, "turkish").await.0, "select upper('i'), 'a' < 'B'").await, "İ|t");
}

async fn indexes_serve_their_own_collation_only(client: &Client) {
    let tables = r#"create extension citext;
        create table names (id int primary key, name varchar(20) collate "de-x-icu", plain text unique, mail citext unique);
        create index by_name on names (name)"#;
    run(client, tables).await;

    for (query, has, lacks) in [
        ("order by name limit 5", "by_name", "Sort"),
        ("where name > 'b'", "Index Cond", "Filter"),
        ("where name = 'b'", "Index Cond", "Filter"),
        ("where name in ('a', 'b')", "Index Cond", "Filter"),
        ("where mail = 'b'", "Index Cond", "Filter"),
        ("order by mail limit 5", "names_mail_key", "Sort"),
        (r#"where plain collate "C" > 'b'"#, "Index Cond", "sort_key"),
        (r#"where name collate "C" > 'b'"#, "Filter", "Index Cond"),
        (r#"where name collate "sv-x-icu" > 'b'"#, "Filter", "Index Cond"),
        (r#"order by plain collate "de-x-icu" limit 5"#, "Sort", "names_plain_key"),
    ] {
        let plan = rows(client, &format!("explain select id from names {query}")).await;
        assert!(plan.contains(has) && !plan.contains(lacks), "{query}:\n{plan}");
    }

    run(client, "insert into names values (1, 'a', 'a', 'Ann@x')").await;
    assert_eq!(client.query("select id from names where mail = $1", &[&"ANN@X"]).await.unwrap().len(), 1);
    let error = client.batch_execute("insert into names values (2, 'b', 'b', 'ann@x')").await.unwrap_err();
    assert_eq!(
        error.as_db_error().and_then(|said| said.detail()),
        Some("Key (mail)=(ann@x) already exists.")
    );
    assert!(
        rows(client, "show create table names")
            .await
            .contains(r#"name character varying(20) COLLATE "de-x-icu""#)
    );
}

async fn revoke_finds_citext_in_the_schema_of_its_extension(client: &Client) {
    run(client, "create schema extras; alter extension citext set schema extras").await;
    refused(client, "revoke usage on type extras.citext from public", "0A000", "extensions").await;
    refused(client, "revoke usage on type extras._citext from public", "0LP01", "array types").await;
    refused(client, "revoke usage on type public.citext from public", "42704", "does not exist").await;
    refused(client, "revoke usage on type citext from public", "42704", "does not exist").await;

    run(client, "alter extension citext set schema public; drop schema extras").await;
    refused(client, "revoke usage on type citext from public", "0A000", "extensions").await;
}

async fn a_prepared_statement_follows_the_name_of_its_collation(client: &Client) {
    run(client, r#"create collation own from "C"; prepare p as select 'a' < 'B' collate own"#).await;
    assert_eq!(rows(client, "execute p").await, "f");
    run(client, r#"drop collation own; create collation own from "en_US.utf8""#).await;
    assert_eq!(rows(client, "execute p").await, "t");
}

async fn a_database_sorts_by_its_locale(client: &Client) {
    assert_eq!(rows(client, "show lc_collate").await, "sv_SE.UTF-8");
    let table = "create table words (word text primary key check (word < 'ö'), n int, early bool generated always as (word < 'B') stored);
        insert into words select letter || n, n from unnest('{ä,Z,a,å}'::text[]) letter, generate_series(1, 1500) n;
        analyze words";
    run(client, table).await;

    let mixed = "with recursive r(name) as (select 'a'::text union all
        select relname::text from r, pg_class where name = 'a' and relname = 'words') select count(*) from r";
    assert_eq!(rows(client, mixed).await, "2");

    let answers = async || {
        assert_eq!(
            rows(client, "select min(word), max(word), count(*) filter (where early) from words").await,
            "a1|ä999|1500"
        );
        assert_eq!(rows(client, "select word from words order by word desc limit 2").await, "ä999\nä998");
        assert_eq!(rows(client, "select count(*) from words where word between 'b' and 'ä'").await, "3000");
        assert_eq!(rows(client, r#"select min(word collate "C") from words"#).await, "Z1");
    };
    answers().await;
    run(client, "create index on words (word)").await;
    answers().await;
    assert!(rows(client, "check table words").await.contains("words|words_word_idx|index|6000|0|"));
}

async fn values_arrive_in_the_clients_encoding(client: &Client) {
    run(client, "create table texts (t text)").await;
    run(client, "set client_encoding = 'latin1'").await;

    // The driver still writes and reads UTF-8, of which each byte is a character here.
    assert_eq!(rows(client, "select length('ä'), 'ä', pg_client_encoding()").await, "2|ä|LATIN1");
    assert_eq!(client.prepare("select 1 as ä").await.unwrap().columns()[0].name(), "ä");
    refused(client, "select 'ä'::int", "22P02", "\"ä\"").await;
    refused(client, "select chr(8364)", "22P05", "0xe2 0x82 0xac").await;
    refused(client, "insert into texts values (chr(8364)) returning t", "22P05", "LATIN1").await;
    refused(
        client,
        "with w as (insert into texts values (chr(8364)) returning t) table w",
        "22P05",
        "LATIN1",
    )
    .await;
    assert_eq!(rows(client, "select count(*) from texts").await, "0");

    let query = "select ascii($1), $1, array[$1, null], to_jsonb($1), row(1, $1), convert_to($1, 'UTF8')";
    let row = client.query_one(query, &[&Raw(vec![0xE4])]).await.unwrap();
    assert_eq!(row.get::<_, i32>(0), 0xE4);
    let ends: [&[u8]; 5] =
        [b"\xE4", b"\0\0\0\x01\xE4\xFF\xFF\xFF\xFF", b"\x01\"\xE4\"", b"\0\0\0\x01\xE4", b"\xC3\xA4"];
    (1..)
        .zip(ends)
        .for_each(|(at, end): (usize, _)| assert!(row.get::<_, Raw>(at).0.ends_with(end), "column {at}"));
    let back = client.query_one("select ascii(($1::text[])[1])", &[&row.get::<_, Raw>(2)]).await.unwrap();
    assert_eq!(back.get::<_, i32>(0), 0xE4);

    run(client, "set client_encoding = 'EUC_JP'").await;
    let error = client.query("select $1::text", &[&Raw(vec![0xE4])]).await.unwrap_err();
    assert_eq!(error.code().map(|state| state.code()), Some("22021"));
    run(client, "reset client_encoding").await;
    assert_eq!(rows(client, "select length('ä')").await, "1");
}

async fn copy_converts_before_it_splits(client: &Client) {
    let copy_in = async |pieces: &[&'static [u8]]| {
        let mut sink = Box::pin(client.copy_in("copy texts from stdin (encoding 'SJIS')").await?);
        for piece in pieces {
            sink.send(*piece).await?;
        }
        sink.as_mut().finish().await
    };
    let copy_out = async |options: &str| {
        let pieces: Vec<_> =
            client.copy_out(&format!("copy texts to stdout ({options})")).await?.try_collect().await?;
        Ok::<_, tokio_postgres::Error>(pieces.concat())
    };
    let code = |error: tokio_postgres::Error| error.code().map(|state| state.code().to_owned());

    // The second byte of this character is a backslash.
    assert_eq!(copy_in(&[b"\x95", b"\x5Cn\n"]).await.unwrap(), 1);
    assert_eq!(rows(client, "select t from texts").await, "表n");
    assert_eq!(copy_in(&[b"a\n\x95"]).await.err().and_then(code).as_deref(), Some("22021"));
    assert_eq!(copy_out("encoding 'SJIS'").await.unwrap(), b"\x95\x5Cn\n");
    assert_eq!(copy_out("encoding 'LATIN1'").await.err().and_then(code).as_deref(), Some("22P05"));

    run(client, "set client_encoding = 'EUC_JP'").await;
    assert_eq!(copy_out("format csv, header").await.unwrap(), b"t\n\xC9\xBDn\n");
    assert_eq!(copy_out("encoding 'UTF8'").await.unwrap(), "表n\n".as_bytes());
    assert!(copy_out("format binary").await.unwrap().ends_with(b"\0\0\0\x03\xC9\xBDn\xFF\xFF"));
    run(client, "reset client_encoding").await;
}
