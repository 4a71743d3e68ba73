//! A fault that the simulation must find: routers hide their open transactions, so no change waits for the users of the old version.
//!
//! The simulated relay decodes their answers by messages that lack the list of users. The product has no switch for it.

use kv::Bytes;
use prost::Message;

#[derive(Clone, PartialEq, Message)]
struct RouterAnswer {
    #[prost(message, optional, tag = "110")]
    catalog: Option<CatalogAnswer>,
}

#[derive(Clone, PartialEq, Message)]
struct CatalogAnswer {
    #[prost(uint64, tag = "1")]
    incarnation: u64,
    #[prost(uint64, tag = "2")]
    version: u64,
    #[prost(message, required, tag = "4")]
    clock: kv::ClockTimestamp,
}

pub fn hide_users(payload: &mut Bytes) {
    let answer = RouterAnswer::decode(payload.clone()).unwrap();
    if answer.catalog.is_some() {
        *payload = answer.encode_to_vec().into();
    }
}
