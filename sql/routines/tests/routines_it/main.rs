//! Bodies against a small host. `meridian/tests/sql/plpgsql*.slt` runs them against the real one.

mod host;
mod language;
mod wants;
mod syntax;
