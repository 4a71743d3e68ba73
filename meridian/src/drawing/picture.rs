//! Writes placed boxes as SVG. Every text of the plan passes `escaped`.

use super::layout::{self, BOX_WIDTH, LINE_HEIGHT, PADDING, Placed, Style};
use super::operator::Operator;
use std::fmt::{self, Write};

const MARGIN: usize = 20;
const GATEWAY_COLOUR: &str = "#eef0f3";
/// Pale, so that the text stays readable. Each box also says in words who computes it.
const COLOURS: [&str; 6] = ["#dbeafe", "#dcfce7", "#fef3c7", "#f3e8ff", "#ffe4e6", "#cffafe"];
const STYLES: &str = "text { font: 12px 'DejaVu Sans Mono', Menlo, Consolas, monospace; fill: #1f2937 }
.title { font-weight: bold }
.figures { fill: #4b5563; font-style: italic }
text.crossing { fill: #b91c1c; font-weight: bold }
rect.operator { stroke: #6b7280 }
path { fill: none; stroke: #6b7280; stroke-width: 1.5 }
path.crossing { stroke: #b91c1c; stroke-width: 3; stroke-dasharray: 5 3 }";

/// The picture of a plan.
pub fn svg(root: &Operator) -> String {
    let mut out = String::new();
    write(&layout::place(root), &mut out).expect("a string takes all that is written");
    out
}

fn write(boxes: &[Placed<'_>], out: &mut String) -> fmt::Result {
    let width = boxes.iter().map(|placed| placed.left).max().unwrap_or(0) + BOX_WIDTH + 2 * MARGIN;
    let height = boxes.iter().map(Placed::bottom).max().unwrap_or(0) + 2 * MARGIN;
    let size = format!(r#"width="{width}" height="{height}""#);
    writeln!(out, r#"<svg xmlns="http://www.w3.org/2000/svg" {size} viewBox="0 0 {width} {height}">"#)?;
    writeln!(out, "<title>Query plan</title>\n<style>\n{STYLES}\n</style>")?;
    writeln!(out, r#"<rect {size} fill="white"/><g transform="translate({MARGIN} {MARGIN})">"#)?;

    let mut workers = Vec::new();
    for placed in boxes {
        placed.inputs.iter().try_for_each(|input| write_edge(&boxes[*input], placed, out))?;
        write_box(placed, colour(&placed.operator.computed_by, &mut workers), out)?;
    }

    // The root's rows go to the gateway too.
    if let Some(root) = boxes.last().filter(|root| root.operator.crosses.is_some()) {
        writeln!(out, r#"<path class="crossing" d="M{} 0 v-{MARGIN}"/>"#, root.middle())?;
    }
    writeln!(out, "</g></svg>")
}

fn colour<'p>(worker: &'p str, known: &mut Vec<&'p str>) -> &'static str {
    if worker.is_empty() || worker == "gateway" {
        return GATEWAY_COLOUR;
    }
    let at = known.iter().position(|other| *other == worker).unwrap_or_else(|| {
        known.push(worker);
        known.len() - 1
    });
    COLOURS[at % COLOURS.len()]
}

fn write_edge(from: &Placed<'_>, to: &Placed<'_>, out: &mut String) -> fmt::Result {
    let class = if from.operator.crosses.is_some() { r#" class="crossing""# } else { "" };
    let (x, y, halfway) = (from.middle(), from.top, usize::midpoint(from.top, to.bottom()));
    writeln!(out, r#"<path{class} d="M{x} {y} V{halfway} H{} V{}"/>"#, to.middle(), to.bottom())
}

fn write_box(placed: &Placed<'_>, colour: &str, out: &mut String) -> fmt::Result {
    let Placed { left, top, .. } = placed;
    let whole: Vec<_> = layout::texts(placed.operator).iter().map(|(_, text)| escaped(text)).collect();
    writeln!(out, "<g><title>{}</title>", whole.join("\n"))?;
    let size = format!(r#"width="{BOX_WIDTH}" height="{}""#, placed.height());
    writeln!(out, r#"<rect class="operator" x="{left}" y="{top}" {size} rx="6" fill="{colour}"/>"#)?;

    for (at, (style, line)) in placed.lines.iter().enumerate() {
        let class = match style {
            Style::Title => "title",
            Style::Detail => "detail",
            Style::Figures => "figures",
            Style::Crossing => "crossing",
        };
        let (x, y) = (left + PADDING, top + PADDING + at * LINE_HEIGHT + LINE_HEIGHT * 3 / 4);
        writeln!(out, r#"<text class="{class}" x="{x}" y="{y}">{}</text>"#, escaped(line))?;
    }
    writeln!(out, "</g>")
}

/// Text for the content of an element. XML has no way to write most control characters.
fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '\t' | '\n' | '\r' => out.push(' '),
            '\0'..' ' | '\u{fffe}' | '\u{ffff}' => out.push(char::REPLACEMENT_CHARACTER),
            c => out.push(c),
        }
    }
    out
}
