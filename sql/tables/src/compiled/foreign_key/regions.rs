//! The children of keys in all regions: this process reads those at home, and tasks read the others.

use super::changes::{Changes, Event};
use super::children;
use super::keys::KeyValues;
use super::link::{Link, Scope, Side};
use super::task::{self, Answer, Task, Work};
use super::updates::{Effects, may_move};
use crate::error::SqlResult;
use futures::future::try_join_all;
use txn::Ticket;

/// The number of a key that a child has. Other regions hear of the keys only if no child at home has one.
///
/// # Errors
/// As reads of the transaction.
pub async fn find(scope: &Scope, link: &Link, side: Side, keys: &[KeyValues]) -> SqlResult<Option<usize>> {
    let (far, near): (Vec<_>, Vec<_>) =
        link.child.domiciles().into_iter().partition(|d| task::is_needed(scope, link, *d));
    for domicile in near {
        if let Some(number) = children::find_in(scope, link, domicile, side, keys).await? {
            return Ok(Some(number));
        }
    }

    let tasks: Vec<_> =
        far.into_iter().map(|domicile| Task { link, domicile, work: Work::FindChild, side }).collect();
    let answers = try_join_all(tasks.iter().map(|task| task.send_keys(scope, keys))).await?;
    Ok(answers.into_iter().flat_map(|answer| answer.numbers).min().map(|number| number as usize))
}

/// As `children::act_in`, in one region after the other.
///
/// # Errors
/// As `children::act_in`.
pub async fn act(
    scope: &Scope,
    link: &Link,
    event: Event,
    keys: &[KeyValues],
    effects: &mut Effects,
) -> SqlResult<()> {
    // A task moves no row to another partition, so this process fetches such rows if they may travel.
    let fetches =
        effects.arrivals.is_some() && may_move(scope, link, event) && !task::is_confined(scope, link);

    for domicile in link.child.domiciles() {
        if task::is_needed(scope, link, domicile) && !fetches {
            let task = Task { link, domicile, work: work_of(event), side: Side::Parent };
            take_over(task.send_keys(scope, keys).await?, &mut effects.changes)?;
        } else {
            children::act_in(scope, link, domicile, event, keys, effects).await?;
        }
    }
    Ok(())
}

/// As `act`, for keys that an earlier task has parked.
///
/// # Errors
/// As `act`.
pub async fn act_on_parked(
    scope: &Scope,
    link: &Link,
    event: Event,
    tickets: &[Ticket],
    changes: &mut Changes,
) -> SqlResult<()> {
    let answers = task::send_parked(scope, link, work_of(event), Side::Parent, tickets).await?;
    answers.into_iter().try_for_each(|answer| take_over(answer, changes))
}

fn work_of(event: Event) -> Work {
    match event {
        Event::Delete => Work::OnDelete,
        Event::Update => Work::OnUpdate,
    }
}

fn take_over(answer: Answer, changes: &mut Changes) -> SqlResult<()> {
    changes.lists().zip(answer.changes).try_for_each(|(list, packed)| list.append_packed(&packed))
}
