//! The console: pages for a browser, and the few calls by which they run SQL.
//!
//! ```text
//! outcome     what a statement has answered, as the pages get it
//! connection  a PostgreSQL client on a stream in memory
//! execution   runs one statement, read-only if the page asks for that
//! log_ins     who is logged in, with the sessions of each
//! statements  runs those of panels, within a deadline, and those of the editor
//! export      streams all rows of a statement
//! assets      the files of the pages, which lie in the binary
//! checks      the queries that say what is wrong; `meridian status` runs them too
//! guard       which requests are answered, and the headers of every answer
//! api         from a request to its answer
//! server      sockets and TLS
//! ```
//! It is only a SQL client of its own router, so it has no rights of its own and names none of our other crates. The pages and their
//! SQL are in `assets/`.

mod outcome;
mod connection;
mod execution;
mod log_ins;
mod statements;
mod export;
mod assets;
pub mod checks;
mod guard;
mod api;
mod server;

pub use api::Console;
pub use connection::{Credentials, SqlPort};
pub use server::{ProxyHeader, TlsSource, serve};
