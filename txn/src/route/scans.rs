//! Many forward scans under one limit: one message for each range, one range after the other, until the limit is met.
//! Scans are served in their own order, so a range gets several messages if they are not sorted.

use super::{
    distributor::{Distributor, Limits, Sent, Target},
    retry::Call,
    split::{self, Gathered, Piece},
};
use kv::{
    Header, KvError, Reply, Request,
    reply::{ReplyUnion, ScanReply},
};

impl Distributor {
    pub(super) async fn send_scans(
        &self,
        call: &Call,
        header: &Header,
        scans: &[Request],
        mut left: Limits,
        gathered: &mut Gathered,
    ) -> Result<(), KvError> {
        let unread = |scan: &Request| ScanReply { rows: Vec::new(), resume: Some(scan.span()) };
        let mut pages: Vec<ScanReply> = scans.iter().map(unread).collect();

        while !left.met && pages.iter().any(|page| page.resume.is_some()) {
            let (targets, groups): (Vec<Target>, _) =
                self.group(call, rest_of(scans, &pages)).await?.into_iter().unzip();
            for (group, pieces) in runs(groups) {
                let Sent::Reply(mut reply) =
                    self.send_to(call, &targets[group], &left.header(header), &pieces).await?
                else {
                    break;
                };
                call.reset();
                add_rows(&mut pages, &pieces, std::mem::take(&mut reply.replies), &mut left)?;
                gathered.add(&[], reply)?;
                if left.met {
                    break;
                }
            }
        }

        for (index, page) in pages.into_iter().enumerate() {
            gathered.add_reply(index, Reply::Scan(page));
        }
        Ok(())
    }
}

/// The pieces in the order of their scans, neighbours of the same group together, with the number of that group.
fn runs(groups: Vec<Vec<Piece>>) -> Vec<(usize, Vec<Piece>)> {
    let numbered = groups.into_iter().enumerate();
    let mut all: Vec<_> =
        numbered.flat_map(|(group, pieces)| pieces.into_iter().map(move |p| (group, p))).collect();
    all.sort_by_key(|(_, piece)| piece.index);

    let mut runs: Vec<(usize, Vec<Piece>)> = Vec::new();
    for (group, piece) in all {
        match runs.last_mut() {
            Some((last, pieces)) if *last == group => pieces.push(piece),
            _ => runs.push((group, vec![piece])),
        }
    }
    runs
}

/// What is still to be read.
fn rest_of(scans: &[Request], pages: &[ScanReply]) -> Vec<Piece> {
    let rest = scans.iter().zip(pages).enumerate().filter_map(|(index, (scan, page))| {
        Some(Piece { index, request: split::with_span(scan, page.resume.clone()?) })
    });
    rest.collect()
}

/// Adds the replies of one range to their pages.
fn add_rows(
    pages: &mut [ScanReply],
    pieces: &[Piece],
    replies: Vec<ReplyUnion>,
    left: &mut Limits,
) -> Result<(), KvError> {
    let mut replies = replies.into_iter();
    for piece in pieces {
        let Some(Reply::Scan(found)) = replies.next().and_then(|r| r.reply) else {
            return Err(KvError::bug("a scan was not answered by rows"));
        };

        // A piece that has come before an earlier one of its scan is read again in its turn.
        let (page, part) = (&mut pages[piece.index], piece.request.span());
        let Some(rest) = page.resume.take_if(|rest| rest.start == part.start) else { continue };

        left.take(&found.rows);
        left.met |= found.resume.is_some();
        page.resume = split::resume_of(&rest, false, found.resume.as_ref(), &part);
        page.rows.extend(found.rows);
    }
    Ok(())
}
