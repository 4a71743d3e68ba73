//! Backups are stored data: every release reads these bytes. They were made from docs/internals/backup-format.md, without this crate.

use crate::references::row;
use crate::world::{DOMICILE, KEY, World, at, row_key, scan, version, whole};
use layers::{Depth, Period, check};

#[tokio::test]
async fn formats_1_and_3_are_read() {
    let history = [
        version(1, 5, Some("one")),
        version(2, 7, Some("two")),
        version(3, 9, Some("")),
        version(1, 12, Some("uno")),
        version(2, 14, None),
        version(1, 18, Some("eins")),
    ];
    let mut referring = history.clone();
    for version in referring.iter_mut().filter(|version| version.key == row_key(1)) {
        version.value = version.value.as_ref().map(|word| row(&[word, &b"document".repeat(600)]));
    }

    for (fixture, key_file, history) in [
        (include_str!("format-1-plain.txt"), "", &history),
        (include_str!("format-1-encrypted.txt"), KEY, &history),
        (include_str!("format-3-plain.txt"), "", &referring),
    ] {
        let world = World::new(1, key_file);
        for (path, stored) in fixture.lines().map(|line| line.split_once(' ').unwrap()) {
            world.bucket.objects().insert(path.to_string(), hex::decode(stored).unwrap().into());
        }

        let timeline = world.series.timeline().await.unwrap();
        assert_eq!(timeline.periods(), [Period { first: at(10), last: at(20) }]);
        let roots = world.series.roots(timeline.names()).await.unwrap();
        assert!(roots.iter().all(|root| root.about == "about"));

        let layers: Vec<_> = roots.iter().flat_map(|root| root.layers_of(DOMICILE)).collect();
        for layer in &layers {
            assert_eq!(check(&world.series, layer, Depth::Decode).await.unwrap().versions, 3);
        }
        for moment in 10..=20 {
            assert_eq!(
                world.restore(&layers, &[whole()], moment).await,
                Ok(scan(history, &[whole()], moment))
            );
        }
    }
}
