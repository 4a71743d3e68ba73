//! Buckets on a folder, and on a scripted S3 server on loopback.

mod folder;
mod s3;

use layers::Location;

fn location(url: &str, options: &[(&str, &str)]) -> Location {
    let options: Vec<_> = options.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
    Location::parse(url, &options).unwrap()
}
