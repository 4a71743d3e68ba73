//! The progress of a migration, which each database stores in its schema `meridian_migrate`.
//!
//! ```text
//! Loading -> Standby -> Primary <-> Paused -> HandingOver -> Standby, or Retired without a way back
//! ```
//!
//! The step to `HandingOver` decides a cut-over. It commits in the database that gives up the writes, so a `Paused` database can
//! always be reopened, even while the other server is down.
//!
//! Only `cutover --back --force` opens a database without that step. Both may then be the primary, until the target is closed.

use super::error::{Error, Result};
use super::plain;
use super::server::Server;
use crate::client::literal;

/// The part that a database plays in its migration.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// `start` has not finished.
    Loading,
    Standby,
    /// The only role in which clients may write.
    Primary,
    Paused,
    HandingOver,
    /// It receives no more changes.
    Retired,
}

impl Role {
    const ALL: [Role; 6] =
        [Role::Loading, Role::Standby, Role::Primary, Role::Paused, Role::HandingOver, Role::Retired];

    fn name(self) -> &'static str {
        match self {
            Role::Loading => "loading",
            Role::Standby => "standby",
            Role::Primary => "primary",
            Role::Paused => "paused",
            Role::HandingOver => "handing over",
            Role::Retired => "retired",
        }
    }

    /// Whether clients may write, or may again after a failed cut-over.
    pub fn owns_writes(self) -> bool {
        matches!(self, Role::Primary | Role::Paused)
    }

    /// The statement that stores this role.
    pub fn update(self) -> String {
        format!("UPDATE meridian_migrate.state SET role = '{}'", self.name())
    }
}

pub(super) struct State {
    /// A random text that the two databases share.
    pub id: String,
    pub role: Role,
}

impl State {
    pub async fn new(server: &mut Server, role: Role) -> Result<State> {
        Ok(State { id: server.text("SELECT left(md5(gen_random_uuid()::text), 16)").await?, role })
    }

    /// The statements that create the schema with this state.
    pub fn definition(&self) -> String {
        format!(
            "CREATE SCHEMA meridian_migrate;
            CREATE TABLE meridian_migrate.state (id text PRIMARY KEY, role text NOT NULL);
            CREATE TABLE meridian_migrate.markers (token text PRIMARY KEY);
            INSERT INTO meridian_migrate.state VALUES ({}, '{}')",
            literal(&self.id),
            self.role.name()
        )
    }

    pub async fn read(server: &mut Server) -> Result<Option<State>> {
        if !server.is_true("SELECT to_regnamespace('meridian_migrate') IS NOT NULL").await? {
            return Ok(None);
        }
        let rows = server.run("SELECT id, role FROM meridian_migrate.state").await?;
        let state = rows.first().and_then(|row| {
            let role = Role::ALL.into_iter().find(|role| row.get(1) == Some(role.name()))?;
            Some(State { id: row.get(0)?.to_owned(), role })
        });
        let unknown = format!("meridian_migrate.state at the {} has no known role", server.name());
        state.map(Some).ok_or(Error::Refused(unknown))
    }
}

/// The state of both databases.
pub(super) struct States {
    /// Empty if neither has a state.
    pub id: String,
    /// In the order in which the servers were given.
    pub roles: (Option<Role>, Option<Role>),
    names: (&'static str, &'static str),
}

impl States {
    /// Fails unless the databases belong together, and only one of them accepts writes.
    pub async fn read(first: &mut Server, second: &mut Server) -> Result<States> {
        let states = States::read_even_if_split(first, second).await?;
        if states.is_split() {
            let text = "the source was opened by force, and the target is not closed, so clients may write to both\n\
                Run `meridian migrate cutover --back --force` again at once, which closes the target";
            return Err(Error::Refused(text.to_owned()));
        }
        Ok(states)
    }

    pub fn is_split(&self) -> bool {
        self.roles.0.is_some_and(Role::owns_writes) && self.roles.1.is_some_and(Role::owns_writes)
    }

    /// Also prepares the target's session for the kind of the migration.
    pub async fn read_even_if_split(first: &mut Server, second: &mut Server) -> Result<States> {
        let (one, other) = (State::read(first).await?, State::read(second).await?);
        if one.as_ref().zip(other.as_ref()).is_some_and(|(one, other)| one.id != other.id) {
            let text = "the two databases belong to different migrations; check --from and --to";
            return Err(Error::Refused(text.to_owned()));
        }
        plain::resume(first).await?;
        plain::resume(second).await?;

        let roles = (one.as_ref().map(|state| state.role), other.as_ref().map(|state| state.role));
        let id = one.or(other).map(|state| state.id).unwrap_or_default();
        Ok(States { id, roles, names: (first.name(), second.name()) })
    }

    /// The error of a command that does not apply in this state.
    pub fn refusal(&self) -> Error {
        let has = |role| self.roles.0 == role || self.roles.1 == role;
        let remedy = if has(Some(Role::HandingOver)) || has(Some(Role::Paused)) {
            "A cut-over is unfinished: run the same `meridian migrate cutover` again"
        } else if has(Some(Role::Retired)) && has(None) {
            "The retired database is left from an earlier migration, and has missed changes. Name another database, or drop it and create it again"
        } else if has(Some(Role::Retired)) {
            "A retired database has missed changes, so there is no way back to it. `meridian migrate out` makes a new way back to an empty database of PostgreSQL. A new migration needs `meridian migrate cleanup` and an empty target"
        } else if has(Some(Role::Loading)) || self.roles == (None, None) {
            "Run `meridian migrate start` to its end first, or `meridian migrate out` for a way back"
        } else if has(None) {
            "Check --from and --to. If the target was dropped, run `meridian migrate cleanup`"
        } else {
            "The application has been cut over. `meridian migrate cutover --back --verify` compares the tables while it goes back"
        };
        let [one, other] =
            [self.roles.0, self.roles.1].map(|role| role.map_or("in no migration", Role::name));
        Error::Refused(format!(
            "the {} is {one}, and the {} is {other}\n{remedy}",
            self.names.0, self.names.1
        ))
    }
}

/// The tables that only the target has: the relations of `--skip-table`, and the digests of the finished steps of `start`.
pub(super) const TARGET_TABLES: &str = "CREATE TABLE meridian_migrate.skipped (name text PRIMARY KEY);
    CREATE TABLE meridian_migrate.steps (digest text PRIMARY KEY)";

pub(super) async fn skipped(target: &mut Server) -> Result<Vec<String>> {
    target.texts("SELECT name FROM meridian_migrate.skipped").await
}
