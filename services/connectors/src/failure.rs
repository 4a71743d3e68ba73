//! Classifies the errors of `object_store`: whether a retry can succeed, and what an administrator can do otherwise.

use layers::Error;
use object_store::RetryError;
use object_store::client::{HttpError, HttpErrorKind};
use std::io::{self, ErrorKind};

/// The text of a cause may hold a server's whole answer, and is truncated to this length.
const CAUSE_CHARS_MAX: usize = 600;

/// The kind by which our HTTP client reports a rejected server certificate. `object_store` does not retry it.
pub(crate) const BAD_CERTIFICATE: HttpErrorKind = HttpErrorKind::Unknown;

fn find<T: std::error::Error + 'static>(error: &object_store::Error) -> Option<&T> {
    let first: &(dyn std::error::Error + 'static) = error;
    std::iter::successors(Some(first), |&cause| cause.source()).find_map(|cause| cause.downcast_ref::<T>())
}

/// The HTTP status, if a server has answered.
pub(crate) fn status(error: &object_store::Error) -> Option<u16> {
    let error = find::<RetryError>(error)?;
    // S3 redirects without a target if the bucket is in another region, and the library then keeps no status.
    let redirected = || error.to_string().contains("redirect without LOCATION").then_some(301);
    error.status().map(|status| status.as_u16()).or_else(redirected)
}

/// Whether the same request will fail again until somebody changes the configuration.
pub(crate) fn is_permanent(error: &object_store::Error) -> bool {
    use ErrorKind::{
        NotADirectory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull, Unsupported,
    };

    if let Some(status) = status(error) {
        // 507 says that the bucket is full.
        return matches!(status, 300..=499 | 501 | 507) && !matches!(status, 408 | 409 | 429);
    }
    if let Some(error) = find::<HttpError>(error) {
        return error.kind() == BAD_CERTIFICATE;
    }
    let permanent =
        [NotADirectory, PermissionDenied, QuotaExceeded, ReadOnlyFilesystem, StorageFull, Unsupported];
    find::<io::Error>(error).is_some_and(|error| permanent.contains(&error.kind()))
}

/// Whether other credentials or trusted certificates may help. S3 answers an expired token with 400.
pub(crate) fn may_be_stale_secret(error: &object_store::Error) -> bool {
    status(error).map_or_else(|| is_permanent(error), |status| matches!(status, 400 | 401 | 403))
}

pub(crate) fn convert(url: String, error: &object_store::Error) -> Error {
    let cause = describe(error);
    if is_permanent(error) { Error::Refused { url, cause } } else { Error::Unavailable { url, cause } }
}

/// Like [`convert`], for a write that must not replace an object. Not every store supports such writes.
pub(crate) fn convert_for_create(url: String, error: &object_store::Error) -> Error {
    // link(2) fails with EPERM or EOPNOTSUPP where there are no hard links, and the library calls that step a rename.
    let kind = find::<io::Error>(error).map(io::Error::kind);
    let cause = describe(error);
    let remedy = match (status(error), kind) {
        (Some(501), _) => {
            "backups need conditional writes (If-None-Match); upgrade the server, or use another"
        }
        (None, Some(ErrorKind::Unsupported | ErrorKind::PermissionDenied))
            if cause.contains("Unable to rename") =>
        {
            "backups need a file system with hard links; use NFS, a local disk or a bucket"
        }
        _ => return convert(url, error),
    };
    Error::Refused { url, cause: format!("{remedy} ({cause})") }
}

fn describe(error: &object_store::Error) -> String {
    // After its message, S3 repeats the request with its token.
    let text = error.to_string();
    text.split_inclusive("</Message>").next().unwrap_or_default().chars().take(CAUSE_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_system_without_hard_links_is_refused_by_name() {
        for (kind, names_links) in [
            (ErrorKind::Unsupported, true),
            (ErrorKind::PermissionDenied, true),
            (ErrorKind::StorageFull, false),
        ] {
            let source = io::Error::new(kind, "Unable to rename file").into();
            let error =
                convert_for_create(String::new(), &object_store::Error::Generic { store: "folder", source });
            assert!(
                matches!(error, Error::Refused { cause, .. } if cause.contains("hard links") == names_links)
            );
        }
    }
}
