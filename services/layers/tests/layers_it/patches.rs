//! The versions of a large row share its unchanged parts, and every one of them is restored.

use crate::world::{DOMICILE, KEY, TINY, World, at, row_key, scan, seeds, whole};
use kv::changes::Version;
use layers::{Depth, LayerRef, LayerWriter, Sizes, Stack, Window, check};
use runtime::Entropy;

const DOCUMENT_BYTES: usize = 20_000;

fn document(world: &World) -> Vec<u8> {
    let mut bytes = vec![0; DOCUMENT_BYTES];
    world.entropy.fill(&mut bytes);
    bytes
}

/// A row with a counter of varying length on either side of its document.
fn row(number: u64, wall_ns: u64, document: &[u8]) -> Version {
    let counter = wall_ns.to_string();
    let value = [counter.as_bytes(), document, counter.as_bytes()].concat();
    Version { key: row_key(number), at: at(wall_ns), value: Some(value.into()), previous: None }
}

/// Writes an empty copy, and a log segment up to `until` with the versions in the given order.
async fn write(world: &World, versions: &[Version], until: u64) -> [LayerRef; 2] {
    let mut writer = LayerWriter::new(&world.series, DOMICILE, Window::history(at(1), at(until)));
    for page in versions.chunks(7) {
        writer.push(page.to_vec()).await.unwrap();
    }
    writer.cover(whole());
    [world.layer(&[], whole(), Window::copy(at(1))).await.unwrap(), writer.finish().await.unwrap()]
}

fn newest_format(world: &World) -> Option<u8> {
    world.bucket.objects().values().map(|stored| stored[4]).max()
}

#[tokio::test]
async fn an_unchanged_document_is_stored_once_even_if_it_is_larger_than_a_file() {
    let mut world = World::new(1, KEY);
    world.series = world.series.with_sizes(Sizes { file_bytes: DOCUMENT_BYTES / 2, ..TINY });
    let document = document(&world);
    let history: Vec<Version> = (2..=20).map(|wall_ns| row(1, wall_ns, &document)).collect();

    let [_, repeated] = write(&world, &history, 20).await;
    assert!(repeated.stored_bytes > 19 * DOCUMENT_BYTES as u64);
    assert_eq!(newest_format(&world), Some(1));

    world.series = world.series.with_patches();
    let [_, patched] = write(&world, &history, 20).await;
    assert!(patched.stored_bytes < DOCUMENT_BYTES as u64 + 2_000, "{} bytes", patched.stored_bytes);
    assert_eq!(newest_format(&world), Some(3));
}

#[tokio::test]
async fn patched_rows_merge_to_every_moment_among_deletions_and_repeated_versions() {
    const UNTIL: u64 = 40;
    for seed in seeds(4) {
        let mut world = World::new(seed, "");
        let file_bytes = [3_000, 200_000][seed as usize % 2];
        world.series = world.series.with_sizes(Sizes { file_bytes, ..TINY }).with_patches();

        let (mut history, mut current) = (Vec::new(), document(&world));
        for (number, wall_ns) in (0..3).flat_map(|number| (2..=UNTIL).map(move |wall_ns| (number, wall_ns))) {
            let change = world.entropy.below(16);
            match change {
                0 => current = document(&world),
                1 => current = current.repeat(3)[..DOCUMENT_BYTES * 3].to_vec(),
                2 => world.entropy.fill(&mut current[5_000..5_300]),
                _ => {}
            }
            history.push(match change {
                3 => Version { value: None, ..row(number, wall_ns, &[]) },
                4 => row(number, wall_ns, &[]),
                _ => row(number, wall_ns, &current),
            });
        }

        let mut pushed = history.clone();
        for _ in 0..seed / 2 * 5 {
            let [from, to] = [(); 2].map(|()| world.entropy.below(history.len() as u64) as usize);
            pushed.insert(to, history[from].clone());
        }
        let layers = write(&world, &pushed, UNTIL).await;
        assert_eq!(newest_format(&world), Some(3), "seed {seed}");
        check(&world.series, &layers[1], Depth::Decode).await.unwrap();

        for moment in 1..=UNTIL {
            let restored = world.restore(&layers, &[whole()], moment).await;
            assert!(restored == Ok(scan(&history, &[whole()], moment)), "seed {seed}, moment {moment}");
        }
        let stack = Stack::load(&world.series, &layers).await.unwrap();
        let mut versions = stack.versions(whole(), at(1), at(UNTIL)).await.unwrap();
        versions.dedup();
        assert!(versions == history, "seed {seed}");
    }
}
