//! The children of keys in all regions: this process reads those at home, and tasks read the others.

use super::changes::{Changes, Event};
use super::children;
use super::fired::Fired;
use super::keys::{KeyList, KeyValues};
use super::link::{Link, Scope, Side};
use super::task::{self, Answer, Task, Work};
use super::updates::{Effects, may_move};
use crate::error::SqlResult;
use futures::future::try_join_all;
use kv::DomicileId;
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

/// As `children::act_in`, in one region after the other. It skips remote regions that have no child.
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
    // A task moves no row to another partition and fires no trigger, so this process fetches such rows if they may travel.
    let is_fired = effects.fired.as_ref().is_some_and(Fired::reads_rows);
    let is_wanted_here = is_fired || effects.arrivals.is_some() && may_move(scope, link, event);
    let fetches = |domicile: DomicileId| is_wanted_here && !task::is_confined(scope, link, domicile);

    let sends_no_action = is_fired || link.child.domiciles().into_iter().all(fetches);
    let childless =
        if sends_no_action { Vec::new() } else { Box::pin(without_children(scope, link, keys)).await? };
    for domicile in link.child.domiciles() {
        if childless.contains(&domicile) {
            continue;
        }
        if task::is_needed(scope, link, domicile) && !fetches(domicile) {
            let task = Task { link, domicile, work: work_of(event), side: Side::Parent };
            if let Some(fired) = effects.fired.as_ref().filter(|_| is_fired) {
                refuse_fired(scope, Task { work: Work::FindChild, ..task }, keys, fired).await?;
                continue;
            }
            take_over(task.send_keys(scope, keys).await?, &mut effects.changes)?;
        } else {
            children::act_in(scope, link, domicile, event, keys, effects).await?;
        }
    }
    Ok(())
}

/// Asks all remote domiciles at once, and returns those in which no child has one of the keys. An action there would cost a round
/// trip for each, and would make it part of the commit. Nobody is asked if the keys determine the domicile of their children.
async fn without_children(scope: &Scope, link: &Link, keys: &[KeyValues]) -> SqlResult<Vec<DomicileId>> {
    if keys.is_empty() || !link.child.spreads_keys() || !link.is_reversible() {
        return Ok(Vec::new());
    }

    // A search with the parent's types would lock the child for KEY SHARE, and two actions on that child could then deadlock.
    let keys: Vec<KeyValues> = keys.iter().filter_map(|key| link.as_child(Side::Parent, key)).collect();

    let mut far = link.child.domiciles();
    far.retain(|domicile| task::is_needed(scope, link, *domicile));
    let tasks: Vec<_> = far
        .into_iter()
        .map(|domicile| Task { link, domicile, work: Work::FindChild, side: Side::Child })
        .collect();
    let answers = try_join_all(tasks.iter().map(|task| task.send_keys(scope, &keys))).await?;
    let empty = tasks.iter().zip(answers).filter(|(_, answer)| answer.numbers.is_empty());
    Ok(empty.map(|(task, _)| task.domicile).collect())
}

/// Fails if the keys have a child where the task looks.
async fn refuse_fired(scope: &Scope, task: Task<'_>, keys: &[KeyValues], fired: &Fired) -> SqlResult<()> {
    let old_keys: Vec<KeyValues> = keys.iter().map(|key| key[..task.link.width()].to_vec()).collect();
    let has_child = !task.send_keys(scope, &old_keys).await?.numbers.is_empty();
    if has_child { Err(fired.refusal(task.link)) } else { Ok(()) }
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
    effects: &mut Effects,
) -> SqlResult<()> {
    let Some(fired) = effects.fired.as_ref().filter(|fired| !tickets.is_empty() && fired.reads_rows()) else {
        let answers = task::send_parked(scope, link, work_of(event), Side::Parent, tickets).await?;
        return answers.into_iter().try_for_each(|answer| take_over(answer, &mut effects.changes));
    };
    if tickets.iter().any(|ticket| task::is_confined(scope, link, ticket.domicile)) {
        return Err(fired.refusal(link));
    }

    for ticket in tickets {
        let (keys, _) = KeyList::unpack_all(event.width(link), &scope.txn.parked(*ticket).await?)?;
        act(scope, link, event, &keys, effects).await?;
    }
    Ok(())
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
