//! Connection strings and password files.

use crate::{Config, passfile};
use std::os::unix::fs::PermissionsExt;

#[test]
fn both_syntaxes_give_libpqs_options() {
    for (text, expected) in [
        ("", ""),
        ("postgresql://", ""),
        (" host = a\tport=1 host=b ", "host=b port=1"),
        (r"password='a \'b\\' dbname=c\ d user=''", r"password='a \'b\\' dbname='c d' user=''"),
        (
            "postgres://u:p%2F%C3%A9@h:1/d?ssl=true",
            "user=u password=p/é host=h port=1 dbname=d sslmode=require",
        ),
        ("postgres://u@server:a?b:c@h", "user=u@server password=a?b:c host=h"),
        ("postgresql://[::1]:1,b,[::2]/d", "host=::1,b,::2 port=1,, dbname=d"),
        ("postgresql:///d?host=%2Frun&options=-c%20a%3Db", "dbname=d host=/run options='-c a=b'"),
    ] {
        assert_eq!(Config::parse(text).unwrap().to_string_with_password(), expected);
    }
    let config = Config::parse("host=::1,b port=1,").unwrap();
    let hosts: Vec<String> = config.hosts().unwrap().iter().map(ToString::to_string).collect();
    assert_eq!(hosts, ["[::1]:1", "b:5432"]);
}

#[test]
fn a_refusal_names_the_problem_and_no_part_of_the_password() {
    for (text, problem) in [
        ("password=a secret", "missing \"=\""),
        ("password=a secret=b", "lacks quotes"),
        ("password='secret", "unterminated"),
        ("mysql://u:secret@h", "missing \"=\""),
        ("postgres://u:1/secret@h/d", "ambiguous"),
        ("postgres://h?password=secret@a", "ambiguous"),
        ("postgres://u:1/a?secret=b@h", "lacks quotes"),
        ("postgres://u:secret", "port must be"),
        ("postgres://u:%secret@h", "percent-encoding"),
        ("postgres://u:secret%00@h", "zero byte"),
        ("dbname= password=secret", "contains a password"),
        ("host=h;password=secret", "contains a password"),
        ("host=postgres://u:secret@h", "contains a password"),
        ("sslkey='-----BEGIN PRIVATE KEY-----secret'", "private key"),
        ("sslcrl=secret", "\"sslcrl\" is not supported"),
        ("sslmode=secret", "must be one of"),
        ("connect_timeout=secret", "whole number"),
        ("host=a,b port=1,2,3", "different numbers"),
        ("sslrootcert=system sslmode=require", "needs sslmode=verify-full"),
        ("sslnegotiation=direct", "needs sslmode=require"),
    ] {
        let message = Config::parse(text).unwrap_err().to_string();
        assert!(message.contains(problem) && !message.contains("secret"), "{text}: {message}");
    }
}

#[test]
fn a_printed_config_has_no_password() {
    let config = Config::parse("postgres://u:one@h?password=two").unwrap().for_replication();
    assert_eq!(format!("{config}, {config:?}"), "user=u host=h, Config(user=u host=h)");
}

#[test]
fn random_strings_are_refused_or_survive_printing() {
    let pieces: Vec<&str> =
        "user=|password=|host=|port=|'|\\| |\n|=|@|:|/|?|&|%|%27|[|]|,|é|\u{a0}|a|1".split('|').collect();
    let (mut state, mut accepted) = (1_u64, 0);
    let mut below = |limit: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (state >> 33) as usize % limit
    };
    for _ in 0..10_000 {
        let tail: String = (0..below(9)).map(|_| pieces[below(pieces.len())]).collect();
        let text = format!("{}{tail}", ["", "user=", "postgres://"][below(3)]);
        if let Ok(config) = Config::parse(&text) {
            assert_eq!(Config::parse(&config.to_string_with_password()).unwrap(), config, "{text}");
            accepted += 1;
        }
        passfile::find(&tail, ["", "a", "1", "é"]);
    }
    assert!(accepted > 1_000, "{accepted}");
}

#[tokio::test]
async fn a_private_password_file_gives_its_first_matching_line() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(
        &file,
        "#*:*:*:*:no\n\\*:*:*:*:no\n*:1:*:*:no\n*:*:*:u\n\\:\\:1:5432:*:u:a\\:b\\\\\n*:*:*:u:no\n",
    )
    .unwrap();
    let config = Config::parse("host=::1 user=u").unwrap().with("passfile", file.path().to_str().unwrap());
    assert_eq!(config.find_password().await.unwrap().as_deref(), Some("a:b\\"));
    assert_eq!(config.clone().with("user", "v").find_password().await.unwrap(), None);

    std::fs::set_permissions(&file, PermissionsExt::from_mode(0o644)).unwrap();
    assert!(config.find_password().await.unwrap_err().to_string().contains("chmod 600"));
}
