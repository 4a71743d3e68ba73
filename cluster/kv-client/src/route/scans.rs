//! Scans under one limit: one message for each range, one range after the other, until the limit is met.
//! Scans are served in their own order, so a range gets several messages if they are not sorted.
//! A scan with a program goes to its first range only, and so does a request for changes.

use super::{
    distributor::{Distributor, Sent, Target, pieces_of},
    retry::Call,
    split::{self, Gathered, Piece},
};
use kv::{
    BatchReply, Header, KvError, Reply, Request, Span,
    changes::Changes,
    reply::{ReplyUnion, ScanReply},
    request::Scan,
};

/// What is left of a batch's limits.
struct Limits {
    keys: u64,
    bytes: u64,
    /// The limit of each scan, which is never used up.
    span_keys: u64,
    met: bool,
}

impl Limits {
    fn header(&self, header: &Header) -> Header {
        Header { keys_max: self.keys, bytes_max: self.bytes, ..header.clone() }
    }

    /// Whether a scan has rows left, and has not reached its own limit.
    fn wants_more(&self, page: &ScanReply) -> bool {
        page.resume.is_some() && (self.span_keys == 0 || (page.rows.len() as u64) < self.span_keys)
    }

    fn take(&mut self, rows: &[kv::reply::Row]) {
        let bytes: usize = rows.iter().map(|r| r.key.len() + r.value.len()).sum();
        for (left, used) in [(&mut self.keys, rows.len() as u64), (&mut self.bytes, bytes as u64)] {
            if *left != 0 {
                *left = left.saturating_sub(used);
                self.met |= *left == 0;
            }
        }
    }
}

impl Distributor {
    /// Requests whose rows together are limited: one range after the other, in the scan's direction.
    pub(super) async fn send_limited(
        &self,
        call: &Call,
        header: &Header,
        requests: &[Request],
        gathered: &mut Gathered,
    ) -> Result<(), KvError> {
        let pieces: Vec<Piece> = pieces_of(requests);
        if let [(target, whole)] = &self.group(call, pieces).await?[..]
            && let Sent::Reply(reply) = self.send_to(call, target, header, whole).await?
        {
            return gathered.add(whole, reply);
        }

        // Several ranges would move the read timestamp to different times.
        let header = &Header { can_forward_read_ts: false, ..header.clone() };
        let mut left = Limits {
            keys: header.keys_max,
            bytes: header.bytes_max,
            span_keys: header.span_keys_max,
            met: false,
        };
        if requests.len() > 1 && requests.iter().all(|r| matches!(r, Request::Scan(s) if !s.reverse)) {
            return self.send_scans(call, header, requests, left, gathered).await;
        }

        for (index, request) in requests.iter().enumerate() {
            if !split::is_divisible(request) {
                if !left.met {
                    let piece = Piece { index, request: request.clone() };
                    self.send_pieces(call, &left.header(header), vec![piece], gathered).await?;
                } else {
                    return Err(KvError::invalid("a limit was met before a request that cannot be resumed"));
                }
                continue;
            }

            let whole = request.span();
            let reverse = matches!(request, Request::Scan(s) if s.reverse);
            let (mut rest, mut page) = (Some(whole.clone()), ScanReply::default());
            while let Some(span) = rest.clone().filter(|_| !left.met) {
                let (target, part) = self.first_part(call, &span, reverse).await?;
                let piece = [Piece { index, request: split::with_span(request, part.clone()) }];
                let Sent::Reply(mut reply) =
                    self.send_to(call, &target, &left.header(header), &piece).await?
                else {
                    continue;
                };
                call.reset();

                let resume = match reply.replies.first_mut().and_then(|r| r.reply.as_mut()) {
                    Some(Reply::Scan(scan)) => {
                        left.take(&scan.rows);
                        page.rows.append(&mut scan.rows);
                        page.deferrals.append(&mut scan.deferrals);
                        scan.resume.take()
                    }
                    Some(_) => None,
                    None => return Err(KvError::bug("no reply to a request")),
                };
                left.met |= resume.is_some();
                rest = split::resume_of(&span, reverse, resume.as_ref(), &part);
                gathered.add(&[], BatchReply { replies: Vec::new(), ..reply })?;
            }

            let reply = match request {
                Request::Scan(_) => Reply::Scan(ScanReply { resume: rest, ..page }),
                _ => Reply::Done(kv::reply::DoneReply { resume: rest, ..Default::default() }),
            };
            gathered.add_reply(index, reply);
        }
        Ok(())
    }

    /// Lets one range answer a scan with a program. Outputs are opaque, so those of two ranges could not be joined; and with one
    /// range asked, that range may still move the read timestamp.
    pub(super) async fn send_program(
        &self,
        call: &Call,
        header: &Header,
        scan: &Scan,
    ) -> Result<BatchReply, KvError> {
        loop {
            let (target, part) = self.first_part(call, &scan.span, scan.reverse).await?;
            let piece = [Piece { index: 0, request: Request::Scan(Scan { span: part.clone(), ..*scan }) }];
            let Sent::Reply(mut reply) = self.send_to(call, &target, header, &piece).await? else { continue };

            let [ReplyUnion { reply: Some(Reply::Scan(page)) }] = &mut reply.replies[..] else {
                return Err(KvError::bug("a scan was not answered by rows"));
            };
            page.resume = split::resume_of(&scan.span, scan.reverse, page.resume.as_ref(), &part);
            return Ok(BatchReply { range: None, lease: None, ..reply });
        }
    }

    /// Lets one range answer a request for changes: each range is final up to a time of its own.
    pub(super) async fn send_changes(
        &self,
        call: &Call,
        header: &Header,
        ask: &Changes,
    ) -> Result<BatchReply, KvError> {
        loop {
            let (target, part) = self.first_part(call, &ask.span, false).await?;
            let request = Request::Changes(Changes { span: part.clone(), ..ask.clone() });
            let Sent::Reply(mut reply) =
                self.send_to(call, &target, header, &[Piece { index: 0, request }]).await?
            else {
                continue;
            };

            let [ReplyUnion { reply: Some(Reply::Changes(page)) }] = &mut reply.replies[..] else {
                return Err(KvError::bug("a request for changes was answered by something else"));
            };
            page.resume = split::resume_of(&ask.span, false, page.resume.as_ref(), &part);
            return Ok(BatchReply { range: None, lease: None, ..reply });
        }
    }

    /// Who gets the beginning of a scan of `span`, and how much of it.
    async fn first_part(&self, call: &Call, span: &Span, reverse: bool) -> Result<(Target, Span), KvError> {
        loop {
            let target = if reverse && !span.is_point() {
                self.target_before(call, span).await?
            } else {
                self.target(call, &span.start).await?
            };
            let part = match &target {
                Target::Range(r) => span.intersect(&r.range.span),
                Target::Gateway(d) => span.intersect(&d.span()),
            };
            // Otherwise the cache has changed meanwhile.
            if let Some(part) = part {
                return Ok((target, part));
            }
        }
    }

    async fn send_scans(
        &self,
        call: &Call,
        header: &Header,
        scans: &[Request],
        mut left: Limits,
        gathered: &mut Gathered,
    ) -> Result<(), KvError> {
        let unread = |scan: &Request| ScanReply { resume: Some(scan.span()), ..Default::default() };
        let mut pages: Vec<ScanReply> = scans.iter().map(unread).collect();

        while !left.met && pages.iter().any(|page| left.wants_more(page)) {
            let (targets, groups): (Vec<Target>, _) =
                self.group(call, rest_of(scans, &pages, &left)).await?.into_iter().unzip();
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
fn rest_of(scans: &[Request], pages: &[ScanReply], left: &Limits) -> Vec<Piece> {
    let wanted = scans.iter().zip(pages).enumerate().filter(|(_, (_, page))| left.wants_more(page));
    let rest = wanted.filter_map(|(index, (scan, page))| {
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
        left.met |= left.wants_more(&found);
        page.resume = split::resume_of(&rest, false, found.resume.as_ref(), &part);
        page.rows.extend(found.rows);
        page.deferrals.extend(found.deferrals);
    }
    Ok(())
}
