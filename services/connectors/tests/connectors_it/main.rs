//! Buckets on a folder, and on scripted and strict servers on loopback.

mod folder;
mod s3;
mod strict;

use layers::Location;

fn location(url: &str, options: &[(&str, &str)]) -> Location {
    let options: Vec<_> = options.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
    Location::parse(url, &options).unwrap()
}
