//! Looks up built-in functions as a database of one version of PostgreSQL sees them. The registries hold the rows of all versions.

use crate::function::{Aggregate, Function};
use crate::postgres_version::PostgresVersion;
use crate::table_functions::TableFunction;
use crate::{aggregates, functions, table_functions, window};

impl PostgresVersion {
    pub fn functions(self, name: &str) -> Vec<&'static Function> {
        functions::by_name(name).iter().copied().filter(|row| self.has(row.oid)).collect()
    }

    pub fn aggregates(self, name: &str) -> Vec<&'static Aggregate> {
        aggregates::by_name(name).iter().copied().filter(|row| self.has(row.oid)).collect()
    }

    pub fn table_functions(self, name: &str) -> Vec<&'static TableFunction> {
        table_functions::by_name(name).iter().copied().filter(|row| self.has(row.oid)).collect()
    }

    /// Whether a built-in function of any kind has this name.
    pub fn has_function(self, name: &str) -> bool {
        !self.functions(name).is_empty()
            || !self.aggregates(name).is_empty()
            || !self.table_functions(name).is_empty()
            || window::by_name(name).next().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Release, operators};

    /// Otherwise a database of 15 would lose a function, or the version gate would let a new one pass.
    #[test]
    fn a_built_in_that_15_lacks_is_new() {
        let scalars = functions::all().map(|row| (row.oid, row.name, row.since));
        let all = scalars
            .chain(aggregates::all().map(|row| (row.oid, row.name, row.since)))
            .chain(table_functions::all().map(|row| (row.oid, row.name, row.since)))
            .chain(operators::all().map(|row| (row.oid, row.name, row.since)));
        for (oid, name, since) in all {
            assert!(PostgresVersion::V15.has(oid) || since >= Release::V0_10, "{name} has OID {oid}");
        }
    }

    #[test]
    fn each_version_sees_its_own_rows() {
        let [old, new] = PostgresVersion::ALL;
        assert!(!old.has_function("pg_get_sequence_data") && new.has_function("pg_get_sequence_data"));

        let [before, after] = [old, new].map(|version| version.table_functions("pg_get_publication_tables"));
        assert_eq!((before.len(), after.len()), (1, 1));
        assert_ne!(before[0].args, after[0].args);
    }
}
