//! A location is checked by its form, and has no place for a secret.

use layers::{Credentials, Keys, Location, Result, Service};
use runtime::{Entropy, SeededEntropy};

const FILE: (&str, &str) = ("credentials_file", "/secrets/s3");

fn parse(url: &str, options: &[(&str, &str)]) -> Result<Location> {
    let options: Vec<_> = options.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
    Location::parse(url, &options)
}

#[test]
fn a_url_is_cut_into_bucket_and_prefix() {
    let s3 = parse("s3://shop-eu/a/b/", &[FILE, ("ambient_identity", "false")]).unwrap();
    assert_eq!((&s3.url[..], &s3.bucket[..], &s3.prefix[..]), ("s3://shop-eu/a/b", "shop-eu", "a/b"));
    assert_eq!(s3.credentials, Credentials::File(FILE.1.to_string()));

    let folder = parse("file:///var/my backups", &[("key_file", "/keys")]).unwrap();
    assert_eq!((folder.service, &folder.prefix[..]), (Service::Folder, "var/my backups"));
    assert_eq!(
        parse("gs://shop", &[("ambient_identity", "true")]).unwrap().credentials,
        Credentials::Ambient
    );
}

#[test]
fn a_mistake_is_refused_without_repeating_it() {
    let cases: &[(&str, &[(&str, &str)], &str)] = &[
        ("s3://shop", &[], "either credentials_file or ambient_identity"),
        ("s3://shop", &[("ambient_identity", "false")], "either credentials_file or ambient_identity"),
        ("s3://shop", &[FILE, ("ambient_identity", "true")], "either credentials_file or ambient_identity"),
        ("s3://id:SECRET@shop", &[FILE], "takes no user"),
        ("s3://shop?key=SECRET", &[FILE], "takes no user"),
        ("s3:///backups", &[FILE], "name of a bucket"),
        ("s3://shop", &[("credentials_file", "SECRET")], "absolute path"),
        ("s3://shop", &[FILE, ("password", "SECRET")], "no option password"),
        ("s3://shop", &[FILE, ("endpoint", "http://id:SECRET@host")], "endpoint must be"),
        ("s3://shop", &[FILE, ("endpoint", "http://")], "endpoint must be"),
        ("s3://shop", &[FILE, FILE], "given twice"),
        ("az://shop", &[FILE], "option account"),
        ("file://backups/shop", &[], "absolute path"),
        ("file:///a/../b", &[], "empty part"),
        ("file:///a", &[FILE], "does not apply"),
        ("https://shop", &[], "must begin with"),
    ];
    for (url, options, expected) in cases {
        let text = parse(url, options).unwrap_err().to_string();
        assert!(text.contains(expected) && !text.contains("SECRET"), "{url}: {text}");
    }

    for key_file in ["", "# nothing\n", "SECRET"] {
        let text = Keys::parse("/keys", key_file).err().unwrap().to_string();
        assert!(text.contains("/keys") && !text.contains("SECRET"), "{text}");
    }
}

#[test]
fn no_accepted_url_leaves_its_prefix() {
    let entropy = SeededEntropy::new(1);
    let pieces = ["/", "/", "a", "b", "..", ".", "@", "?", ":", "é", "\n", "%2e", "://"];
    let mut accepted = 0;
    for _ in 0..5_000 {
        let mut url = ["s3://", "file://", ""][entropy.below(3) as usize].to_string();
        url.extend((0..entropy.below(7)).map(|_| pieces[entropy.below(pieces.len() as u64) as usize]));
        let options: &[(&str, &str)] = if url.starts_with("s3") { &[FILE] } else { &[] };
        if let Ok(location) = parse(&url, options) {
            assert!(!location.prefix.starts_with('/') && location.prefix.split('/').all(|part| part != ".."));
            assert_eq!(parse(&location.url, options), Ok(location));
            accepted += 1;
        }
    }
    assert!(accepted > 50);
}
