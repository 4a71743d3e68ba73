//! The `traceparent` in a comment before or after a statement, by which an application names its span.
//!
//! ```text
//! select ... /*route='%2Fcart',traceparent='00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01'*/
//! ```
//! Source: the specification of sqlcommenter, and W3C Trace Context, section 3.2. No other tag is read: any may hold a value.

use kv::TraceParent;
use planner::parse::margins::{Margins, margins};
use runtime::trace::Caller;
use std::borrow::Cow;

const TAG: &str = "traceparent='";

/// The span that a text names. A malformed one counts as none.
pub(crate) fn caller(text: &str) -> Option<Caller> {
    let Margins { before, after, .. } = tagged(text)?;
    let (_, value) = after.split_once(TAG).or_else(|| before.split_once(TAG))?;
    parse(value.split_once('\'')?.0)
}

/// What the plan of a text is kept under. The tag differs in each execution, so it is left out, whether tracing is on or not.
pub(crate) fn plan_key(text: &str) -> Cow<'_, str> {
    match tagged(text) {
        // Positions in errors count the characters before the statement. No text of a client has a NUL.
        Some(Margins { before, statements, .. }) => {
            format!("{}\0{statements}", before.chars().count()).into()
        }
        None => text.into(),
    }
}

fn tagged(text: &str) -> Option<Margins<'_>> {
    if !text.contains(TAG) {
        return None;
    }
    margins(text).filter(|margins| margins.before.contains(TAG) || margins.after.contains(TAG))
}

fn parse(value: &str) -> Option<Caller> {
    let mut fields = value.split('-');
    let mut field = |digits: usize| {
        let is_hex = |text: &&str| {
            text.len() == digits && text.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'))
        };
        u128::from_str_radix(fields.next().filter(is_hex)?, 16).ok()
    };
    let (version, trace_id, span_id, flags) = (field(2)?, field(32)?, field(16)?, field(2)?);

    // Later versions may have more fields.
    let is_valid =
        version != 0xff && trace_id != 0 && span_id != 0 && (version > 0 || fields.next().is_none());
    is_valid
        .then(|| Caller { parent: TraceParent::new(trace_id, span_id as u64), is_sampled: flags & 1 == 1 })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SPAN: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

    #[test]
    fn the_tag_counts_only_in_a_comment() {
        let parent = TraceParent::new(0x4bf92f3577b34da6a3ce929d0e0e4736, 0x00f067aa0ba902b7);
        for text in [
            format!("select 1 /*route='%2F',traceparent='{SPAN}',tracestate='a%3Db'*/;"),
            format!("select 1; /*traceparent='{SPAN}'*/"),
            format!("/*traceparent='{SPAN}'*/ select 1 -- other"),
        ] {
            assert_eq!(caller(&text), Some(Caller { parent, is_sampled: true }), "{text}");
        }

        let quoted = format!("select $$/*traceparent='{SPAN}'*/$$");
        assert_eq!((caller(&quoted), &*plan_key(&quoted)), (None, &*quoted));
    }

    #[test]
    fn a_malformed_span_is_none() {
        assert!(!parse(&SPAN.replace("-01", "-02")).unwrap().is_sampled);
        assert_eq!(parse(&format!("01{}-more", &SPAN[2..])), parse(SPAN));
        for value in [
            String::new(),
            SPAN.to_uppercase(),
            SPAN.replace("00-", "ff-"),
            SPAN.replace("-00f0", "-+0f0"),
            SPAN.replace("00f067aa0ba902b7", &"0".repeat(16)),
            SPAN.replace("4bf92f3577b34da6a3ce929d0e0e4736", &"0".repeat(32)),
            format!("{SPAN}-more"),
        ] {
            assert_eq!(parse(&value), None, "{value}");
        }
    }

    #[test]
    fn executions_in_different_spans_share_a_plan() {
        let key = |text: &str| plan_key(text).into_owned();
        assert_eq!(key("select 1 /*traceparent='a'*/"), key("select 1; /*id='7',traceparent='b'*/"));
        assert_eq!(key("/*traceparent='a'*/ select 1"), key("/*traceparent='b'*/ select 1"));
        assert_ne!(key("/*traceparent='a'*/ select 1"), key("/*traceparent='ab'*/ select 1"));
        assert_ne!(key("select 1 /*traceparent='a'*/"), key("select 2 /*traceparent='a'*/"));
    }
}
