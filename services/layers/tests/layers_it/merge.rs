//! A merge gives the rows that a scan would have given, or an error.

use crate::world::{DOMICILE, KEY, World, at, row_key, rows_between, scan, seeds, version, whole};
use kv::{DomicileId, Span, key};
use layers::memory::Faults;
use layers::{Depth, Error, ErrorKind, LayerWriter, Stack, Window, check};
use runtime::Entropy;

#[tokio::test]
async fn layers_that_overlap_in_keys_and_time_merge_to_every_moment() {
    for seed in seeds(6) {
        let world = World::new(seed, ["", KEY][seed as usize % 2]);
        let history = world.history(500, 120, 60);
        let windows = [
            Window::copy(at(10)),
            Window::history(at(10), at(20)),
            Window::history(at(20), at(25)),
            Window::history(at(15), at(40)),
            Window::copy(at(30)),
            Window::newest(at(35), at(50)),
            Window::history(at(50), at(60)),
        ];

        let mut layers = Vec::new();
        for window in windows {
            let cut = row_key(world.entropy.below(120));
            for span in [Span::new(whole().start, cut.clone()), Span::new(cut, whole().end)] {
                let layer = world.layer(&history, span, window).await.unwrap();
                assert_eq!(
                    check(&world.series, &layer, Depth::Decode).await.unwrap().versions,
                    layer.versions
                );
                layers.push(layer);
            }
        }

        let some = vec![rows_between(70, 90), Span::point(row_key(50)), rows_between(3, 50)];
        for moment in 5..=62 {
            let spans = if moment % 2 == 0 { vec![whole()] } else { some.clone() };
            let restored = world.restore(&layers, &spans, moment).await;
            if (10..=40).contains(&moment) || (50..=60).contains(&moment) {
                assert_eq!(restored, Ok(scan(&history, &spans, moment)), "seed {seed}, moment {moment}");
            } else {
                assert!(matches!(restored, Err(Error::Gap { .. })), "seed {seed}, moment {moment}");
            }
        }
    }
}

#[tokio::test]
async fn more_layers_than_the_cache_holds_merge_in_small_pages_through_a_failing_bucket() {
    let world = World::new(1, KEY);
    let history = world.history(900, 300, 100);
    let mut layers = vec![world.layer(&history, whole(), Window::copy(at(1))).await.unwrap()];
    for from in 1..100 {
        layers.push(world.layer(&history, whole(), Window::history(at(from), at(from + 1))).await.unwrap());
    }
    let expected = scan(&history, &[whole()], 100);
    assert_eq!(world.restore(&layers, &[whole()], 100).await.as_ref(), Ok(&expected));

    // Each second call meets faults, and the next one goes on.
    let mut rows = Stack::load(&world.series, &layers).await.unwrap().rows(vec![whole()], at(100));
    let (mut table, mut failures) = (Vec::new(), 0);
    for failures_percent in [5, 0].into_iter().cycle() {
        world.bucket.set_faults(Faults { failures_percent, ..Faults::default() });
        match rows.next().await {
            Ok(Some(mut page)) => table.append(&mut page.rows),
            Ok(None) => break,
            Err(error) => {
                assert_eq!(error.kind(), ErrorKind::Transient);
                failures += 1;
            }
        }
    }
    assert!(failures > 0);
    assert_eq!(table, expected);
}

#[tokio::test]
async fn a_copy_hides_rows_that_left_without_a_deletion() {
    let world = World::new(1, "");
    let before = [version(1, 5, Some("erased")), version(2, 12, Some("erased too"))];
    let after = [version(3, 2, Some("ingested into the past"))];
    let layers = [
        world.layer(&before, whole(), Window::copy(at(10))).await.unwrap(),
        world.layer(&before, whole(), Window::history(at(10), at(30))).await.unwrap(),
        world.layer(&after, whole(), Window::copy(at(20))).await.unwrap(),
    ];

    assert_eq!(world.restore(&layers, &[whole()], 19).await, Ok(scan(&before, &[whole()], 19)));
    assert_eq!(world.restore(&layers, &[whole()], 25).await, Ok(scan(&after, &[whole()], 25)));
}

#[tokio::test]
async fn cuts_lie_between_files_and_a_span_without_a_layer_is_a_gap() {
    let world = World::new(1, "");
    let history = world.history(400, 400, 10);
    let layers = [world.layer(&history, rows_between(0, 400), Window::copy(at(10))).await.unwrap()];
    let stack = Stack::load(&world.series, &layers).await.unwrap();

    let cuts = stack.cuts(&[rows_between(0, 400)], at(10), 2_000).unwrap();
    assert!(cuts.len() >= 2 && cuts.is_sorted_by(|a, b| a < b), "{cuts:?}");
    let gap = Error::Gap { span: rows_between(400, 401), at: at(10) };
    assert_eq!(stack.cuts(&[rows_between(0, 401)], at(10), 2_000), Err(gap));
    assert_eq!([400, 401].map(|end| stack.covers(&rows_between(0, end), at(10))), [true, false]);
}

#[tokio::test]
async fn a_writer_takes_nothing_of_another_domicile_or_time() {
    let world = World::new(1, "");
    let writer = |domicile| LayerWriter::new(&world.series, domicile, Window::history(at(10), at(20)));
    for (domicile, wall_ns) in [(DomicileId(17), 15), (DOMICILE, 10), (DOMICILE, 21)] {
        let pushed = writer(domicile).push(vec![version(1, wall_ns, Some("x"))]).await;
        assert!(matches!(pushed, Err(Error::BadLayer { .. })));
    }

    let mut abroad = writer(DOMICILE);
    abroad.cover(key::domicile_span(DomicileId(17)));
    assert!(matches!(abroad.finish().await, Err(Error::BadLayer { .. })));
    assert!(world.bucket.objects().is_empty());
}

#[tokio::test]
async fn a_layer_that_has_lost_a_file_is_never_finished() {
    let world = World::new(1, "");
    let mut writer = LayerWriter::new(&world.series, DOMICILE, Window::history(at(0), at(10)));
    world.bucket.set_faults(Faults { bytes_max: Some(10), ..Faults::default() });
    assert_eq!(writer.push(world.history(100, 100, 10)).await.unwrap_err().kind(), ErrorKind::Refused);

    world.bucket.set_faults(Faults::default());
    writer.push(world.history(100, 100, 10)).await.unwrap();
    assert!(writer.is_full());
    assert!(matches!(writer.finish().await, Err(Error::BadLayer { .. })));
}
