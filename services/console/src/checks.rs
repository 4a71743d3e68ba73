//! The queries that say in words how the cluster is. The first page and `meridian status` both take them from `assets/checks.sql`.

const FILE: &str = include_str!("../assets/checks.sql");
const HEADING: &str = "\n-- check: ";

/// Its query gives the texts `level` (`error`, `warning`, `note` or `ok`) and `finding`.
pub struct Check {
    pub name: &'static str,
    pub sql: &'static str,
}

pub fn all() -> Vec<Check> {
    let sections = FILE.split(HEADING).skip(1).filter_map(|section| section.split_once('\n'));
    sections.map(|(name, sql)| Check { name, sql: sql.trim() }).collect()
}
