//! Where the boxes of a plan lie. Each leaf has a column of its own, and every other operator stands above the middle of its inputs.

use super::operator::Operator;

/// In pixels, for a font of fixed width.
pub(super) const BOX_WIDTH: usize = 340;
pub(super) const LINE_HEIGHT: usize = 16;
pub(super) const PADDING: usize = 10;
const COLUMN_GAP: usize = 24;
const ROW_GAP: usize = 30;
const LINE_CHARS: usize = 44;
/// Of one text. The rest is in the box's tooltip.
const LINES_MAX: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Style {
    Title,
    Detail,
    Figures,
    Crossing,
}

pub(super) struct Placed<'p> {
    pub operator: &'p Operator,
    pub lines: Vec<(Style, String)>,
    pub left: usize,
    pub top: usize,
    /// Places in the list of boxes.
    pub inputs: Vec<usize>,
}

impl Placed<'_> {
    pub fn height(&self) -> usize {
        self.lines.len() * LINE_HEIGHT + 2 * PADDING
    }

    pub fn bottom(&self) -> usize {
        self.top + self.height()
    }

    pub fn middle(&self) -> usize {
        self.left + BOX_WIDTH / 2
    }
}

/// All boxes, from the origin on.
pub(super) fn place(root: &Operator) -> Vec<Placed<'_>> {
    let mut boxes = Vec::new();
    add(root, 0, &mut 0, &mut boxes);
    boxes
}

fn add<'p>(operator: &'p Operator, top: usize, leaves: &mut usize, boxes: &mut Vec<Placed<'p>>) -> usize {
    let mut placed = Placed { operator, lines: lines(operator), left: 0, top, inputs: Vec::new() };
    let below = placed.bottom() + ROW_GAP;
    placed.inputs = operator.inputs.iter().map(|input| add(input, below, leaves, boxes)).collect();

    if let Some((first, last)) = placed.inputs.first().zip(placed.inputs.last()) {
        placed.left = usize::midpoint(boxes[*first].left, boxes[*last].left);
    } else {
        placed.left = *leaves * (BOX_WIDTH + COLUMN_GAP);
        *leaves += 1;
    }
    boxes.push(placed);
    boxes.len() - 1
}

/// All that a box says, uncut.
pub(super) fn texts(operator: &Operator) -> Vec<(Style, String)> {
    let mut texts = vec![(Style::Title, operator.title.clone())];
    texts.extend(operator.crosses.iter().map(|what| (Style::Crossing, format!("crosses {what}"))));
    texts.extend(operator.details.iter().map(|detail| (Style::Detail, detail.clone())));
    texts.extend([&operator.computed_by, &operator.figures].map(|text| (Style::Figures, text.clone())));
    texts
}

fn lines(operator: &Operator) -> Vec<(Style, String)> {
    let wrap = |(style, text): (Style, String)| wrapped(&text).into_iter().map(move |line| (style, line));
    texts(operator).into_iter().flat_map(wrap).collect()
}

fn wrapped(text: &str) -> Vec<String> {
    let (mut lines, mut rest) = (Vec::new(), text.trim());
    while !rest.is_empty() {
        // Signs from the CJK blocks on are twice as wide.
        let mut width = 0;
        let beyond = rest.char_indices().find(|(_, c)| {
            width += if *c < '\u{2e80}' { 1 } else { 2 };
            width >= LINE_CHARS
        });
        let Some((end, _)) = beyond else {
            lines.push(rest.to_owned());
            break;
        };
        if lines.len() + 1 == LINES_MAX {
            lines.push(format!("{}…", &rest[..end]));
            break;
        }

        let (line, after) = rest.split_at(rest[..end].rfind(' ').filter(|at| *at > end / 2).unwrap_or(end));
        lines.push(line.to_owned());
        rest = after.trim_start();
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    fn random(rng: &mut StdRng, depth: usize) -> Operator {
        let inputs = (0..rng.random_range(0..=depth.min(3))).map(|_| random(rng, depth - 1)).collect();
        let details =
            (0..rng.random_range(0..4)).map(|_| "größer 東京 x".repeat(rng.random_range(0..30))).collect();
        let (title, figures, computed_by) = ("Sort".to_owned(), String::new(), String::new());
        Operator { title, details, figures, computed_by, crosses: None, inputs }
    }

    #[test]
    fn no_two_boxes_overlap_and_no_line_leaves_its_box() {
        for seed in 0..50 {
            let root = random(&mut StdRng::seed_from_u64(seed), 5);
            let boxes = place(&root);
            for (at, a) in boxes.iter().enumerate() {
                assert!(a.lines.iter().all(|(_, line)| line.chars().count() <= LINE_CHARS), "seed {seed}");
                let is_apart = |b: &Placed<'_>| {
                    a.left.abs_diff(b.left) >= BOX_WIDTH || a.bottom() <= b.top || b.bottom() <= a.top
                };
                assert!(boxes[..at].iter().all(is_apart), "seed {seed}");
            }
        }
    }
}
