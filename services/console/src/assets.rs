//! The files of the pages, which lie in the binary.

macro_rules! files {
    ($($name:literal),* $(,)?) => {
        &[$(($name, include_bytes!(concat!("../assets/", $name)).as_slice())),*]
    };
}

const FILES: &[(&str, &[u8])] = files![
    "checks.sql",
    "icon.svg",
    "index.html",
    "lib/api.js",
    "lib/cells.js",
    "lib/chart.js",
    "lib/code.js",
    "lib/csv.js",
    "lib/dom.js",
    "lib/editor-session.js",
    "lib/format.js",
    "lib/grid.js",
    "lib/homes.js",
    "lib/list.js",
    "lib/locality.js",
    "lib/panel.js",
    "lib/placement.js",
    "lib/plan.js",
    "lib/report.js",
    "lib/result.js",
    "lib/script.js",
    "lib/territories.js",
    "lib/widgets.js",
    "main.js",
    "pages/backups.js",
    "pages/cluster.js",
    "pages/editor.js",
    "pages/events.js",
    "pages/findings.js",
    "pages/jobs.js",
    "pages/load.js",
    "pages/log-in.js",
    "pages/map.js",
    "pages/replication.js",
    "pages/residency.js",
    "pages/sessions.js",
    "pages/statements.js",
    "pages/table-schema.js",
    "pages/table.js",
    "pages/tables.js",
    "pages/traffic.js",
    "styles/base.css",
    "styles/map.css",
    "styles/pages.css",
    "vendor/LICENSES.txt",
    "vendor/codemirror.js",
];

/// The content type and the content of the file at the path of a request.
pub fn find(path: &str) -> Option<(&'static str, &'static [u8])> {
    let wanted = if path == "/" { "index.html" } else { path.strip_prefix('/')? };
    let (name, content) = *FILES.iter().find(|(name, _)| *name == wanted)?;
    let content_type = match name.rsplit_once('.')?.1 {
        "html" => "text/html; charset=utf-8",
        "js" => "text/javascript; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "svg" => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    };
    Some((content_type, content))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    #[test]
    fn every_file_of_the_folder_is_served_and_nothing_else() {
        let root = Path::new("assets");
        let mut paths = vec![root.to_owned()];
        while let Some(path) = paths.pop() {
            if path.is_dir() {
                paths.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
                continue;
            }
            let name = path.strip_prefix(root).unwrap().display().to_string();
            assert_eq!(find(&format!("/{name}")).is_some(), !name.ends_with(".d.ts"), "FILES and {name}");
        }
        assert!(find("/").is_some() && find("/../Cargo.toml").is_none());
    }
}
