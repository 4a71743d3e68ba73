//! Counts statements by their tenants, in this period and the last. When the table is full, those go that have cost least of late.

use datum::{Datum, EvalContext, TypeId, text_format};
use parking_lot::Mutex;
use planner::TableRef;
use std::collections::HashMap;
use std::sync::LazyLock;
use tables::activity::tenants::{Counts, PERIOD_MICROS, TenantLoad};

const COUNTED_MAX: usize = 1_000;
/// So many stay when the table is full. The others make room for tenants that have only begun.
const KEPT: usize = COUNTED_MAX * 2 / 3;
const REPORTED_MAX: usize = 100;
/// Longer values count by their beginnings.
const VALUE_BYTES_MAX: usize = 100;

/// The database, the group's id and its number of buckets.
type GroupKey = (u32, u32, u32);

#[derive(Default)]
pub struct TenantLoads(Mutex<Table>);

#[derive(Default)]
struct Table {
    groups: HashMap<GroupKey, HashMap<Box<str>, Entry>>,
    len: usize,
}

struct Entry {
    table_id: u32,
    since_micros: i64,
    period: i64,
    this_period: Counts,
    last_period: Counts,
    /// Its time, halved whenever others go.
    weight: u64,
}

/// Replaces `text` by the name under which a value counts, which is the same under all settings.
pub fn name_tenant(text: &mut String, value: Option<(&Datum, TypeId)>) {
    static PLAIN: LazyLock<EvalContext> = LazyLock::new(EvalContext::default);
    text.clear();
    if let Some((value, ty)) = value {
        text_format::output_into(text, value, ty, &PLAIN);
        text.truncate(text.floor_char_boundary(VALUE_BYTES_MAX));
        text.shrink_to(2 * VALUE_BYTES_MAX);
    }
}

impl Entry {
    fn move_to(&mut self, period: i64) {
        if period > self.period {
            let ended = std::mem::take(&mut self.this_period);
            self.last_period = if period == self.period + 1 { ended } else { Counts::default() };
            self.period = period;
        }
    }

    fn add(&mut self, period: i64, counts: Counts) {
        self.move_to(period);
        self.this_period = self.this_period + counts;
        self.weight += counts.busy_micros + 1;
    }
}

impl Table {
    fn retain(&mut self, mut stays: impl FnMut(&mut Entry) -> bool) {
        self.groups.retain(|_, tenants| {
            tenants.retain(|_, entry| stays(entry));
            !tenants.is_empty()
        });
        self.len = self.groups.values().map(HashMap::len).sum();
    }

    fn make_room(&mut self) {
        let mut weights: Vec<u64> =
            self.groups.values().flat_map(HashMap::values).map(|entry| entry.weight).collect();
        let going = weights.len() - KEPT;
        let heaviest_that_goes = *weights.select_nth_unstable(going - 1).1;
        self.retain(|entry| {
            let stays = entry.weight > heaviest_that_goes;
            entry.weight /= 2;
            stays
        });
    }
}

impl TenantLoads {
    pub fn add(&self, table: &TableRef, tenant: &str, now_micros: i64, counts: Counts) {
        let (descriptor, period) = (&table.descriptor, now_micros.div_euclid(PERIOD_MICROS));
        let group = descriptor.primary.together.map_or(0, |together| together.group);
        let key =
            (descriptor.database_id, group, descriptor.primary.buckets.map_or(0, |buckets| buckets.count));

        let mut all = self.0.lock();
        if let Some(entry) = all.groups.get_mut(&key).and_then(|tenants| tenants.get_mut(tenant)) {
            entry.table_id = table.id;
            return entry.add(period, counts);
        }

        if all.len >= COUNTED_MAX {
            all.make_room();
        }
        let (this_period, last_period) = (Counts::default(), Counts::default());
        let mut entry = Entry {
            table_id: table.id,
            since_micros: now_micros,
            period,
            this_period,
            last_period,
            weight: 0,
        };
        entry.add(period, counts);
        all.groups.entry(key).or_default().insert(tenant.into(), entry);
        all.len += 1;
    }

    /// The busiest tenants, without a word of the router.
    pub fn report(&self, now_micros: i64) -> Vec<TenantLoad> {
        let (period, mut all) = (now_micros.div_euclid(PERIOD_MICROS), self.0.lock());
        all.retain(|entry| {
            entry.move_to(period);
            (entry.this_period + entry.last_period).statements > 0
        });

        let mut loads = Vec::with_capacity(all.len);
        for ((database_id, ..), tenants) in &all.groups {
            loads.extend(tenants.iter().map(|(tenant, entry)| TenantLoad {
                database_id: *database_id,
                table_id: entry.table_id,
                tenant: Some(tenant.to_string()),
                this_period: entry.this_period,
                last_period: entry.last_period,
                counted_micros:
                    (now_micros - entry.since_micros.max((period - 1) * PERIOD_MICROS)).max(0).unsigned_abs(),
                ..Default::default()
            }));
        }
        drop(all);

        let busy = |load: &TenantLoad| (load.this_period + load.last_period).busy_micros;
        loads.sort_by(|a, b| busy(b).cmp(&busy(a)).then_with(|| a.tenant.cmp(&b.tenant)));
        loads.truncate(REPORTED_MAX);
        loads
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(loads: &TenantLoads, tenant: &str, now_micros: i64) {
        let table = TableRef { id: 100, version: 1, descriptor: Default::default() };
        loads.add(
            &table,
            tenant,
            now_micros,
            Counts { statements: 1, busy_micros: 50, ..Default::default() },
        );
    }

    #[test]
    fn a_statement_counts_in_its_period_and_the_next() {
        let loads = TenantLoads::default();
        add(&loads, "a", 10);
        add(&loads, "a", PERIOD_MICROS + 10);
        add(&loads, "a", PERIOD_MICROS + 20);

        let counts = |periods: i64| -> Vec<(u64, u64)> {
            let report = loads.report(periods * PERIOD_MICROS + 30);
            report.iter().map(|load| (load.this_period.statements, load.last_period.statements)).collect()
        };
        assert_eq!([1, 2, 3].map(counts), [vec![(2, 1)], vec![(0, 2)], vec![]]);
    }

    #[test]
    fn a_busy_tenant_is_found_among_more_than_are_counted() {
        let loads = TenantLoads::default();
        for n in 0..10 * COUNTED_MAX {
            add(&loads, &n.to_string(), 0);
            if n >= 5 * COUNTED_MAX && n % 50 == 0 {
                add(&loads, "noisy", 0);
            }
        }

        assert!(loads.0.lock().len <= COUNTED_MAX);
        let report = loads.report(0);
        assert_eq!(report[0].tenant.as_deref(), Some("noisy"));
        assert!(report[0].this_period.statements >= 99 && report.len() <= REPORTED_MAX);
    }
}
