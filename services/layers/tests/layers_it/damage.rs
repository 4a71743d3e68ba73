//! Whatever happens to a file, a restore gives the right rows or names the file.

use crate::world::{KEY, World, at, scan, seeds, whole};
use kv::Bytes;
use layers::memory::Faults;
use layers::{Depth, Error, ErrorKind, Keys, Kind, Root, RootName, Window, check, object};
use runtime::Entropy;

const OTHER_KEY: &str = "another key of more than thirty-two characters";

#[tokio::test]
async fn every_damage_is_found_and_names_its_file() {
    for seed in seeds(2) {
        let world = World::new(seed, ["", KEY][seed as usize % 2]);
        let history = world.history(120, 100, 10);
        let layer = world.layer(&history, whole(), Window::copy(at(10))).await.unwrap();
        let intact: Vec<(String, Bytes)> = world.bucket.objects().clone().into_iter().collect();
        let below = |bound: usize| world.entropy.below(bound as u64) as usize;

        for round in 0..200 {
            let victim = below(intact.len());
            let (path, stored) = &intact[victim];
            let mut bytes = stored.to_vec();
            match round % 5 {
                0 | 1 => bytes[below(stored.len())] ^= 1u8 << below(8),
                2 => bytes.truncate(below(stored.len())),
                3 => bytes.push(0),
                _ => bytes = intact[(victim + 1) % intact.len()].1.to_vec(),
            }
            world.bucket.objects().insert(path.clone(), bytes.into());
            if round % 20 == 0 {
                world.bucket.objects().remove(path);
            }

            let names_it = |error: Error| {
                assert_eq!((error.kind(), error.layer()), (ErrorKind::Corrupt, Some(layer.id)), "{error}");
                assert!(error.to_string().contains(path.as_str()), "seed {seed}, round {round}: {error}");
            };
            for depth in [Depth::Hashes, Depth::Decode] {
                names_it(check(&world.series, &layer, depth).await.unwrap_err());
            }
            // A merge reads neither the header of a data file nor what follows its end.
            match world.restore(&[layer], &[whole()], 10).await {
                Ok(table) => assert_eq!(table, scan(&history, &[whole()], 10)),
                Err(error) => names_it(error),
            }
            world.bucket.objects().insert(path.clone(), stored.clone());
        }
    }
}

#[tokio::test]
async fn only_the_right_key_opens_a_backup_and_old_keys_still_do() {
    let world = World::new(1, KEY);
    let history = world.history(50, 50, 20);
    let old = world.layer(&history, whole(), Window::copy(at(10))).await.unwrap();
    for key_file in ["", OTHER_KEY] {
        let restored = world.with_keys(key_file).restore(&[old], &[whole()], 10).await;
        assert!(matches!(restored, Err(Error::WrongKey { .. })), "{restored:?}");
    }

    let rotated = world.with_keys(&format!("# new\n{OTHER_KEY}\n\n  {KEY}\n"));
    let layers = [old, rotated.layer(&history, whole(), Window::newest(at(10), at(20))).await.unwrap()];
    assert_eq!(rotated.restore(&layers, &[whole()], 20).await, Ok(scan(&history, &[whole()], 20)));
    assert_eq!(world.restore(&layers, &[whole()], 20).await.unwrap_err().layer(), Some(layers[1].id));

    let planted = world.with_keys("").layer(&history, whole(), Window::copy(at(10))).await.unwrap();
    assert!(matches!(world.restore(&[planted], &[whole()], 10).await, Err(Error::NotEncrypted { .. })));
}

#[tokio::test]
async fn an_encrypted_bucket_shows_its_rows_only_to_the_key() {
    let world = World::new(1, KEY);
    world.layer(&world.history(50, 50, 10), whole(), Window::copy(at(10))).await.unwrap();
    let has_marker = |bytes: &Bytes| bytes.windows(6).any(|part| part == b"marker");

    let (objects, keys) = (world.bucket.objects().clone(), Keys::parse("/keys", KEY).unwrap());
    assert!(!objects.values().any(has_marker));
    assert!(objects.values().any(|stored| object::unpack(stored, &keys).unwrap().iter().any(has_marker)));
}

#[tokio::test]
async fn the_first_root_stands_even_if_its_reply_was_lost() {
    let world = World::new(1, KEY);
    let name = RootName { window: Window::copy(at(10)), kind: Kind::Full };
    let [first, second] = ["first", "second"].map(|about| Root::new(name, Vec::new(), Bytes::from(about)));

    world.bucket.set_faults(Faults { lost_replies_percent: 100, ..Faults::default() });
    assert_eq!(world.series.commit(&first).await.unwrap_err().kind(), ErrorKind::Transient);
    world.bucket.set_faults(Faults::default());
    assert_eq!(world.series.commit(&second).await, Ok(first));

    // A root under another name would make a restore of the wrong moment.
    let later = RootName { window: Window::copy(at(20)), ..name };
    let stored = world.bucket.objects()[&format!("shop/roots/{name}")].clone();
    world.bucket.objects().insert(format!("shop/roots/{later}"), stored);
    assert_eq!(world.series.root(later).await.unwrap_err().root(), Some(later));
}

async fn back_up(world: &World, kind: Kind, window: Window) -> RootName {
    let layer = world.layer(&world.history(300, 100, 40), whole(), window).await.unwrap();
    let root = Root::new(RootName { window, kind }, vec![layer], Bytes::new());
    world.series.commit(&root).await.unwrap().name()
}

#[tokio::test]
async fn an_inspection_notices_each_missing_file_and_each_lost_key() {
    let old = World::new(1, KEY);
    let both = old.with_keys(&format!("{OTHER_KEY}\n{KEY}"));
    let chain = [
        back_up(&old, Kind::Full, Window::copy(at(10))).await,
        back_up(&both, Kind::Incremental, Window::newest(at(10), at(20))).await,
        back_up(&old, Kind::Incremental, Window::newest(at(20), at(30))).await,
    ];
    let timeline = old.series.timeline().await.unwrap();
    for (world, readable) in [(&both, Some(30)), (&old, Some(10)), (&old.with_keys(OTHER_KEY), None)] {
        assert_eq!(world.series.newest_readable(&timeline, at(99)).await, Ok(readable.map(at)));
        assert_eq!(world.series.inspect(&chain).await.is_ok(), readable == Some(30));
    }

    let intact = old.bucket.objects().clone();
    for (path, stored) in intact {
        old.bucket.objects().remove(&path);
        let error = both.series.inspect(&chain).await.unwrap_err();
        assert!(error.to_string().contains(&path), "{path}: {error}");
        old.bucket.objects().insert(path, stored);
    }
}

#[tokio::test]
async fn an_interrupted_deletion_leaves_no_root_without_its_files() {
    for seed in seeds(10) {
        let world = World::new(seed, KEY);
        back_up(&world, Kind::Full, Window::copy(at(10))).await;
        back_up(&world, Kind::Log, Window::history(at(10), at(40))).await;
        world.bucket.objects().insert("shop/layers/notes.txt".to_owned(), Bytes::new());

        world.bucket.set_faults(Faults {
            failures_percent: 20,
            lost_replies_percent: 30,
            ..Faults::default()
        });
        world.series.delete_all().await.ok();
        world.bucket.set_faults(Faults::default());
        world.series.inspect(world.series.timeline().await.unwrap().names()).await.unwrap();

        world.with_keys("").series.delete_all().await.unwrap();
        assert_eq!(world.series.has_layers().await, Ok(false));
        assert_eq!(world.bucket.objects().len(), 1, "only the stranger's file stays");
    }
}
