//! How similar two texts are: the share of their trigrams that both have.

use super::extract::{Trigram, Window, of_text};
use crate::error::{Host, Result};
use std::collections::HashMap;

/// Where the part of a text may begin and end that is compared with another text.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Bounds {
    Anywhere,
    WholeWords,
}

fn share(common: usize, first: usize, second: usize) -> f32 {
    if common == 0 { 0.0 } else { common as f32 / (first + second - common) as f32 }
}

/// From 0 to 1.
///
/// # Errors
/// `Interrupted`.
pub fn similarity(a: &str, b: &str, host: &dyn Host) -> Result<f32> {
    let (a, b) = (of_text(a, host)?, of_text(b, host)?);
    Ok(share(a.iter().filter(|trigram| b.binary_search(trigram).is_ok()).count(), a.len(), b.len()))
}

/// How many of a text's `count` trigrams another must have for a similarity of any kind to reach the threshold.
pub fn common_min(count: usize, threshold: f64) -> usize {
    (0..=count).find(|common| f64::from(share(*common, count, *common)) >= threshold).unwrap_or(count)
}

/// A trigram at its place in the longer text.
struct Step {
    /// The same for equal trigrams. Those of the sought text have the lowest.
    number: usize,
    begins_word: bool,
    ends_word: bool,
}

/// A run of steps.
#[derive(Clone, Copy)]
struct Run {
    start: usize,
    /// Its distinct trigrams, and those of them that are sought.
    distinct: usize,
    common: usize,
}

/// The similarity of `sought` and that part of `text` which fits it best. As in PostgreSQL the search is greedy: the part grows at
/// its end, and gives up its beginning for good once that pays.
///
/// # Errors
/// `Interrupted`.
pub fn word_similarity(sought: &str, text: &str, bounds: Bounds, host: &dyn Host) -> Result<f32> {
    let sought = of_text(sought, host)?;
    let (steps, numbers) = steps(&sought, text, host)?;
    let is_sought = |step: &Step| step.number < sought.len();
    let merit = |run: Run| share(run.common, sought.len(), run.distinct);

    let first = if bounds == Bounds::Anywhere { steps.iter().position(is_sought) } else { Some(0) };
    let mut run = Run { start: first.unwrap_or(steps.len()), distinct: 0, common: 0 };
    let (mut last_places, mut best) = (vec![None::<usize>; numbers], 0.0_f32);
    for (end, step) in steps.iter().enumerate().skip(run.start) {
        if last_places[step.number].replace(end).is_none_or(|last| last < run.start) {
            run.distinct += 1;
            run.common += usize::from(is_sought(step));
        }
        if !(if bounds == Bounds::Anywhere { is_sought(step) } else { step.ends_word }) {
            continue;
        }

        host.spend(4 * (end - run.start))?;
        let mut shorter = run;
        for dropped in &steps[run.start..=end] {
            if (bounds == Bounds::Anywhere || dropped.begins_word) && merit(shorter) > merit(run) {
                run = shorter;
            }
            if last_places[dropped.number] == Some(shorter.start) {
                shorter.distinct -= 1;
                shorter.common -= usize::from(is_sought(dropped));
            }
            shorter.start += 1;
        }
        best = best.max(merit(run));
    }
    Ok(best)
}

/// The trigrams of a text in their order, and how many numbers they and the sought ones have.
fn steps(sought: &[Trigram], text: &str, host: &dyn Host) -> Result<(Vec<Step>, usize)> {
    let mut numbers: HashMap<Trigram, usize> = sought.iter().copied().zip(0..).collect();
    let (mut window, mut steps) = (Window::new(), Vec::new());
    for c in text.chars().chain([' ']) {
        host.spend(16)?;
        let begins_word = window.is_between_words();
        let Some(trigram) = window.push(c) else { continue };
        let next = numbers.len();
        let number = *numbers.entry(trigram).or_insert(next);
        steps.push(Step { number, begins_word, ends_word: window.is_between_words() });
    }
    Ok((steps, numbers.len()))
}
