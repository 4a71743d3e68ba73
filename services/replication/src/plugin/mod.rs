//! The output plug-ins `pgoutput` and `test_decoding`, which turn a change stream into messages for the sender and the SQL functions.

mod options;
mod table;
mod pgoutput_format;
mod text_format;
mod messages;

pub use messages::{Decoder, Item, Messages, Output};
pub use options::{PGOUTPUT, TEST_DECODING, boolean, check_distinct, check_name};
