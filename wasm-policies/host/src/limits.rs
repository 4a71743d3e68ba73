//! What a module may use. Constants, not settings: a limit that differs between two processes is an answer that differs.

use std::time::Duration;

/// Bytes of a module as it is loaded.
pub const MODULE_BYTES_MAX: usize = 1 << 20;

/// Bytes of memory that one instance may have, its stack and static data included.
pub const MEMORY_BYTES_MAX: usize = 16 << 20;

/// Entries of all tables of function references of one instance.
pub const TABLE_ENTRIES_MAX: usize = 10_000;

/// Bytes of the calling thread's stack that a module may take. Callers need twice that to be left.
pub const STACK_BYTES_MAX: usize = 256 << 10;

/// Fuel is counted by instruction, and by byte where one instruction moves many: about a nanosecond each. A call gets this
/// much, and more for each row and each byte of its values.
pub const FUEL_PER_CALL: u64 = 1_000_000;
pub const FUEL_PER_ROW: u64 = 10_000;
pub const FUEL_PER_BYTE: u64 = 100;

/// Fuel to configure an instance, and for each of the module's self-tests.
pub const FUEL_SETUP: u64 = 100_000_000;

/// Fuel for a block of calls of a SQL function, however many they are. A block that runs out is cut, down to a single call.
pub const FUEL_OF_FUNCTIONS: u64 = 100_000_000;

/// The net below the fuel: how long any one call may take on the clock. Far above what the fuel permits on a machine that is
/// not overloaded, because this one is not deterministic.
pub const CALL_TIME_MAX: Duration = Duration::from_secs(2);

/// Lines that a module may log in the life of an instance, and bytes of each that are kept.
pub const LOG_LINES_MAX: usize = 100;
pub const LOG_LINE_BYTES_MAX: usize = 1_000;

/// Bytes of a reason that a module gives for a refusal; the rest is cut.
pub const REASON_BYTES_MAX: usize = 1_000;

/// Rows and bytes of values that go to a module at once. More is cut into blocks.
pub const BLOCK_ROWS_MAX: usize = 1_000;
pub const BLOCK_BYTES_MAX: usize = 1 << 20;

/// Bytes of one row's values that a policy may be asked about.
pub const ROW_BYTES_MAX: usize = 2 << 20;

/// Bytes of an answer, measured as the host keeps it.
pub const ANSWER_BYTES_MAX: usize = 4 << 20;

/// Words of each setting of a module that are looked up among columns and domiciles.
pub const SETTINGS_WORDS_MAX: usize = 1_000;

/// Columns that a policy may be asked about.
pub const COLUMNS_MAX: usize = 32;

/// Bytes of a shard key.
pub const KEY_BYTES_MAX: usize = 32;

/// Instances of a module that wait for a block, and below how many more are made.
pub const READY_MAX: usize = 16;
pub const READY_LOW: usize = 8;

/// One block of so many is asked about twice, to catch a module whose answers change.
pub const BLOCKS_PER_AUDIT: u32 = 64;
