//! Where one region keeps its backups, as a superuser names it.
//!
//! A location lies in the catalog, which all regions read. So it names files of secrets, and has no place for a secret itself.

use crate::error::{Error, Result};

/// Of a URL or an option. With the names of our files, a path stays below the 1,024 bytes that S3 allows.
const TEXT_BYTES_MAX: usize = 512;
const OPTIONS: [&str; 7] =
    ["credentials_file", "ambient_identity", "key_file", "endpoint", "bucket_region", "account", "ca_file"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Service {
    Folder,
    S3,
    Gcs,
    Azure,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Credentials {
    /// Only for a folder.
    None,
    File(String),
    /// The identity that the cloud gives to the process. Finding it may ask the cloud's metadata address.
    Ambient,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Location {
    /// Without a slash at the end.
    pub url: String,
    pub service: Service,
    /// Empty for a folder.
    pub bucket: String,
    /// The path within the bucket or the file system, without a slash at either end.
    pub prefix: String,
    pub credentials: Credentials,
    pub key_file: Option<String>,
    pub endpoint: Option<String>,
    /// The region by S3's name for it.
    pub region: Option<String>,
    /// Azure's storage account.
    pub account: Option<String>,
    /// Certificates that are trusted instead of the system's.
    pub ca_file: Option<String>,
}

impl Location {
    /// Checks the form alone, and opens no file.
    ///
    /// # Errors
    /// `BadLocation`. Its text repeats no value, because a mistaken value may be a secret.
    pub fn parse(url: &str, options: &[(String, String)]) -> Result<Location> {
        let (service, bucket, prefix) = parse_url(url)?;
        for (position, (name, value)) in options.iter().enumerate() {
            check_option(service, name, value)?;
            if options[..position].iter().any(|(earlier, _)| earlier == name) {
                return bad(format!("the option {name} is given twice"));
            }
        }

        let option = |name: &str| options.iter().find(|(own, _)| own == name).map(|(_, value)| value.clone());
        let ambient = option("ambient_identity").filter(|value| value == "true");
        let credentials = match (option("credentials_file"), ambient) {
            (Some(path), None) => Credentials::File(path),
            (None, Some(_)) => Credentials::Ambient,
            (None, None) if service == Service::Folder => Credentials::None,
            _ => return bad("a bucket needs either credentials_file or ambient_identity"),
        };
        if service == Service::Azure && option("account").is_none() {
            return bad("Azure needs the option account");
        }

        Ok(Location {
            url: url.trim_end_matches('/').to_string(),
            service,
            bucket: bucket.to_string(),
            prefix: prefix.to_string(),
            credentials,
            key_file: option("key_file"),
            endpoint: option("endpoint"),
            region: option("bucket_region"),
            account: option("account"),
            ca_file: option("ca_file"),
        })
    }
}

fn parse_url(url: &str) -> Result<(Service, &str, &str)> {
    check_text("the URL", url)?;
    let (service, rest) = match url.split_once("://") {
        Some(("file", rest)) => (Service::Folder, rest),
        Some(("s3", rest)) => (Service::S3, rest),
        Some(("gs", rest)) => (Service::Gcs, rest),
        Some(("az", rest)) => (Service::Azure, rest),
        _ => return bad("the URL must begin with file://, s3://, gs:// or az://"),
    };
    let rest = rest.trim_end_matches('/');
    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));

    if bucket.contains(['@', ':']) || rest.contains(['?', '#']) {
        return bad(
            "the URL takes no user, port or parameters; use the options credentials_file and endpoint",
        );
    }
    if service == Service::Folder && (!bucket.is_empty() || prefix.is_empty()) {
        return bad("a folder needs an absolute path, as in file:///var/backups");
    }
    if service != Service::Folder && !is_name(bucket) {
        return bad("the name of a bucket consists of letters, digits, dots, dashes and underscores");
    }
    if !prefix.is_empty() && prefix.split('/').any(|part| matches!(part, "" | "." | "..")) {
        return bad("the path of the URL must not have an empty part, . or ..");
    }
    Ok((service, bucket, prefix))
}

fn check_option(service: Service, name: &str, value: &str) -> Result<()> {
    if !OPTIONS.contains(&name) {
        return bad(format!("there is no option {name}; the options are {}", OPTIONS.join(", ")));
    }
    let applies = match name {
        "key_file" => true,
        "ambient_identity" if value == "false" => true,
        "bucket_region" => service == Service::S3,
        "account" => service == Service::Azure,
        _ => service != Service::Folder,
    };
    if !applies {
        return bad(format!("the option {name} does not apply to this kind of URL"));
    }

    check_text(name, value)?;
    let (is_valid, form) = match name {
        "ambient_identity" => (matches!(value, "true" | "false"), "true or false"),
        "endpoint" => {
            (is_endpoint(value), "an http:// or https:// URL with a host, and without user or parameters")
        }
        "bucket_region" | "account" => {
            (is_name(value), "a name of letters, digits, dots, dashes and underscores")
        }
        _ => (value.starts_with('/'), "an absolute path"),
    };
    if is_valid { Ok(()) } else { bad(format!("{name} must be {form}")) }
}

fn check_text(what: &str, text: &str) -> Result<()> {
    if text.len() > TEXT_BYTES_MAX {
        return bad(format!("{what} has {} bytes, and may have {TEXT_BYTES_MAX}", text.len()));
    }
    if text.contains(char::is_control) {
        return bad(format!("{what} has a control character"));
    }
    Ok(())
}

fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
}

fn is_endpoint(text: &str) -> bool {
    let Some(("http" | "https", rest)) = text.split_once("://") else { return false };
    !rest.starts_with('/')
        && rest.chars().all(|c| c.is_ascii_alphanumeric() || "._-:/[]".contains(c))
        && url::Url::parse(text).is_ok()
}

fn bad<T>(problem: impl Into<String>) -> Result<T> {
    Err(Error::BadLocation { problem: problem.into() })
}
