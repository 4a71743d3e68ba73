//! What a fragment is told of its exchanges, what it answers, and how its pages are asked for.
//!
//! ```text
//! delivery   destination, bounds, timing, claims of each shuffle that it reads, output
//! answer     figures, keys read, outbox, pages of each partition, bytes of all, the first page, perhaps why it is refused
//! request    outbox, kind, partition, page
//! ```

use crate::distribute::{Claim, Delivery, Output, PARTITIONS_MAX, Terms};
use crate::explain::{Figures, Timing};
use crate::wire::bytes::{Reader, Writer};
use kv::key::{IndexId, TableId};
use kv::{DomicileId, StoreId};
use std::collections::BTreeMap;

const TIMINGS: [Option<Timing>; 3] = [None, Some(Timing::Off), Some(Timing::On)];

pub(super) fn put_delivery(out: &mut Writer, delivery: &Delivery) -> Option<()> {
    out.bytes(delivery.destination.as_bytes());
    out.number(delivery.first_page_bytes as u64);
    out.number(delivery.memory_bytes as u64);
    out.choice(&TIMINGS, delivery.timing)?;

    out.number(delivery.received.len() as u64);
    for claims in &delivery.received {
        out.number(claims.len() as u64);
        for Claim { domicile, store, outbox, partition, pages } in claims {
            let numbers = [domicile.0.into(), store.0, *outbox, *partition as u64, *pages as u64];
            numbers.into_iter().for_each(|number| out.number(number));
        }
    }

    match &delivery.output {
        Output::Rows => out.number(0),
        Output::States => out.number(1),
        Output::Summary(_) => out.number(3),
        Output::Shuffle { keys, partitions } => {
            out.number(2);
            out.scalars(keys)?;
            out.number(*partitions as u64);
        }
    }
    Some(())
}

/// `width`: the columns of the fragment's top.
pub(super) fn take_delivery(input: &mut Reader<'_>, width: usize) -> Option<Delivery> {
    let claim = |input: &mut Reader<'_>| {
        let (domicile, store) = (DomicileId(input.number()?), StoreId(input.number()?));
        Some(Claim {
            domicile,
            store,
            outbox: input.number()?,
            partition: input.number()?,
            pages: input.number()?,
        })
    };
    input.columns = width;
    Some(Delivery {
        destination: input.text()?.to_owned(),
        first_page_bytes: input.number()?,
        memory_bytes: input.number()?,
        timing: input.choice(&TIMINGS)?,
        received: input.list(|input| input.list(claim))?,
        output: match input.number::<u8>()? {
            0 => Output::Rows,
            1 => Output::States,
            2 => Output::Shuffle {
                keys: input.scalars()?,
                partitions: input.number().filter(|partitions| (1..=PARTITIONS_MAX).contains(partitions))?,
            },
            3 => Output::Summary(Terms::UNKNOWN),
            _ => return None,
        },
    })
}

/// What a cell answers when a fragment is complete.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Answer {
    /// By `Rel::number`, if they were asked for.
    pub figures: Vec<(u32, Figures)>,
    /// Rows and entries that it has read of each index, if figures were asked for.
    pub keys_read: BTreeMap<(TableId, IndexId), u64>,
    /// Where the cell keeps the other pages; 0: there are none.
    pub outbox: u64,
    /// How many these are, for each partition.
    pub pages: Vec<usize>,
    /// Of all pages.
    pub bytes: u64,
    /// Empty in a shuffle.
    pub first_page: Vec<u8>,
    /// Why a summary stays in its region. The answer then holds nothing else.
    pub refusal: Option<String>,
}

impl Answer {
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Writer::default();
        out.number(self.figures.len() as u64);
        for (number, figures) in &self.figures {
            let Figures { loops, rows, startup_ns, total_ns, peak_bytes, spilled_bytes } = *figures;
            let numbers = [(*number).into(), loops, rows, startup_ns, total_ns, peak_bytes, spilled_bytes];
            numbers.into_iter().for_each(|number| out.number(number));
        }

        out.number(self.keys_read.len() as u64);
        for ((table, index), keys) in &self.keys_read {
            [(*table).into(), (*index).into(), *keys].into_iter().for_each(|number| out.number(number));
        }

        out.number(self.outbox);
        out.numbers(self.pages.iter().map(|pages| *pages as u64));
        out.number(self.bytes);
        out.bytes(&self.first_page);
        self.refusal.iter().for_each(|reason| out.bytes(reason.as_bytes()));
        out.0
    }

    /// `None`: the bytes are malformed.
    pub fn decode(bytes: &[u8]) -> Option<Answer> {
        let figures = |input: &mut Reader<'_>| -> Option<(u32, Figures)> {
            let (number, loops, rows) = (input.number()?, input.number()?, input.number()?);
            let (startup_ns, total_ns) = (input.number()?, input.number()?);
            let (peak_bytes, spilled_bytes) = (input.number()?, input.number()?);
            Some((number, Figures { loops, rows, startup_ns, total_ns, peak_bytes, spilled_bytes }))
        };
        let of_index = |input: &mut Reader<'_>| -> Option<((TableId, IndexId), u64)> {
            Some(((input.number()?, input.number()?), input.number()?))
        };
        let mut input = Reader::new(bytes);
        let answer = Answer {
            figures: input.list(figures)?,
            keys_read: input.list(of_index)?.into_iter().collect(),
            outbox: input.number()?,
            pages: input.list(Reader::number)?,
            bytes: input.number()?,
            first_page: input.bytes()?.to_vec(),
            refusal: if input.is_empty() { None } else { Some(input.text()?.to_owned()) },
        };
        input.is_empty().then_some(answer)
    }
}

/// What is asked of an outbox. Each request renews its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    Page { partition: usize, number: usize },
    Keep,
    Release,
}

impl Request {
    pub fn encode(self, outbox: u64) -> Vec<u8> {
        let numbers = match self {
            Request::Page { partition, number } => [outbox, 0, partition as u64, number as u64],
            Request::Keep => [outbox, 1, 0, 0],
            Request::Release => [outbox, 2, 0, 0],
        };
        let mut out = Writer::default();
        numbers.into_iter().for_each(|number| out.number(number));
        out.0
    }

    /// With its outbox. `None`: the bytes are malformed.
    pub fn decode(bytes: &[u8]) -> Option<(u64, Request)> {
        let mut input = Reader::new(bytes);
        let (outbox, kind): (u64, usize) = (input.number()?, input.number()?);
        let page = Request::Page { partition: input.number()?, number: input.number()? };
        Some((outbox, *[page, Request::Keep, Request::Release].get(kind)?))
    }
}
