//! The client's messages: the simple and extended query protocols, COPY, and the rows that go back.

pub(super) mod connection;
pub(super) mod extended;
pub(super) mod postponed;
pub(super) mod copy;
pub(super) mod row_output;
pub(super) mod replication;
