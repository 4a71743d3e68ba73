//! Finds references to pages of the manual, in Markdown and in code, and checks that each page and heading exists.

use std::path::Path;

/// Returns the targets of a page's links and images, except those on other sites. They are relative to the page.
pub fn in_markdown(page: &str) -> Vec<String> {
    let prose = prose_lines(page).map(|line| line.split('`').step_by(2).collect::<String>());

    let mut targets = Vec::new();
    for line in prose {
        for (opening, closing) in [("](", ')'), (" src=\"", '"'), (" srcset=\"", '"')] {
            let found = line.split(opening).skip(1).filter_map(|rest| rest.split(closing).next());
            targets.extend(found.filter(|target| !target.contains("://")).map(str::to_owned));
        }
    }
    targets
}

/// Returns the pages that a hint, an alert, a comment or a script names by their path from the root of the repository.
pub fn in_code(text: &str) -> Vec<String> {
    let is_in_path = |c: char| c.is_ascii_alphanumeric() || "/-_.#".contains(c);
    let paths = text.match_indices("docs/").filter_map(|(at, _)| text[at..].split(|c| !is_in_path(c)).next());
    paths.filter(|path| path.contains(".md")).map(|path| path.trim_end_matches('.').to_owned()).collect()
}

/// Whether a link in the file `from` leads to a file, and to a heading if it names one.
pub fn resolves(from: &Path, target: &str) -> bool {
    let (name, heading) = target.split_once('#').unwrap_or((target, ""));
    let file = if name.is_empty() { from.to_owned() } else { from.with_file_name(name) };
    if heading.is_empty() {
        return file.exists();
    }
    std::fs::read_to_string(file).is_ok_and(|page| anchors(&page).any(|anchor| anchor == heading))
}

/// Turns headings into anchors as GitHub does.
fn anchors(page: &str) -> impl Iterator<Item = String> {
    prose_lines(page).filter(|line| line.starts_with('#')).map(|line| {
        let heading = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        heading.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
    })
}

fn prose_lines(page: &str) -> impl Iterator<Item = &str> {
    let mut is_code = false;
    page.lines().filter(move |line| {
        is_code ^= line.trim_start().starts_with("```");
        !is_code
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_and_headings_are_read_outside_code() {
        let page =
            "## The `a_b` view, again\n[`x`](x.md#y) `f[1](2)` [z](https://z)\n```sh\n# [no](no.md)\n```";
        assert_eq!(in_markdown(page), ["x.md#y"]);
        assert_eq!(anchors(page).collect::<Vec<_>>(), ["the-a_b-view-again"]);
        assert_eq!(in_code("See docs/README.md. Not docs/pictures."), ["docs/README.md"]);
    }

    #[test]
    fn a_missing_page_or_heading_does_not_resolve() {
        let readme = crate::workspace::root().join("README.md");
        assert!(resolves(&readme, "ARCHITECTURE.md#architecture"));
        assert!(!resolves(&readme, "ARCHITECTURE.md#missing") && !resolves(&readme, "missing.md"));
    }
}
