//! What a cell tells of its leases with each heartbeat. It names tables and indexes and no key, so it may cross any border.
//!
//! A *cost* is processor time in microseconds for each second. It is measured for evaluation, and estimated for network and replication.

/// How the requests of a range lie among its keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum Pattern {
    /// There are too few samples to tell.
    Unknown = 0,
    /// A cut would divide them.
    Spread = 1,
    /// Most go to one key.
    OneKey = 2,
    /// Most go to an end of an index, which moves on.
    OneEnd = 3,
    /// Most would cross any cut.
    Straddling = 4,
}

#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct CellLoad {
    /// Of all its leases.
    #[prost(uint64, tag = "1")]
    pub cost_us: u64,
    /// The costliest of them, in falling order.
    #[prost(message, repeated, tag = "2")]
    pub hot: Vec<RangeLoad>,
    /// Some of its ranges that could be merged into their left neighbours. They take turns.
    #[prost(uint64, repeated, tag = "3")]
    pub mergeable: Vec<u64>,
    /// The share of the last 30 seconds in which requests queued for a processor, and for the disk. Since release 0.10.
    #[prost(uint32, tag = "1090")]
    pub cpu_queue_percent: u32,
    #[prost(uint32, tag = "1091")]
    pub disk_queue_percent: u32,
    /// The cell's machine, or a CPU limit that it shares, has lately had no idle processor, whichever processes use them.
    #[prost(bool, tag = "1092")]
    pub is_machine_full: bool,
    /// The cell uses more than half of the processors that it may use. Two such cells cannot be competing for the same ones.
    #[prost(bool, tag = "1093")]
    pub has_own_cpu: bool,
}

/// All figures are for one second.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct RangeLoad {
    #[prost(uint64, tag = "1")]
    pub range_id: u64,
    /// At the leaseholder.
    #[prost(uint64, tag = "2")]
    pub cost_us: u64,
    /// At each other replica.
    #[prost(uint64, tag = "3")]
    pub follower_cost_us: u64,
    /// Batches that were not replicated.
    #[prost(uint64, tag = "4")]
    pub reads: u64,
    #[prost(uint64, tag = "5")]
    pub writes: u64,
    #[prost(enumeration = "Pattern", tag = "6")]
    pub pattern: i32,
    /// Where most requests begin; 0: it is not known.
    #[prost(uint32, tag = "7")]
    pub table_id: u32,
    #[prost(uint32, tag = "8")]
    pub index_id: u32,
    /// The share of one core that the range's replication uses at the leaseholder, and that its apply uses. Since release 0.10.
    #[prost(uint32, tag = "1090")]
    pub replication_percent: u32,
    #[prost(uint32, tag = "1091")]
    pub apply_percent: u32,
    /// The most frequent `Header::gateway_store` among the batches of clients. Since release 0.10.
    #[prost(uint64, tag = "20")]
    pub gateway_store: u64,
    /// Its share of these batches, or 0 if there are too few samples to tell.
    #[prost(uint32, tag = "21")]
    pub gateway_percent: u32,
}

impl CellLoad {
    pub fn queue_percent(&self) -> u32 {
        self.cpu_queue_percent.max(self.disk_queue_percent)
    }
}

impl RangeLoad {
    /// The load of the range's busier task. Neither task can use more than one core.
    pub fn task_percent(&self) -> u32 {
        self.replication_percent.max(self.apply_percent)
    }
}
