//! The generated definitions are what the chart carries. `UPDATE=1` writes them.

use std::path::Path;

#[test]
fn the_chart_has_the_definitions_of_these_types() {
    let path = Path::new("../helm/meridian/files/crds.yaml");
    let generated = crds::definitions();
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(path, &generated).unwrap();
    }
    let there = std::fs::read_to_string(path).unwrap_or_default();
    assert!(there == generated, "{} is old: run `make generate`", path.display());
}
