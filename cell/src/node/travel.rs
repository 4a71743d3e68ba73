//! Asks the policies of tables before rows leave the region where they live. The gateway has asked them, too; but it may go by an
//! older catalog, or have forgotten.
//!
//! Nearly all reads come from where their domicile is at home: they cost a look at what is known of it.

use super::Inner;
use kv::{
    BatchReply, BatchRequest, Bytes, DomicileDescriptor, DomicileId, Header, KvError, Reply, Request, Span,
    key::{self, TABLE_FIRST_USER},
    request::ColumnIds,
    travel::Journey,
};
use parking_lot::RwLock;
use std::{collections::BTreeMap, sync::Arc};

/// Where a domicile is at home.
#[derive(Clone)]
enum Home {
    Region(Arc<str>),
    /// In no region, or in all of them: its rows have no policy.
    Anywhere,
}

/// Of the domiciles of which rows were read here.
#[derive(Default)]
pub(super) struct Homes(RwLock<BTreeMap<DomicileId, Home>>);

impl Homes {
    pub fn learn(&self, domicile: &DomicileDescriptor) {
        let home = domicile.home().map_or(Home::Anywhere, |region| Home::Region(region.into()));
        self.0.write().insert(domicile.id(), home);
    }
}

/// What a request reads so that its reply shows it. Who names a key and gets no value hears only whether it is there; the keys of a
/// scan say what their columns hold.
fn shown(request: &Request, header: &Header) -> Option<Span> {
    let shows = match request {
        Request::Get(_) => header.shows_values(),
        Request::Scan(_) | Request::Changes(_) => true,
        // The outcome of an update tells of its row, even if the row is not returned.
        Request::Update(_) => true,
        Request::EndTxn(end) => end.one_phase && header.returns_row,
        _ => false,
    };
    shows.then(|| request.span())
}

impl Inner {
    /// Whether the gateway of a batch may have what it reads.
    ///
    /// # Errors
    /// `TravelRefused`; `Unavailable`: nobody could say. `InvalidRequest`: a client's scan goes over more than one index.
    pub(super) async fn check_travel(&self, batch: &BatchRequest) -> Result<(), KvError> {
        let (Some(policy), header) = (&self.config.travel, &batch.header) else { return Ok(()) };
        if !header.is_for_client() {
            return Ok(());
        }
        let malformed = |e: kv::DecodeError| KvError::invalid(e.to_string());
        // All of a batch lies in one range, and so in one domicile.
        let Some(first) = batch.iter().find_map(|r| shown(r, header)) else { return Ok(()) };
        let domicile = key::domicile_of(&first.start).map_err(malformed)?;
        if domicile == DomicileId::SYSTEM {
            return Ok(());
        }
        let home = match self.home_of(domicile).await {
            Some(Home::Anywhere) => return Ok(()),
            Some(Home::Region(region)) if *region == *header.gateway_region => return Ok(()),
            Some(Home::Region(region)) => region.to_string(),
            None => String::new(),
        };
        let mut asked = Vec::new();
        for span in batch.iter().filter_map(|r| shown(r, header)) {
            let (_, table, index, _) = key::split_prefix(&span.start).map_err(malformed)?;
            if !key::index_span(domicile, table, index).contains_span(&span) {
                return Err(KvError::invalid(format!(
                    "{span} is not of one index, as a client's scan must be"
                )));
            }
            if table < TABLE_FIRST_USER || asked.contains(&(table, index)) {
                continue;
            }
            asked.push((table, index));
            let journey = Journey {
                domicile,
                home: home.clone(),
                table,
                index,
                columns: match header.shows_values() {
                    true => header.columns.as_ref().map(|columns| columns.ids.clone()),
                    false => Some(Vec::new()),
                },
                destination: header.gateway_region.clone(),
                catalog_version: header.descriptor_version,
                read_ts: header.txn.as_ref().map_or(header.timestamp, |t| t.read_ts),
            };
            policy.check(journey).await?;
        }
        Ok(())
    }
    /// Leaves out of the rows of a reply what the gateway does not want.
    ///
    /// # Errors
    /// `InvalidRequest`: a value is no row.
    pub(super) fn trim(
        &self,
        mut reply: BatchReply,
        columns: Option<&ColumnIds>,
    ) -> Result<BatchReply, KvError> {
        let (Some(policy), Some(columns)) = (&self.config.travel, columns) else { return Ok(reply) };
        let trim = |value: &mut Bytes| {
            let kept = policy.keep_columns(value, &columns.ids);
            *value =
                kept.ok_or_else(|| KvError::invalid("columns are asked of what is no row of a table"))?;
            Ok::<(), KvError>(())
        };
        for reply in reply.replies.iter_mut().filter_map(|r| r.reply.as_mut()) {
            match reply {
                Reply::Get(read) => read.value.iter_mut().try_for_each(trim)?,
                Reply::Scan(page) => page.rows.iter_mut().map(|row| &mut row.value).try_for_each(trim)?,
                Reply::Changes(page) => {
                    let mut values =
                        page.versions.iter_mut().flat_map(|v| v.value.iter_mut().chain(&mut v.previous));
                    values.try_for_each(trim)?;
                }
                _ => {}
            }
        }
        Ok(reply)
    }
    /// `None`: not known, and whoever knows the policies must say.
    async fn home_of(&self, domicile: DomicileId) -> Option<Home> {
        let known = || self.homes.0.read().get(&domicile).cloned();
        if let Some(home) = known() {
            return Some(home);
        }
        // A region's domicile never moves. One that does, with its database's primary region, holds no rows with a policy.
        match self.read_domicile(domicile).await {
            Ok(Some(row)) => self.homes.learn(&row),
            Ok(None) => {}
            Err(error) => tracing::debug!(%domicile, %error, "where the domicile is at home is not known"),
        }
        known()
    }
}
