//! What the ready-made residency policies share. The modules themselves are beside this file, one in each.

use meridian_policy::{Aggregate, Settings};

/// Their results blend the rows of a group. `min` and `max` would show the value of one.
const BLENDING: [&str; 3] = ["count", "sum", "avg"];

/// What does not leave the region where its row lives.
///
/// | setting | what it says | default |
/// |---|---|---|
/// | `stay` | columns that queries do not carry out of their region; `*` for all | none |
/// | `aggregate` | columns whose counts, sums and averages may leave all the same | none |
/// | `aggregate_by` | columns of `stay` that may choose and group the rows of such aggregates | none |
/// | `group_size` | the least number of rows of a group in its region | 10 |
pub struct Stay {
    columns: Vec<String>,
    aggregated: Vec<String>,
    keys: Vec<String>,
    group_size: u32,
}

impl Stay {
    /// # Errors
    /// If `group_size` is no number of rows.
    pub fn take(settings: &mut Settings<'_>) -> Result<Stay, String> {
        let mut list = |name| settings.take_list(name).into_iter().map(String::from).collect::<Vec<_>>();
        let (columns, aggregated, keys) = (list("stay"), list("aggregate"), list("aggregate_by"));
        Ok(Stay {
            columns,
            aggregated,
            keys,
            group_size: settings.take_number("group_size", 10, 2..=1_000_000_000)?,
        })
    }

    /// # Errors
    /// If one of the columns has to stay.
    pub fn check(&self, columns: &[&str], source: &str) -> Result<(), String> {
        match columns.iter().find(|column| is_among(&self.columns, column)) {
            Some(column) => Err(["column ", column, " does not leave ", source].concat()),
            None => Ok(()),
        }
    }

    /// The least size of the aggregate's groups.
    ///
    /// # Errors
    /// If it has to stay.
    pub fn check_aggregate(&self, aggregate: Aggregate<'_>, source: &str) -> Result<u32, String> {
        if self.aggregated.is_empty() {
            return Err(["no aggregate leaves ", source].concat());
        }
        if !BLENDING.contains(&aggregate.function) {
            return Err([aggregate.function, " does not leave ", source, "; count, sum and avg do"].concat());
        }

        // Any other column in a product could give all rows but one the weight zero.
        if let Some(column) = aggregate.columns.iter().find(|column| !is_among(&self.aggregated, column)) {
            return Err(["no aggregate of column ", column, " leaves ", source].concat());
        }
        let is_kept = |key: &str| is_among(&self.columns, key) && !is_among(&self.keys, key);
        match aggregate.keys.iter().find(|key| is_kept(key)) {
            Some(key) => Err(["no aggregate by column ", key, " leaves ", source].concat()),
            None => Ok(self.group_size),
        }
    }
}

fn is_among(listed: &[String], column: &str) -> bool {
    listed.iter().any(|name| name == "*" || name == column)
}
