//! Retention never deletes what a kept moment needs, and leaves nothing else.

use crate::world::{World, at, scan, seeds, whole};
use kv::Bytes;
use layers::{Kind, Retention, Root, RootName, Timeline, Window, needed, sweep};
use runtime::{Entropy, SeededEntropy};
use std::collections::BTreeSet;

fn full(to: u64) -> RootName {
    RootName { window: Window::copy(at(to)), kind: Kind::Full }
}

fn incremental(from: u64, to: u64) -> RootName {
    RootName { window: Window::newest(at(from), at(to)), kind: Kind::Incremental }
}

fn log(from: u64, to: u64) -> RootName {
    RootName { window: Window::history(at(from), at(to)), kind: Kind::Log }
}

#[test]
fn of_any_roots_periods_agree_with_chains_and_kept_moments_survive() {
    for seed in seeds(1_000) {
        let entropy = SeededEntropy::new(seed);
        let random_root = |_| {
            let from = 1 + entropy.below(24);
            let to = from + 1 + entropy.below(8);
            [full(from), incremental(from, to), log(from, to), log(from, to)][entropy.below(4) as usize]
        };
        let timeline = Timeline::new((0..entropy.below(16)).map(random_root).collect());

        let (keep_from, replace_before) = (at(entropy.below(36)), at(entropy.below(36)));
        let foreign: BTreeSet<RootName> =
            timeline.names().iter().copied().filter(|_| entropy.below(6) < seed % 3).collect();
        let expired = timeline.expired(&Retention { keep_from, replace_before, foreign: foreign.clone() });
        let left = timeline.without(|name| expired.contains(name));
        assert!(foreign.iter().all(|name| left.names().contains(name)), "seed {seed}");
        assert_eq!(left.newest(), timeline.newest(), "seed {seed}");

        let periods = timeline.periods();
        for moment in (0..36).flat_map(|wall_ns| [at(wall_ns), at(wall_ns).next()]) {
            let is_covered = periods.iter().any(|period| (period.first..=period.last).contains(&moment));
            assert_eq!(timeline.chain(moment).is_some(), is_covered, "seed {seed}, moment {moment}");
            let is_foreign = foreign.iter().any(|RootName { window, .. }| {
                window.to == moment || (window.has_history && window.contains(moment))
            });
            if is_covered && (moment >= keep_from || is_foreign) {
                assert!(left.chain(moment).is_some(), "seed {seed}, moment {moment}");
            }
        }
    }
}

#[test]
fn old_chains_and_replaced_pieces_of_the_log_expire() {
    let names = vec![full(10), log(10, 30), full(20), log(30, 35), log(35, 40), log(30, 40), log(40, 45)];
    let timeline = Timeline::new(names);
    let expired = |keep_from, replace_before| {
        timeline.expired(&Retention {
            keep_from: at(keep_from),
            replace_before: at(replace_before),
            foreign: BTreeSet::new(),
        })
    };

    assert_eq!(expired(19, 40), []);
    assert_eq!(expired(20, 40), [full(10)]);
    assert_eq!(expired(19, 41), [log(35, 40), log(30, 35)]);
    assert_eq!(expired(99, 99), [log(35, 40), log(30, 35), full(10)]);
}

#[test]
fn a_foreign_backup_keeps_only_what_it_builds_on() {
    let names = vec![full(5), full(10), log(10, 20), incremental(15, 25), log(20, 30), full(30), full(40)];
    let foreign = BTreeSet::from([full(5), incremental(15, 25)]);
    let expired =
        Timeline::new(names).expired(&Retention { keep_from: at(40), replace_before: at(40), foreign });
    assert_eq!(expired, [log(20, 30), full(30)]);
}

#[tokio::test]
async fn a_sweep_takes_what_no_root_names_and_spares_running_backups() {
    let world = World::new(1, "");
    let (series, history) = (&world.series, world.history(200, 50, 50));
    let abandoned = world.layer(&history, whole(), Window::copy(at(5))).await.unwrap();
    assert_eq!(sweep(series, &needed(series, at(50)).await.unwrap()).await, Ok(0), "there is no root yet");

    let mut roots = Vec::new();
    for name in [full(10), log(10, 20), full(20), log(20, 30), log(30, 40)] {
        let layer = world.layer(&history, whole(), name.window).await.unwrap();
        roots.push(series.commit(&Root::new(name, vec![layer], Bytes::new())).await.unwrap());
    }
    let running = world.layer(&history, whole(), Window::copy(at(35))).await.unwrap();
    world.bucket.objects().insert("shop/layers/notes.txt".to_string(), Bytes::new());

    let timeline = series.timeline().await.unwrap();
    assert_eq!(timeline.last_whole(&roots, roots[4].layers[0].id, at(35)), Some(at(30)));
    assert_eq!(timeline.last_whole(&roots, roots[2].layers[0].id, at(35)), Some(at(35)));
    series
        .delete_roots(&timeline.expired(&Retention { keep_from: at(25), ..Retention::default() }))
        .await
        .unwrap();
    assert!(sweep(series, &needed(series, at(35)).await.unwrap()).await.unwrap() > 0);

    let has = |part: &str| world.bucket.objects().keys().any(|path| path.contains(part));
    for gone in [abandoned, roots[0].layers[0], roots[1].layers[0]] {
        assert!(!has(&format!("{:016x}", gone.id)));
    }
    assert!(has("notes.txt"));

    let chain = series.timeline().await.unwrap().chain(at(38)).unwrap();
    let layers: Vec<_> =
        series.roots(&chain).await.unwrap().into_iter().flat_map(|root| root.layers).collect();
    assert_eq!(world.restore(&layers, &[whole()], 38).await, Ok(scan(&history, &[whole()], 38)));
    assert_eq!(world.restore(&[running], &[whole()], 35).await, Ok(scan(&history, &[whole()], 35)));

    world.bucket.objects().insert(format!("shop/roots/{}", full(20)), Bytes::new());
    assert_eq!(needed(series, at(35)).await.unwrap_err().root(), Some(full(20)));
}
