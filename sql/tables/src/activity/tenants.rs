//! What a router tells of the tenants that its statements have worked for.

use prost::Message;

/// Periods begin at the same times in all routers.
pub const PERIOD_MICROS: i64 = 60_000_000;

/// Of the statements that have succeeded in one period.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct Counts {
    #[prost(uint64, tag = 1)]
    pub statements: u64,
    #[prost(uint64, tag = 2)]
    pub reads: u64,
    #[prost(uint64, tag = 3)]
    pub rows: u64,
    /// From their starts to their ends, with what cells did for them and with their waits.
    #[prost(uint64, tag = 4)]
    pub busy_micros: u64,
}

impl std::ops::Add for Counts {
    type Output = Counts;

    fn add(self, other: Counts) -> Counts {
        Counts {
            statements: self.statements + other.statements,
            reads: self.reads + other.reads,
            rows: self.rows + other.rows,
            busy_micros: self.busy_micros + other.busy_micros,
        }
    }
}

#[derive(Clone, PartialEq, Message)]
pub struct TenantLoad {
    #[prost(uint64, tag = 1)]
    pub router_id: u64,
    #[prost(string, tag = 2)]
    pub router_region: String,
    #[prost(uint32, tag = 3)]
    pub database_id: u32,
    /// One of its group.
    #[prost(uint32, tag = 4)]
    pub table_id: u32,
    /// Absent: it must stay in the router's region.
    #[prost(string, optional, tag = 5)]
    pub tenant: Option<String>,
    #[prost(message, required, tag = 6)]
    pub this_period: Counts,
    #[prost(message, required, tag = 7)]
    pub last_period: Counts,
    /// For how long both have been counted.
    #[prost(uint64, tag = 8)]
    pub counted_micros: u64,
}
