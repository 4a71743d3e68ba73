//! A log refers to unchanged large values, and every chain that can contain a reference resolves it.

use crate::world::{DOMICILE, KEY, TINY, World, at, row_key, scan, seeds, whole};
use kv::Bytes;
use kv::changes::Version;
use kv::large::{Field, Reference, RowView, VALUE_BYTES_MIN};
use layers::{
    Depth, Error, Kind, LayerRef, LayerWriter, Result, Retention, Root, RootName, Sizes, Stack, Window,
    check, needed, sweep,
};
use prost::encoding::encode_varint;
use runtime::Entropy;

/// The format of a row, and the tag of a `bytea`.
const ROW_FORMAT: u8 = 1;
const BYTEA: u8 = 0x0E;

/// Encodes a row whose columns have the ids from 1.
pub fn row(columns: &[&[u8]]) -> Bytes {
    let mut row = vec![ROW_FORMAT];
    for column in columns {
        row.extend([1, BYTEA]);
        encode_varint(column.len() as u64, &mut row);
        row.extend_from_slice(column);
    }
    row.into()
}

fn document(world: &World) -> Vec<u8> {
    let mut bytes = vec![0; VALUE_BYTES_MIN];
    world.entropy.fill(&mut bytes);
    bytes
}

/// A row with a counter of varying length before its documents.
fn version(number: u64, wall_ns: u64, documents: &[&[u8]]) -> Version {
    let counter = wall_ns.to_string();
    let value = row(&[&[counter.as_bytes()], documents].concat());
    Version { key: row_key(number), at: at(wall_ns), value: Some(value), previous: None }
}

/// Returns the versions of a window as cells send them: with a reference for each large value that the previous version has too.
fn sent(history: &[Version], window: Window) -> Vec<Version> {
    let large_values = |row: &[u8]| {
        let columns = catalog::row::large_columns(row).into_iter();
        Vec::from_iter(columns.map(|(column, at)| (at.clone(), Reference::to(column, &row[at]))))
    };

    let mut versions = Vec::new();
    for (position, version) in history.iter().enumerate().filter(|(_, own)| window.contains(own.at)) {
        let previous = history[..position].iter().rfind(|earlier| earlier.key == version.key);
        let known = large_values(previous.and_then(|own| own.value.as_deref()).unwrap_or_default());
        let value = version.value.as_ref().map(|row| {
            let mut unchanged = large_values(row);
            unchanged.retain(|(_, own)| known.iter().any(|(_, earlier)| earlier == own));
            let fields = unchanged.into_iter().map(|(at, own)| (at, Field::Reference(own)));
            RowView::of(&version.key, row).replace(fields.collect())
        });
        versions.push(Version { value, ..version.clone() });
    }
    versions.sort_by_key(|version| (version.key.clone(), version.at));
    versions
}

async fn layer(world: &World, history: &[Version], window: Window) -> LayerRef {
    if !window.has_history {
        return world.layer(history, whole(), window).await.unwrap();
    }
    let mut writer = LayerWriter::new(&world.series, DOMICILE, window);
    writer.push(sent(history, window)).await.unwrap();
    writer.cover(whole());
    writer.finish().await.unwrap()
}

async fn check_references(world: &World, layers: &[LayerRef], moment: u64) -> Result<()> {
    Stack::load(&world.series, layers).await?.check_references(vec![whole()], at(moment)).await
}

/// Rows with two documents, which change, return to earlier contents, shrink, swap their columns, and move to other keys.
fn random_history(world: &World, until: u64) -> Vec<Version> {
    const KEYS: u64 = 4;
    let below = |bound: u64| world.entropy.below(bound);
    let contents = [document(world), document(world), document(world), b"small".to_vec()];

    let (mut history, mut rows) = (Vec::new(), [[0, 1]; KEYS as usize]);
    for (wall_ns, number) in (1..=until).flat_map(|wall_ns| (0..KEYS).map(move |number| (wall_ns, number))) {
        let (change, other) = (below(24), rows[below(KEYS) as usize]);
        let row = &mut rows[number as usize];
        match change {
            0 | 1 => row[change as usize] = below(contents.len() as u64) as usize,
            2 => row.reverse(),
            3 => *row = other,
            4..16 => continue,
            _ => {}
        }
        let version = version(number, wall_ns, &row.map(|content| &contents[content][..]));
        history.push(if change == 16 { Version { value: None, ..version } } else { version });
    }
    history
}

/// A log with consolidated segments, and full and incremental backups at any time.
fn random_roots(world: &World, until: u64) -> Vec<RootName> {
    let below = |bound: u64| world.entropy.below(bound);
    let full = |to| RootName { window: Window::copy(at(to)), kind: Kind::Full };
    let log = |from, to| RootName { window: Window::history(at(from), at(to)), kind: Kind::Log };

    let (mut names, mut from) = (vec![full(1), full(1 + below(until))], 1);
    while from < until {
        let (to, earlier) = (until.min(from + 1 + below(3)), 1 + below(from));
        names.push(log(from, to));
        match below(10) {
            0 => names.push(full(from + 1)),
            1 => names.push(log(earlier, to)),
            2 | 3 => {
                let window = Window::newest(at(earlier), at(from + 1));
                names.push(RootName { window, kind: Kind::Incremental });
            }
            _ => {}
        }
        from = to;
    }
    names
}

#[tokio::test]
async fn every_chain_resolves_its_references_before_and_after_retention() {
    const UNTIL: u64 = 36;
    for seed in seeds(4) {
        let mut world = World::new(seed, ["", KEY][seed as usize % 2]);
        let file_bytes = [TINY.file_bytes, 100_000][seed as usize / 2 % 2];
        world.series = world.series.with_sizes(Sizes { file_bytes, ..TINY });
        let (series, history) = (&world.series, random_history(&world, UNTIL));
        let random_time = || at(1 + world.entropy.below(UNTIL));

        // A copy of rows on standby belongs to no full backup, and hides the older layers too.
        let standby = layer(&world, &history, Window::copy(random_time())).await;
        for name in random_roots(&world, UNTIL) {
            let mut layers = vec![layer(&world, &history, name.window).await];
            check(series, &layers[0], Depth::Decode).await.unwrap();
            layers.extend(
                (name.kind == Kind::Log && name.window.contains(standby.window.to)).then_some(standby),
            );
            series.commit(&Root::new(name, layers, Bytes::new())).await.unwrap();
        }

        for keep_from in [at(1), random_time()] {
            let retention = Retention { keep_from, replace_before: random_time(), ..Retention::default() };
            series.delete_roots(&series.timeline().await.unwrap().expired(&retention)).await.unwrap();
            sweep(series, &needed(series, at(UNTIL)).await.unwrap()).await.unwrap();

            let timeline = series.timeline().await.unwrap();
            for moment in keep_from.wall_ns..=UNTIL {
                let roots = series.roots(&timeline.chain(at(moment)).unwrap()).await.unwrap();
                let layers: Vec<LayerRef> = roots.into_iter().flat_map(|root| root.layers).collect();
                let restored = world.restore(&layers, &[whole()], moment).await;
                assert!(restored == Ok(scan(&history, &[whole()], moment)), "seed {seed}, moment {moment}");
                if moment % 6 == 0 {
                    assert_eq!(check_references(&world, &layers, moment).await, Ok(()), "seed {seed}");
                }
            }
        }
    }
}

#[tokio::test]
async fn an_unchanged_value_is_stored_once_for_any_number_of_segments() {
    let world = World::new(1, KEY);
    let document = document(&world);
    let history: Vec<Version> = (1..=40).map(|wall_ns| version(1, wall_ns, &[&document])).collect();
    let newest_format = || world.bucket.objects().values().map(|stored| stored[4]).max();

    let mut layers = vec![layer(&world, &history, Window::copy(at(1))).await];
    assert_eq!(newest_format(), Some(1));
    for from in 1..40 {
        layers.push(layer(&world, &history, Window::history(at(from), at(from + 1))).await);
    }
    assert_eq!(newest_format(), Some(3));

    assert!(layers[1..].iter().all(|layer| layer.stored_bytes < 400), "{layers:?}");
    assert!(world.restore(&layers, &[whole()], 40).await == Ok(scan(&history, &[whole()], 40)));
    assert_eq!(check_references(&world, &layers, 40).await, Ok(()));
}

#[tokio::test]
async fn a_missing_value_fails_the_restores_that_need_it_and_every_later_check() {
    let world = World::new(1, "");
    let [first, second, other] = [(); 3].map(|()| document(&world));
    let history = [version(1, 1, &[&first]), version(1, 3, &[&first]), version(1, 5, &[&second])];
    let log = layer(&world, &history, Window::history(at(2), at(5))).await;
    let missing = Error::MissingValue { table_id: 100, at: at(3) };

    for base in [Vec::new(), vec![version(1, 1, &[&other])], vec![version(2, 1, &[&first])]] {
        let layers = [layer(&world, &base, Window::copy(at(2))).await, log];
        assert_eq!(world.restore(&layers, &[whole()], 4).await, Err(missing.clone()));
        assert!(world.restore(&layers, &[whole()], 5).await.is_ok());

        assert_eq!(check_references(&world, &layers, 2).await, Ok(()));
        assert_eq!(check_references(&world, &layers, 5).await, Err(missing.clone()));
    }
    assert_eq!(check_references(&world, &[log], 5).await, Ok(()), "rows on standby have no copy yet");
}

#[tokio::test]
async fn only_a_window_with_history_takes_references() {
    let world = World::new(1, "");
    let document = document(&world);
    let history = [1, 2].map(|wall_ns| version(1, wall_ns, &[&document]));
    let referring = sent(&history, Window::history(at(1), at(2)));

    for window in [Window::copy(at(2)), Window::newest(at(1), at(2))] {
        let pushed = LayerWriter::new(&world.series, DOMICILE, window).push(referring.clone()).await;
        assert!(matches!(pushed, Err(Error::BadLayer { .. })));
    }
}
