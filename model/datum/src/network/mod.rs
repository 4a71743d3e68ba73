//! Network addresses: the values of inet and cidr, and those of macaddr and macaddr8 (manual 8.9).

mod inet;
pub(crate) mod inet_text;
pub(crate) mod mac;

pub use inet::Inet;
