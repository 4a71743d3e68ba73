//! A folder keeps the contract of a bucket, as the bucket in memory does.

use crate::location;
use connectors::Buckets;
use futures::TryStreamExt;
use kv::Bytes;
use layers::memory::MemoryBuckets;
use layers::{Connector, Error, ErrorKind};
use runtime::SystemEntropy;

#[tokio::test]
async fn a_folder_and_memory_keep_the_same_contract() {
    let folder = tempfile::tempdir().unwrap();
    let place = location(&format!("file://{}/not yet 100%/there", folder.path().display()), &[]);
    let connectors: [Box<dyn Connector>; 2] = [Box::new(Buckets::default()), Box::new(MemoryBuckets::new(1))];

    for connector in connectors {
        let repository = connector.open(&place).await.unwrap();
        let bucket = &repository.bucket;
        assert_eq!(repository.series_names().await, Ok(vec![]));
        assert_eq!(bucket.list("a/roots").try_collect::<Vec<_>>().await, Ok(vec![]));
        assert_eq!(bucket.get("a/roots/x", None).await, Err(Error::Missing { url: bucket.url("a/roots/x") }));
        repository.probe(&SystemEntropy).await.unwrap();

        assert_eq!(bucket.create("a/roots/x", Bytes::from("first")).await, Ok(true));
        assert_eq!(bucket.create("a/roots/x", Bytes::from("second")).await, Ok(false));
        bucket.put("a/roots2/y", Bytes::from("other")).await.unwrap();
        for (range, expected) in [(None, "first"), (Some(1..3), "ir"), (Some(3..9), "st"), (Some(5..9), "")] {
            assert_eq!(bucket.get("a/roots/x", range).await, Ok(Bytes::from(expected)));
        }
        assert_eq!(repository.series_names().await, Ok(vec!["a".to_string()]));
        assert_eq!(bucket.list("a/roots").try_collect::<Vec<_>>().await, Ok(vec!["x".to_string()]));

        bucket.delete(&["a/roots/gone".to_string(), "a/roots/x".to_string()]).await.unwrap();
        assert_eq!(bucket.list("a").try_collect::<Vec<_>>().await, Ok(vec!["roots2/y".to_string()]));
    }
}

#[tokio::test]
async fn only_a_probe_creates_a_folder() {
    let (folder, buckets) = (tempfile::tempdir().unwrap(), Buckets::default());
    let place = location(&format!("file://{}/unmounted", folder.path().display()), &[]);
    let repository = buckets.open(&place).await.unwrap();
    assert!(matches!(repository.bucket.put("a/layers/x", Bytes::new()).await, Err(Error::Refused { .. })));
    assert!(matches!(repository.bucket.create("a/roots/x", Bytes::new()).await, Err(Error::Refused { .. })));
    assert!(buckets.is_missing(&place).await);

    repository.probe(&SystemEntropy).await.unwrap();
    assert!(!buckets.is_missing(&place).await);
}

#[tokio::test]
async fn a_file_in_place_of_the_folder_and_a_bad_key_file_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    let (path, buckets) = (format!("{}/file", folder.path().display()), Buckets::default());
    std::fs::write(&path, "short").unwrap();

    let repository = buckets.open(&location(&format!("file://{path}"), &[])).await.unwrap();
    assert_eq!(repository.probe(&SystemEntropy).await.unwrap_err().kind(), ErrorKind::Refused);

    for key_file in [path.clone(), format!("{path}.absent"), folder.path().display().to_string()] {
        let opened = buckets.open(&location(&format!("file://{path}"), &[("key_file", &key_file)])).await;
        assert!(matches!(opened, Err(Error::BadSecret { path, .. }) if path == key_file));
    }
}
