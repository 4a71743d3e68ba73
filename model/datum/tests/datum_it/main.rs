//! PostgreSQL 15's own answers (`tests/oracle/*.txt`, written by `generate.sh` from `cases/`) against ours.

mod oracle;
mod collations;
mod encodings;
mod json;
mod network;
mod patterns;
mod range_values;
mod releases;
mod shapes;
