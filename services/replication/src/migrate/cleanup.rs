//! `meridian migrate cleanup`: ends a migration, before or after the cut-over.

use super::cron;
use super::error::Result;
use super::fence::{self, Blockers};
use super::server::{Migration, Server, Side};
use super::state::{Role, States};
use super::stream::Stream;

/// Stops replication, and removes the migration's objects from the primary. The other database stays closed, so that a stray client
/// cannot lose writes in it.
pub async fn cleanup(migration: &Migration) -> Result<()> {
    let mut source = migration.lock(Side::Source).await?;
    let mut target = migration.lock(Side::Target).await?;
    let states = States::read_even_if_split(&mut source, &mut target).await?;
    if states.is_split() {
        fence::retire(&mut target).await?;
        migration
            .output
            .line("The source was opened by force. Writes that the target has taken since exist only there.");
    }
    let states = States::read(&mut source, &mut target).await?;
    let is_subscribed = Stream::new(&mut source, &mut target, &states.id).exists().await?;
    match states.roles {
        (Some(Role::HandingOver), _) | (_, Some(Role::HandingOver)) => return Err(states.refusal()),
        // The primary is some other database, which would keep its slot.
        (Some(Role::Standby), None) => return Err(states.refusal()),
        (None, Some(_)) if is_subscribed => return Err(states.refusal()),
        _ => {}
    }

    for (server, role) in [(&mut source, states.roles.0), (&mut target, states.roles.1)] {
        match role {
            Some(Role::Paused) => {
                cron::resume(migration, server).await?;
                fence::open(server).await?;
            }
            // An interrupted `retire` may not have added the triggers.
            Some(Role::Retired) => fence::install(server).await?,
            Some(Role::Loading | Role::Standby) => server.change(&Role::Retired.update()).await?,
            _ => {}
        }
    }
    let mut stream = Stream::new(&mut source, &mut target, &states.id);
    stream.remove().await?;
    stream.reverse().remove().await?;

    for (server, role) in [(&mut source, states.roles.0), (&mut target, states.roles.1)] {
        match role {
            Some(Role::Primary | Role::Paused) => remove_state(server).await?,
            Some(_) => migration.output.line(&format!("The {} stays closed for writes.", server.name())),
            None => {}
        }
    }
    migration.output.line("The migration has ended.");
    Ok(())
}

/// Removes the triggers and the schema of a migration from an open database.
pub(super) async fn remove_state(server: &mut Server) -> Result<()> {
    fence::remove(server).await?;
    let sql = "DROP SCHEMA meridian_migrate CASCADE";
    server.say(sql);
    fence::alter(server, sql, Blockers::Spare).await
}
