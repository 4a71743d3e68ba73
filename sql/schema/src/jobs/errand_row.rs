//! Files the row of an errand, or finds the one that an earlier worker has filed.

use super::claim::{self, Claimable};
use catalog::job::Errand;
use catalog::reserved;
use kv::{DomicileId, Key, Timestamp};
use prost::Message;
use tables::error::SqlResult;
use txn::{Db, TxnError};

/// The first of several regions is the rows' home, where a pass is cheapest. The others leave a free errand to it for this long,
/// which exceeds the interval at which an idle router looks for errands.
const HEAD_START_NS: u64 = 4_000_000_000;

/// Returns the key and the row of an errand for the routers of `regions`. Several regions share one row, so its claim keeps them from
/// working at the same time, and one continues where another has died.
pub fn addressed_to(regions: &[String], mut errand: Errand, now: Timestamp) -> (Key, Errand) {
    if regions.len() > 1 {
        (errand.regions, errand.claim_expiration) = (regions.to_vec(), now);
    }
    (reserved::errand_key(&regions.join(","), errand.job_id, DomicileId(errand.domicile_id)), errand)
}

/// Whether a router of `region` may claim an errand now.
pub fn is_offered_to(region: &str, key: &Key, errand: &Errand, now: Timestamp) -> bool {
    let has_turn = match errand.regions.iter().position(|member| member == region) {
        None => errand.regions.is_empty() && reserved::errands_span(region).contains(key),
        Some(0) => true,
        Some(_) => errand.order.is_some() || now > errand.claim_expiration.add_ns(HEAD_START_NS),
    };
    has_turn && !errand.done && errand.is_free(now)
}

/// Returns the errand as it stands. It files `wanted` first, unless an earlier worker has done so in the same pass, or with the same order.
pub async fn ask(db: &Db, key: &Key, wanted: &Errand) -> SqlResult<Errand> {
    match db.cput(key.clone(), wanted.encode_to_vec(), None).await {
        Ok(()) => return Ok(wanted.clone()),
        Err(TxnError::ConditionFailed { .. }) => {}
        Err(error) => return Err(error.into()),
    }

    let replace = |errand: &mut Errand| {
        if !is_for(errand, wanted) {
            errand.clone_from(wanted);
        }
    };
    Ok(claim::change_row(db, key, None, replace).await?.unwrap_or_else(|| wanted.clone()))
}

/// As `ask`, for an errand that was asked for before.
pub async fn look(db: &Db, key: &Key, wanted: &Errand) -> SqlResult<Errand> {
    match claim::read_row(db, key.clone()).await? {
        Some(errand) if is_for(&errand, wanted) => Ok(errand),
        _ => ask(db, key, wanted).await,
    }
}

pub fn is_for(errand: &Errand, wanted: &Errand) -> bool {
    errand.read_at == wanted.read_at && errand.order == wanted.order && !errand.recalled
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILED: Timestamp = Timestamp { wall_ns: 1_000_000_000_000, logical: 0 };

    /// The regions that may claim an errand at some time after it was filed.
    fn takers(regions: &[&str], errand: Errand, after_ns: u64) -> Vec<&'static str> {
        let regions: Vec<String> = regions.iter().map(|region| (*region).to_owned()).collect();
        let (key, errand) = addressed_to(&regions, errand, FILED);
        let all = ["de", "fr", "us", "de,fr", ""].into_iter();
        all.filter(|region| is_offered_to(region, &key, &errand, FILED.add_ns(after_ns))).collect()
    }

    #[test]
    fn a_pass_is_offered_to_the_home_then_to_the_members_and_never_to_others() {
        assert_eq!(takers(&["de", "fr"], Errand::default(), 0), ["de"]);
        assert_eq!(takers(&["de", "fr"], Errand::default(), 2 * HEAD_START_NS), ["de", "fr"]);
        assert_eq!(takers(&["de"], Errand::default(), 2 * HEAD_START_NS), ["de"]);
    }

    #[test]
    fn an_order_is_offered_to_all_members_at_once() {
        let errand = Errand { order: Some("copy".into()), ..Default::default() };
        assert_eq!(takers(&["de", "fr"], errand, 0), ["de", "fr"]);
    }
}
