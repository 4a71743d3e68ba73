//! How the operators of several Kubernetes clusters take turns: the rules of the row that holds their permits. Pure.
//!
//! ```text
//! steward     may change what all clusters share: SQL, the number of replicas, the version. Only with the newest manifest
//! disruption  may take a cell down, or begin to empty one. Granted in the order of a queue
//! ```
//! Both expire, so a lost cluster holds nobody up. A holder must stop using a permit well before its end: clocks differ, and the
//! registry needs some seconds to show that a cell has stopped.

use crate::admin::AdminError;
use crate::wire::{
    DisruptionClaim, Permit, PermitsRequest, PermitsRow, StewardClaim, permits_request::Claim,
};
use std::time::Duration;

pub const STEWARD_LASTS: Duration = Duration::from_secs(60);
pub const DISRUPTION_LASTS: Duration = Duration::from_secs(90);
/// A place in the queue is lost unless it is claimed again within this time.
const PLACE_LASTS: Duration = Duration::from_secs(30);
const QUEUE_MAX: usize = 64;
/// Of a holder's name, and of a digest.
const TEXT_BYTES_MAX: usize = 64;

/// # Errors
/// `Refused`: the request has no claim, or a text that the row has no room for.
pub fn check(request: &PermitsRequest) -> Result<(), AdminError> {
    let fits = |what: &str, text: &str| match text.len() {
        1..=TEXT_BYTES_MAX => Ok(()),
        bytes => Err(AdminError::Refused(format!("{what} has {bytes} bytes: give it 1 to {TEXT_BYTES_MAX}"))),
    };
    fits("the holder's name", &request.holder)?;
    match &request.claim {
        Some(Claim::Steward(claim)) => fits("the digest", &claim.digest),
        Some(Claim::Disruption(_)) => Ok(()),
        None => Err(AdminError::Refused("the request claims no permit that this cell knows".to_owned())),
    }
}

/// The row after a request. No permit in it has expired.
pub fn apply(mut row: PermitsRow, request: &PermitsRequest, now_ms: u64) -> PermitsRow {
    row.steward.take_if(|permit| permit.until_ms <= now_ms);
    row.disruption.take_if(|permit| permit.until_ms <= now_ms);
    row.queue.retain(|place| place.until_ms > now_ms);

    match &request.claim {
        Some(Claim::Steward(claim)) => claim_steward(&mut row, &request.holder, claim, now_ms),
        Some(Claim::Disruption(claim)) => claim_disruption(&mut row, &request.holder, claim, now_ms),
        None => {}
    }
    row
}

/// Whether a claim is made with the newest manifest that the row knows.
pub fn is_newest(row: &PermitsRow, claim: &StewardClaim) -> bool {
    row.revision == claim.revision && row.digest == claim.digest
}

fn claim_steward(row: &mut PermitsRow, holder: &str, claim: &StewardClaim, now_ms: u64) {
    // The parts of a manifest arrive one after the other. Only within one cluster is it known which state is the later one.
    if claim.revision > row.revision || (claim.revision == row.revision && row.author == holder) {
        (row.revision, row.digest, row.author) = (claim.revision, claim.digest.clone(), holder.to_owned());
    }

    let is_eligible = claim.is_wanted && is_newest(row, claim);
    row.steward = match row.steward.take() {
        Some(other) if other.holder != holder => Some(other),
        Some(own) if is_eligible || claim.is_working => Some(renewed(own, STEWARD_LASTS, now_ms)),
        None if is_eligible => Some(granted(holder, STEWARD_LASTS, now_ms)),
        _ => None,
    };
    if is_eligible && row.steward.as_ref().is_some_and(|steward| steward.holder == holder) {
        holder.clone_into(&mut row.author);
    }
}

fn claim_disruption(row: &mut PermitsRow, holder: &str, claim: &DisruptionClaim, now_ms: u64) {
    if !claim.is_wanted {
        row.queue.retain(|place| place.holder != holder);
        row.disruption.take_if(|permit| permit.holder == holder && permit.until_ms == claim.seen_until_ms);
        return;
    }

    let place = row.queue.iter().position(|place| place.holder == holder);
    row.disruption = match row.disruption.take() {
        Some(own) if own.holder == holder => Some(renewed(own, DISRUPTION_LASTS, now_ms)),
        None if row.queue.is_empty() || place == Some(0) => {
            row.queue.retain(|place| place.holder != holder);
            Some(granted(holder, DISRUPTION_LASTS, now_ms))
        }
        not_ours => {
            match place {
                Some(at) => row.queue[at].until_ms = end(PLACE_LASTS, now_ms),
                None if row.queue.len() < QUEUE_MAX => row.queue.push(granted(holder, PLACE_LASTS, now_ms)),
                None => {}
            }
            not_ours
        }
    };
}

fn granted(holder: &str, lasts: Duration, now_ms: u64) -> Permit {
    Permit { holder: holder.to_owned(), since_ms: now_ms, until_ms: end(lasts, now_ms) }
}

/// The end always moves on, also by a clock that is behind, so that it tells renewals apart.
fn renewed(permit: Permit, lasts: Duration, now_ms: u64) -> Permit {
    Permit { until_ms: end(lasts, now_ms).max(permit.until_ms + 1), ..permit }
}

fn end(lasts: Duration, now_ms: u64) -> u64 {
    now_ms + lasts.as_secs() * 1_000
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask(row: &mut PermitsRow, holder: &str, claim: Claim, second: u64) {
        let request = PermitsRequest { holder: holder.to_owned(), claim: Some(claim) };
        check(&request).unwrap();
        *row = apply(row.clone(), &request, second * 1_000);
    }

    fn manifest(revision: u64, digest: &str) -> StewardClaim {
        StewardClaim { revision, digest: digest.to_owned(), is_wanted: true, is_working: false }
    }

    /// Who is the steward afterwards.
    fn steward(row: &mut PermitsRow, holder: &str, claim: StewardClaim, second: u64) -> String {
        ask(row, holder, Claim::Steward(claim), second);
        row.steward.clone().unwrap_or_default().holder
    }

    /// Who holds the permit afterwards.
    fn want(row: &mut PermitsRow, holder: &str, second: u64) -> String {
        ask(row, holder, Claim::Disruption(DisruptionClaim { is_wanted: true, seen_until_ms: 0 }), second);
        row.disruption.clone().unwrap_or_default().holder
    }

    fn release(row: &PermitsRow) -> Claim {
        let seen_until_ms = row.disruption.clone().unwrap_or_default().until_ms;
        Claim::Disruption(DisruptionClaim { is_wanted: false, seen_until_ms })
    }

    #[test]
    fn a_steward_stays_until_it_falls_silent() {
        let row = &mut PermitsRow::default();
        assert_eq!(steward(row, "eu", manifest(1, "a"), 0), "eu");
        assert_eq!(steward(row, "us", manifest(1, "a"), 30), "eu");
        assert_eq!(steward(row, "eu", manifest(1, "a"), 50), "eu");
        assert_eq!(steward(row, "us", manifest(1, "a"), 109), "eu");
        assert_eq!(steward(row, "us", manifest(1, "a"), 110), "us");
        assert_eq!(steward(row, "us", StewardClaim { is_wanted: false, ..manifest(1, "a") }, 111), "");
    }

    #[test]
    fn an_older_manifest_ends_its_work_and_never_gets_the_permit_again() {
        let row = &mut PermitsRow::default();
        steward(row, "eu", manifest(1, "a"), 0);
        assert_eq!(steward(row, "us", manifest(2, "b"), 1), "eu");
        assert_eq!(steward(row, "eu", StewardClaim { is_working: true, ..manifest(1, "a") }, 2), "eu");
        assert_eq!(steward(row, "eu", manifest(1, "a"), 3), "");
        assert_eq!(steward(row, "us", manifest(2, "b"), 4), "us");
        assert_eq!(steward(row, "eu", StewardClaim { is_working: true, ..manifest(1, "a") }, 999), "");
        assert_eq!((row.revision, row.digest.as_str()), (2, "b"));
    }

    #[test]
    fn within_a_revision_only_the_steward_s_manifest_moves_on() {
        let row = &mut PermitsRow::default();
        steward(row, "us", StewardClaim { is_wanted: false, ..manifest(1, "a") }, 0);
        assert_eq!(steward(row, "eu", manifest(1, "a"), 1), "eu");
        assert_eq!(steward(row, "eu", manifest(1, "b"), 2), "eu");
        assert_eq!(steward(row, "us", manifest(1, "a"), 999), "", "its manifest may be the older one");
        assert_eq!(steward(row, "us", manifest(1, "b"), 999), "us");
    }

    #[test]
    fn disruptions_take_turns_in_the_order_of_their_claims() {
        let row = &mut PermitsRow::default();
        assert_eq!(["eu", "us", "ap"].map(|holder| want(row, holder, 0)), ["eu"; 3]);

        let claim = release(row);
        ask(row, "eu", claim, 1);
        assert_eq!(["eu", "ap", "us"].map(|holder| want(row, holder, 2)), ["", "", "us"]);
        assert_eq!(want(row, "eu", 91), "us");
        assert_eq!(want(row, "eu", 92), "eu", "the holder and the first in the queue are gone");
    }

    #[test]
    fn a_release_that_comes_after_a_renewal_has_no_effect() {
        let row = &mut PermitsRow::default();
        want(row, "eu", 5);
        let late = release(row);
        want(row, "eu", 5);
        ask(row, "eu", late, 6);
        assert_eq!(want(row, "us", 6), "eu");
    }

    #[test]
    fn a_request_that_does_not_fit_the_row_is_refused() {
        let claim = || Some(Claim::Steward(manifest(1, "a")));
        for request in [
            PermitsRequest { holder: String::new(), claim: claim() },
            PermitsRequest { holder: "e".repeat(65), claim: claim() },
            PermitsRequest { holder: "eu".to_owned(), claim: Some(Claim::Steward(manifest(1, ""))) },
            PermitsRequest { holder: "eu".to_owned(), claim: None },
        ] {
            assert!(matches!(check(&request), Err(AdminError::Refused(_))), "{request:?}");
        }
    }
}
