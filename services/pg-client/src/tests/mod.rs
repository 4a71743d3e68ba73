//! Tests against scripted servers. `scripts/replication/connections.py` has those against PostgreSQL.

mod config;
mod protocol;
mod tls;
