//! The clients of S3, GCS and Azure.
//!
//! Without credentials, `object_store` asks the cloud's metadata address for some. So a builder here either gets whole credentials
//! from a file and sees no variable of the environment, or the location has asked for the ambient identity.

mod http;

use self::http::Http;
use crate::secrets::{SecretFile, Secrets};
use layers::{Credentials, Error, Location, Result, Service};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::{BackoffConfig, ObjectStore, RetryConfig};
use std::sync::Arc;
use std::time::Duration;

/// For cut connections and answers such as 503 and 429. They are short, so that the job soon learns of a bucket that is away, and
/// says so.
const RETRIES: RetryConfig = RetryConfig {
    backoff: BackoffConfig {
        init_backoff: Duration::from_millis(100),
        max_backoff: Duration::from_secs(3),
        base: 3.0,
    },
    max_retries: 6,
    retry_timeout: Duration::from_secs(30),
};

#[derive(Clone)]
pub(crate) struct Stores {
    pub plain: Arc<dyn ObjectStore>,
    /// The same S3 bucket, with a checksum header on uploads.
    pub with_checksums: Option<Arc<dyn ObjectStore>>,
}

impl Stores {
    pub(crate) fn single(store: impl ObjectStore) -> Stores {
        Stores { plain: Arc::new(store), with_checksums: None }
    }
}

/// Blocks, and sends nothing.
pub(crate) fn connect(location: &Location, secrets: &Secrets) -> Result<Stores> {
    let file = secrets.credentials.as_ref();
    if file.is_none() && location.credentials != Credentials::Ambient {
        return Err(Error::BadLocation { problem: "a bucket needs credentials".to_string() });
    }

    let http = Http::new(secrets.authorities.as_ref())?;
    match location.service {
        Service::S3 => s3(location, file, http),
        Service::Gcs => gcs(location, file, http),
        Service::Azure => azure(location, file, http),
        Service::Folder => unreachable!("a folder needs no client"),
    }
}

fn s3(location: &Location, file: Option<&SecretFile>, http: Http) -> Result<Stores> {
    let mut builder = match file {
        None => AmazonS3Builder::from_env(),
        Some(file) => {
            let (id, secret) = (setting(file, "aws_access_key_id")?, setting(file, "aws_secret_access_key")?);
            let (Some(id), Some(secret)) = (id, secret) else {
                return Err(bad(
                    file,
                    "it needs the lines `aws_access_key_id = ...` and `aws_secret_access_key = ...`",
                ));
            };
            let builder = AmazonS3Builder::new().with_access_key_id(id).with_secret_access_key(secret);
            match setting(file, "aws_session_token")? {
                Some(token) => builder.with_token(token),
                None => builder,
            }
        }
    };

    if let Some(region) = &location.region {
        builder = builder.with_region(region);
    }
    if let Some(endpoint) = &location.endpoint {
        // This key outranks every endpoint that the environment may name.
        builder = builder
            .with_config(AmazonS3ConfigKey::S3Endpoint, endpoint)
            .with_virtual_hosted_style_request(false);
    }
    builder = builder.with_bucket_name(&location.bucket).with_retry(RETRIES).with_http_connector(http);

    let build = |builder: AmazonS3Builder| builder.build().map_err(|error| unbuilt(None, &error));
    let with_checksums = build(builder.clone().with_checksum_algorithm(Checksum::SHA256))?;
    Ok(Stores { plain: Arc::new(build(builder)?), with_checksums: Some(Arc::new(with_checksums)) })
}

fn gcs(location: &Location, file: Option<&SecretFile>, http: Http) -> Result<Stores> {
    let mut builder = match file {
        None => GoogleCloudStorageBuilder::from_env(),
        Some(file) => GoogleCloudStorageBuilder::new().with_service_account_key(&file.text),
    };

    if let Some(endpoint) = &location.endpoint {
        builder = builder.with_base_url(endpoint.trim_end_matches('/'));
    }
    let built =
        builder.with_bucket_name(&location.bucket).with_retry(RETRIES).with_http_connector(http).build();
    Ok(Stores::single(built.map_err(|error| unbuilt(file, &error))?))
}

fn azure(location: &Location, file: Option<&SecretFile>, http: Http) -> Result<Stores> {
    let mut builder = match file {
        None => MicrosoftAzureBuilder::from_env(),
        Some(file) => match (setting(file, "account_key")?, setting(file, "sas_token")?) {
            (Some(key), None) => MicrosoftAzureBuilder::new().with_access_key(key),
            (None, Some(token)) => MicrosoftAzureBuilder::new().with_config(AzureConfigKey::SasKey, token),
            _ => {
                return Err(bad(
                    file,
                    "it needs either a line `account_key = ...` or a line `sas_token = ...`",
                ));
            }
        },
    };

    if let Some(account) = &location.account {
        builder = builder.with_account(account);
    }
    if let Some(endpoint) = &location.endpoint {
        builder = builder.with_endpoint(endpoint.clone());
    }
    let built =
        builder.with_container_name(&location.bucket).with_retry(RETRIES).with_http_connector(http).build();
    Ok(Stores::single(built.map_err(|error| unbuilt(file, &error))?))
}

/// The value of the line `name = value`.
fn setting<'a>(file: &'a SecretFile, name: &str) -> Result<Option<&'a str>> {
    let lines = file.text.lines().filter_map(|line| line.split_once('='));
    let mut values =
        lines.filter(|(own, _)| own.trim().eq_ignore_ascii_case(name)).map(|(_, value)| value.trim());
    match (values.next(), values.next()) {
        (Some(_), Some(_)) => Err(bad(file, &format!("it has {name} twice; keep one profile"))),
        (Some(value), None) if value.is_empty() || !value.bytes().all(|byte| byte.is_ascii_graphic()) => {
            Err(bad(file, &format!("{name} is empty, or has a space or a character beyond ASCII")))
        }
        (value, _) => Ok(value),
    }
}

/// The library's own text may quote the file.
fn unbuilt(file: Option<&SecretFile>, error: &object_store::Error) -> Error {
    match file {
        Some(file) => bad(file, "it does not hold valid credentials for this cloud"),
        None => Error::BadLocation { problem: error.to_string() },
    }
}

fn bad(file: &SecretFile, problem: &str) -> Error {
    Error::BadSecret { path: file.path.clone(), problem: problem.to_string() }
}
