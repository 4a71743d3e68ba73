//! Tells the cells of this database from those of another with the same name and CA. Pure.
//!
//! The id is learnt from this Kubernetes cluster's own cells, and kept in the operator's Secret, which outlives the Database as the
//! volumes do. A repair keeps the id, and a restore goes into a cluster that has its own.

use crate::error::OperatorError;
use crate::names::Names;
use crate::secrets::CLUSTER_ID;
use proto::wire::StatusReply;

pub const OTHER_DATABASE: &str = "OtherDatabase";

/// `known`: this database's id, if it has been learnt.
pub fn is_foreign(known: Option<&str>, cell: &StatusReply) -> bool {
    cell.initialized && known.is_some_and(|id| id != hex::encode(&cell.cluster_id))
}

/// `own`: the address and the answer of each of this Kubernetes cluster's pods that has answered.
///
/// # Errors
/// `Missing`: one has another database. Orders and SQL might reach that, and its volume would look unused.
pub fn check(known: Option<&str>, own: &[(&str, &StatusReply)], names: &Names) -> Result<(), OperatorError> {
    let Some((address, cell)) = own.iter().find(|(_, cell)| is_foreign(known, cell)) else { return Ok(()) };

    let message = format!(
        "the cell at {address} belongs to database {}, and this one is {}, so nothing is changed: give that cell its own volume or an \
         empty one; or, to go on with the other database, remove the key {CLUSTER_ID} from Secret {}",
        hex::encode(&cell.cluster_id),
        known.unwrap_or_default(),
        names.operator_secret()
    );
    Err(OperatorError::Missing { reason: OTHER_DATABASE, message })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_of_another_database_stops_the_operator() {
        let names = Names { database: "shop".to_owned(), namespace: "default".to_owned() };
        let cell = |id: &[u8]| StatusReply {
            initialized: !id.is_empty(),
            cluster_id: id.to_vec().into(),
            ..Default::default()
        };
        let (ours, other, empty) = (cell(&[10]), cell(&[11]), cell(&[]));
        assert!(check(Some("0a"), &[("a", &ours), ("b", &empty)], &names).is_ok(), "an empty cell may join");
        assert!(check(None, &[("a", &other)], &names).is_ok(), "the id is yet to be learnt");

        let refusal = check(Some("0a"), &[("a", &ours), ("b", &other)], &names).unwrap_err().to_string();
        assert!(refusal.contains("database 0b, and this one is 0a"), "{refusal}");
        assert!(refusal.contains("clusterId from Secret shop-operator"), "{refusal}");
    }
}
