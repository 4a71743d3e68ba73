//! The statements that a session has seen: by their text, and by their pattern (`planner::values::Pattern`).
//!
//! The first statement of a pattern is planned by itself. The next ones get a *template*, which has a parameter for each constant
//! that has been seen to differ. The other constants stay in it, so a `LIMIT 10` or a `status = 'new'` shapes its plan as ever.

use super::plans::Room;
use super::statement::{Alike, Prepared};
use planner::parse::Statement;
use planner::values::{Known, Pattern};
use std::collections::HashMap;
use std::sync::Arc;

/// Statements that one session keeps by their text, and patterns that it keeps.
const TEXTS_MAX: usize = 512;
const PATTERNS_MAX: usize = 256;
/// What their generic plans may hold together. A short text may have a large constant.
const PLANS_BYTES_MAX: usize = 16 << 20;
/// Longest text that is kept.
const TEXT_BYTES_MAX: usize = 16 << 10;
/// A pattern's last template has parameters for all constants.
const TEMPLATES_MAX: u8 = 8;

struct Seen {
    /// Each constant that has always been the same.
    constants: Vec<Known>,
    template: Option<Arc<Prepared>>,
    templates: u8,
    /// `PlanCache::lookups` when it was last seen.
    last_lookup: u64,
}

/// See the module.
#[derive(Default)]
pub struct PlanCache {
    by_text: HashMap<(Arc<str>, Vec<u32>), Arc<Prepared>>,
    by_pattern: HashMap<String, Seen>,
    lookups: u64,
    pub room: Room,
}

impl PlanCache {
    pub fn get(&self, text: &str, oids: &[u32]) -> Option<Arc<Prepared>> {
        // The key type needs an owned text only to insert.
        self.by_text.get(&(Arc::from(text), oids.to_vec())).cloned()
    }

    pub fn put(&mut self, text: &str, oids: &[u32], prepared: Arc<Prepared>) {
        if text.len() > TEXT_BYTES_MAX {
            return;
        }
        if self.by_text.len() >= TEXTS_MAX {
            // Those that ran by a template cost only their parsing again.
            self.by_text.retain(|_, prepared| prepared.plan_bytes().is_some());
            if self.by_text.len() >= TEXTS_MAX / 2 {
                self.by_text.clear();
            }
        }
        self.by_text.insert((Arc::from(text), oids.to_vec()), prepared);
    }

    /// Prepares a statement for which no parameters are declared.
    pub fn prepare(&mut self, mut statement: Statement) -> Arc<Prepared> {
        let pattern = (statement.text.len() <= TEXT_BYTES_MAX).then(|| Pattern::of(&mut statement)).flatten();
        let alike = pattern.and_then(|pattern| self.alike(&statement, pattern));
        Prepared::of_text(statement, alike)
    }

    fn alike(&mut self, statement: &Statement, pattern: Pattern) -> Option<Alike> {
        self.lookups += 1;
        let Some(seen) = self.by_pattern.get_mut(&pattern.key) else {
            self.add(pattern);
            return None;
        };
        seen.last_lookup = self.lookups;

        for (known, constant) in seen.constants.iter_mut().zip(&pattern.constants) {
            if !known.admits(&constant.value) {
                (*known, seen.template) = (Known::Nothing, None);
            }
        }
        if seen.template.is_none() {
            seen.templates += 1;
            if seen.templates == TEMPLATES_MAX {
                seen.constants.fill(Known::Nothing);
            }
        }

        let lifted = || (0..seen.constants.len()).filter(|at| matches!(seen.constants[*at], Known::Nothing));
        let template = seen.template.get_or_insert_with(|| {
            let (template, types) = pattern.template(statement, &lifted().collect::<Vec<_>>());
            Prepared::of_template(template, types)
        });
        let constants = lifted().map(|at| pattern.constants[at].value.clone()).collect();
        Some(Alike { template: Arc::downgrade(template), constants })
    }

    fn add(&mut self, pattern: Pattern) {
        if self.by_pattern.len() >= PATTERNS_MAX {
            let mut lookups: Vec<u64> = self.by_pattern.values().map(|seen| seen.last_lookup).collect();
            let (_, &mut median, _) = lookups.select_nth_unstable(PATTERNS_MAX / 2);
            self.by_pattern.retain(|_, seen| seen.last_lookup >= median);
        }
        let constants = pattern.constants.into_iter().map(|constant| Known::Value(constant.value)).collect();
        self.by_pattern
            .insert(pattern.key, Seen { constants, template: None, templates: 0, last_lookup: self.lookups });
    }

    /// Forgets all plans if they hold too much. For the end of a statement that may have made a large one.
    pub fn trim(&mut self) {
        let all =
            self.by_text.values().chain(self.by_pattern.values().filter_map(|seen| seen.template.as_ref()));
        if all.filter_map(|prepared| prepared.plan_bytes()).sum::<usize>() > PLANS_BYTES_MAX {
            self.clear();
        }
    }

    pub fn clear(&mut self) {
        self.by_text.clear();
        self.by_pattern.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many constants of a statement are parameters of its template.
    fn lifted(cache: &mut PlanCache, text: &str) -> Option<usize> {
        let mut statement = planner::parse(text).unwrap().remove(0);
        let pattern = Pattern::of(&mut statement)?;
        cache.alike(&statement, pattern).map(|alike| alike.constants.len())
    }

    #[test]
    fn only_constants_that_differ_become_parameters() {
        let cache = &mut PlanCache::default();
        assert_eq!(lifted(cache, "select a from t where b = 1 and c = 'x' order by 1 limit 10"), None);
        assert_eq!(
            lifted(cache, "SELECT a FROM t WHERE b = -2 AND c = 'x' ORDER BY 1 LIMIT 10 -- d"),
            Some(1)
        );
        assert_eq!(lifted(cache, "select a from t where b = 1 and c = 'y' order by 1 limit 10"), Some(2));
        assert_eq!(lifted(cache, "select a from t where b = 1 and c = 'x' order by 2 limit 10"), None);
        assert_eq!(lifted(cache, "select a from t where b = 1.0 and c = 'x' order by 1 limit 10"), None);
    }

    #[test]
    fn patterns_are_bounded_and_those_in_use_stay() {
        let cache = &mut PlanCache::default();
        lifted(cache, "select 0");
        for number in 1..3 * PATTERNS_MAX {
            assert_eq!(lifted(cache, &format!("select 1 as a{number}")), None);
            assert_eq!(lifted(cache, &format!("select {number}")), Some(1));
            assert!(cache.by_pattern.len() <= PATTERNS_MAX);
        }
    }
}
