//! SHOW statements that are queries over the catalog: written as SQL here, so that they bind, describe and run like any other.

use super::ast::StatementKind;
use super::ddl::ObjectName;
use super::literals::quoted;
use super::parser::Parser;
use crate::error::Result;

/// The condition that `column` holds the OID of this table or index, or of one of its partitions.
fn is_within(column: &str, name: &ObjectName) -> String {
    let oid = format!("{}::regclass", quoted(&name.quoted()));
    format!("({column} = {oid} OR {column} IN (SELECT relid::oid FROM pg_partition_tree({oid})))")
}

impl Parser<'_> {
    /// The query of a SHOW statement, if it is one of these.
    pub fn show_query(&mut self) -> Result<Option<StatementKind>> {
        let sql = if self.eat_all(&["show", "regions"]) {
            self.show_regions()?
        } else if self.eat_all(&["show", "super", "regions"]) {
            format!(
                "SELECT database_name, super_region_name, regions, survival_goal, has_own_goal, leaving \
                 FROM meridian_catalog.super_regions WHERE database_name = {} ORDER BY super_region_name",
                self.shown_database()?
            )
        } else if self.eat_all(&["show", "survival", "goal"]) {
            format!(
                "SELECT name AS database, survival_goal FROM meridian_catalog.databases WHERE name = {}",
                self.shown_database()?
            )
        } else if self.eat_all(&["show", "policy", "modules"]) {
            "SELECT name, kind, owner, bytes, sha256, settings, used_by FROM meridian_catalog.policy_modules \
             WHERE database = current_database() ORDER BY name"
                .to_owned()
        } else if self.eat_all(&["show", "clock"]) {
            "SELECT kind, id, region, earliest, latest, error_ms, source, trouble FROM meridian_catalog.clocks ORDER BY kind, id"
                .to_owned()
        } else if self.eat_all(&["show", "hot", "ranges"]) {
            "SELECT range_id, database, table_name, index_name, leaseholder, cpu_ms_per_second, reads_per_second, \
             writes_per_second, pattern, remedy FROM meridian_catalog.hot_ranges ORDER BY cpu_ms_per_second DESC, range_id"
                .to_owned()
        } else if self.eat_all(&["show", "placement"]) {
            self.show_placement()?
        } else if self.eat_all(&["show", "ranges"]) {
            self.show_ranges()?
        } else {
            return Ok(None);
        };
        let mut parsed = super::parse(&sql)?;
        debug_assert_eq!(parsed.len(), 1, "{sql}");
        Ok(parsed.pop().map(|statement| statement.kind))
    }
    /// `[FROM DATABASE [d]]` as an expression: the current one unless named.
    fn shown_database(&mut self) -> Result<String> {
        if self.eat_all(&["from", "database"]) && self.is_name() {
            return self.named_database();
        }
        Ok("current_database()".to_owned())
    }
    fn named_database(&mut self) -> Result<String> {
        let name = quoted(&self.name()?);
        // Asking for a privilege on it fails if it does not exist.
        Ok(format!("(SELECT {name} WHERE has_database_privilege({name}, 'CONNECT') IS NOT NULL)"))
    }
    fn show_regions(&mut self) -> Result<String> {
        const CLUSTER: &str = "SELECT region, array_agg(DISTINCT zone ORDER BY zone) AS zones FROM meridian_catalog.zones \
             GROUP BY region";
        if self.eat_all(&["from", "cluster"]) {
            return Ok(format!("{CLUSTER} ORDER BY region"));
        }
        if self.eat_all(&["from", "all", "databases"]) {
            let all = "SELECT name AS database_name, regions, primary_region FROM meridian_catalog.databases \
                 ORDER BY name";
            return Ok(all.to_owned());
        }
        if self.is("from") {
            let database = self.shown_database()?;
            return Ok(format!(
                "SELECT r.database, r.region, r.is_primary AS \"primary\", r.state, c.zones \
                 FROM meridian_catalog.regions r LEFT JOIN ({CLUSTER}) c ON c.region = r.region \
                 WHERE r.database = {database} ORDER BY r.is_primary DESC, r.region"
            ));
        }
        Ok(format!(
            "SELECT c.region, c.zones, \
             coalesce(array_agg(r.database ORDER BY r.database) FILTER (WHERE r.database IS NOT NULL), '{{}}') AS database_names, \
             coalesce(array_agg(r.database ORDER BY r.database) FILTER (WHERE r.is_primary), '{{}}') AS primary_region_of \
             FROM ({CLUSTER}) c LEFT JOIN meridian_catalog.regions r ON r.region = c.region \
             GROUP BY c.region, c.zones ORDER BY c.region"
        ))
    }
    fn show_placement(&mut self) -> Result<String> {
        let condition = if self.eat_all(&["for", "table"]) {
            is_within("table_id", &self.object_name()?)
        } else if self.eat_all(&["for", "database"]) {
            format!("database = {}", self.named_database()?)
        } else {
            "database = current_database()".to_owned()
        };
        Ok(format!(
            "SELECT table_name, kind, index_name, tenant, region, cell_class, copies, ranges, ranges_met, state, detail \
             FROM meridian_catalog.placement WHERE {condition} \
             ORDER BY table_name, kind <> 'table', kind, index_name, tenant_number, region"
        ))
    }
    fn show_ranges(&mut self) -> Result<String> {
        let mut condition = "database = current_database()".to_owned();
        if self.is("from") && (self.is_at(1, "table") || self.is_at(1, "index")) {
            let column = if self.is_at(1, "table") { "table_id" } else { "index_id" };
            self.pos += 2;
            let mut object = self.object_name()?;
            condition = is_within(column, &object);
            if self.eat_op("@") {
                condition = is_within("table_id", &object);
                object.name = self.name()?; // an index is in its table's schema
                condition += &format!(" AND {}", is_within("index_id", &object));
            }
        } else if self.is("from") {
            condition = format!("database = {}", self.shown_database()?);
        }
        let details = if self.eat_all(&["with", "details"]) {
            ", domicile, bytes, state, placement, witnesses"
        } else {
            ""
        };
        Ok(format!(
            "SELECT table_name, index_name, region, range_id, leaseholder, leaseholder_region, replicas, \
             replica_regions, start_key, end_key{details} \
             FROM meridian_catalog.table_ranges WHERE {condition} ORDER BY table_name, index_name, region, range_id"
        ))
    }
}
