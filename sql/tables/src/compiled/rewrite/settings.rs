//! The context in which a conversion is evaluated: it outlives the session that declared it, and is the same on every router.

use catalog::rewrite::StepSettings;
use catalog::{ClusterVersion, Feature};
use datum::context::{DateOrder, DateStyle, IntervalStyle};
use datum::{EnumTypes, EvalContext};

// Descriptors store positions in these lists, so new values go to their ends.
const DATE_STYLES: [DateStyle; 4] = [DateStyle::Iso, DateStyle::Sql, DateStyle::Postgres, DateStyle::German];
const DATE_ORDERS: [DateOrder; 3] = [DateOrder::Mdy, DateOrder::Dmy, DateOrder::Ymd];
const INTERVAL_STYLES: [IntervalStyle; 4] = [
    IntervalStyle::Postgres,
    IntervalStyle::PostgresVerbose,
    IntervalStyle::SqlStandard,
    IntervalStyle::Iso8601,
];

/// The settings of a session, to be stored.
pub fn capture(ctx: &EvalContext) -> StepSettings {
    let version = ctx.session.as_ref().and_then(|session| session.cluster_version());
    StepSettings {
        time_zone: ctx.time_zone.to_string(),
        date_style: number(&DATE_STYLES, ctx.date_style),
        date_order: number(&DATE_ORDERS, ctx.date_order),
        interval_style: number(&INTERVAL_STYLES, ctx.interval_style),
        search_configuration: datum::search::default_configuration(ctx).ok(),
        bytea_escape: ctx.bytea_escape,
        extra_float_digits: ctx.extra_float_digits,
        transaction_micros: ctx.transaction_micros,
        statement_micros: ctx.statement_micros,
        allows_dimensions: version
            .is_none_or(|(major, minor)| ClusterVersion { major, minor }.allows(Feature::TimeAndBitTypes)),
    }
}

/// A context with stored settings and without a session.
pub fn restore(settings: &StepSettings, enums: EnumTypes) -> EvalContext {
    EvalContext {
        time_zone: settings.time_zone.as_str().into(),
        date_style: numbered(&DATE_STYLES, settings.date_style),
        date_order: numbered(&DATE_ORDERS, settings.date_order),
        interval_style: numbered(&INTERVAL_STYLES, settings.interval_style),
        search_configuration: settings.search_configuration,
        bytea_escape: settings.bytea_escape,
        client_encoding: None,
        extra_float_digits: settings.extra_float_digits,
        transaction_micros: settings.transaction_micros,
        statement_micros: settings.statement_micros,
        enums,
        session: None,
        host: None,
        entropy: Some(rand::random::<u64>),
        row_stamp: 0,
    }
}

fn number<T: Copy + PartialEq>(all: &[T], value: T) -> u32 {
    all.iter().position(|known| *known == value).unwrap_or(0) as u32
}

fn numbered<T: Copy + Default>(all: &[T], number: u32) -> T {
    all.get(number as usize).copied().unwrap_or_default()
}
