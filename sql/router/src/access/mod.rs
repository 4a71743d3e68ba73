//! Authentication: which proof a client must give under the cluster's login rules, and the checks of those proofs.
//!
//! ```text
//! tokens    verifies a JSON Web Token against a set of keys
//! keys      keeps the keys of one provider current
//! policy    the rules of one version of the catalog, compiled, and their verdicts
//! exchange  the messages in which a client gives its password or token
//! proxy     the PROXY header, in which a load balancer names the client's address
//! ```
//! `catalog::access` has the syntax of the rules, and `proto::clients` verifies certificates. `auth` turns a login into a session.

mod tokens;
mod keys;
mod policy;
mod exchange;
pub mod proxy;

pub(crate) use exchange::{Refusal, authenticate, wrong_password};
pub use keys::{KeyAccess, KeyFetcher, KeyStatus};
pub use policy::Policies;
pub(crate) use policy::{CONTENTS_HINT, Client, Login, Request, can_become_superuser};
