//! The values that hold while a routine runs: its SET clauses, and the identity of SECURITY DEFINER.
//!
//! They lie in the local layer. Afterwards only they are taken back, so the routine's other settings stay, as in PostgreSQL.

use super::{Derived, Layer, Settings, parameter};
use std::sync::Arc;

/// Overlays that are kept ready, so that a call costs no derivation and no new catalog.
const READY_MAX: usize = 8;

/// Keys and checked values.
type Values = Vec<(String, String)>;

#[derive(Default)]
pub(super) struct Overlays {
    /// The innermost last.
    entered: Vec<Entered>,
    ready: Vec<Arc<Ready>>,
}

struct Entered {
    overlay: Arc<Ready>,
    /// The settings below it.
    session: Layer,
    local: Layer,
    derived: Derived,
}

/// What some values make of one version of the settings.
struct Ready {
    version_below: u64,
    values: Values,
    local: Layer,
    derived: Derived,
    version: u64,
}

impl Settings {
    /// How many overlays there are.
    pub fn depth(&self) -> usize {
        self.overlays.entered.len()
    }

    pub fn enter(&mut self, values: Values) {
        let (session, local, derived) = (self.session.clone(), self.local.clone(), self.derived.clone());
        let is_same = |ready: &&Arc<Ready>| ready.version_below == self.version && ready.values == values;
        let overlay = match self.overlays.ready.iter().find(is_same) {
            Some(ready) => ready.clone(),
            None => self.make_ready(values),
        };

        (self.local, self.derived, self.version) =
            (overlay.local.clone(), overlay.derived.clone(), overlay.version);
        self.overlays.entered.push(Entered { overlay, session, local, derived });
    }

    fn make_ready(&mut self, values: Values) -> Arc<Ready> {
        let version_below = self.version;
        Arc::make_mut(&mut self.local).extend(values.iter().cloned());
        self.renumber();
        self.derive();

        let (local, derived, version) = (self.local.clone(), self.derived.clone(), self.version);
        let ready = Arc::new(Ready { version_below, values, local, derived, version });
        self.overlays.ready.truncate(READY_MAX - 1);
        self.overlays.ready.insert(0, ready.clone());
        ready
    }

    /// Takes overlays back until so many are left.
    pub fn leave_to(&mut self, depth: usize) {
        while self.depth() > depth
            && let Some(Entered { overlay, local, derived, .. }) = self.overlays.entered.pop()
        {
            if self.version == overlay.version {
                (self.local, self.derived, self.version) = (local, derived, overlay.version_below);
                continue;
            }

            // A plain SET has removed its key from this layer, and outlasts the routine.
            let own = Arc::make_mut(&mut self.local);
            for (key, _) in &overlay.values {
                if own.remove(key).is_some() {
                    own.extend(local.get(key).map(|below| (key.clone(), below.clone())));
                }
            }
            self.renumber();
            self.derive();
        }
    }

    /// As `get`, without the overlays beyond the first `depth`.
    pub fn get_at(&self, depth: usize, name: &str) -> Option<String> {
        if depth >= self.depth() {
            return self.get(name);
        }
        let key = name.to_ascii_lowercase();
        let hides = |entered: &&Entered| entered.overlay.values.iter().any(|(own, _)| *own == key);
        let Some(below) = self.overlays.entered.iter().skip(depth).find(hides) else { return self.get(name) };

        let value = [&below.local, &below.session, &self.reset].into_iter().find_map(|layer| layer.get(&key));
        value.cloned().or_else(|| Some(parameter::find(name)?.default.to_owned()))
    }
}
