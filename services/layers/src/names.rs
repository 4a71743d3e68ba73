//! What objects are called. A name says enough to plan a restore or a deletion from a listing alone.
//!
//! ```text
//! SERIES/roots/TO-FROM-{all,newest}.{full,incremental,log}
//! SERIES/layers/TO-dDOMICILE-ID.manifest
//! SERIES/layers/TO-dDOMICILE-ID.NUMBER.data
//! ```

use crate::window::Window;
use kv::{DomicileId, Timestamp};
use std::fmt;

pub(crate) const ROOTS: &str = "roots";
pub(crate) const LAYERS: &str = "layers";

/// What has made a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, prost::Enumeration)]
#[repr(i32)]
pub enum Kind {
    Full = 0,
    Incremental = 1,
    /// A piece of the continuous log. A wider one that contains it replaces it.
    Log = 2,
}

impl Kind {
    pub fn as_str(self) -> &'static str {
        match self {
            Kind::Full => "full",
            Kind::Incremental => "incremental",
            Kind::Log => "log",
        }
    }
}

/// Names one backup of a series. It prints as the name of its root's file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RootName {
    pub window: Window,
    pub kind: Kind,
}

impl RootName {
    /// `None` for a file that is no root.
    pub fn parse(file: &str) -> Option<RootName> {
        let (times, kind) = file.split_once('.')?;
        let kind = [Kind::Full, Kind::Incremental, Kind::Log].into_iter().find(|k| k.as_str() == kind)?;
        let mut parts = times.split('-');
        let (to, from) = (parse_time(parts.next()?)?, parse_time(parts.next()?)?);

        let name = RootName { window: Window { from, to, has_history: parts.next()? == "all" }, kind };
        (name.to_string() == file).then_some(name)
    }
}

impl fmt::Display for RootName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let versions = if self.window.has_history { "all" } else { "newest" };
        write!(f, "{}-{}-{versions}.{}", time(self.window.to), time(self.window.from), self.kind.as_str())
    }
}

/// A finished layer. It holds no key, so it may be stored in any region.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct LayerRef {
    /// Random.
    #[prost(fixed64, tag = "1")]
    pub id: u64,
    #[prost(uint32, tag = "2")]
    pub domicile_id: u32,
    #[prost(message, required, tag = "3")]
    pub window: Window,
    /// Of its data files.
    #[prost(uint64, tag = "4")]
    pub stored_bytes: u64,
    #[prost(uint64, tag = "5")]
    pub versions: u64,
}

impl LayerRef {
    pub fn domicile(&self) -> DomicileId {
        DomicileId(self.domicile_id)
    }

    pub(crate) fn manifest_file(&self) -> String {
        format!("{}.manifest", self.stem())
    }

    pub(crate) fn data_file(&self, number: usize) -> String {
        format!("{}.{number}.data", self.stem())
    }

    fn stem(&self) -> String {
        format!("{}-d{}-{:016x}", time(self.window.to), self.domicile_id, self.id)
    }
}

/// The end of the window and the id of the layer that a file belongs to. `None` for a file that is not ours.
pub(crate) fn layer_of(file: &str) -> Option<(Timestamp, u64)> {
    let mut parts = file.split(['-', '.']);
    let window = Window::copy(parse_time(parts.next()?)?);
    let domicile_id = parts.next()?.strip_prefix('d')?.parse().ok()?;
    let id = u64::from_str_radix(parts.next()?, 16).ok()?;

    let layer = LayerRef { id, domicile_id, window, ..LayerRef::default() };
    let own = parts.next()?.parse().map_or_else(|_| layer.manifest_file(), |number| layer.data_file(number));
    (own == file).then_some((window.to, id))
}

pub(crate) fn time(at: Timestamp) -> String {
    format!("{:016x}{:08x}", at.wall_ns, at.logical)
}

pub(crate) fn parse_time(text: &str) -> Option<Timestamp> {
    let (wall_ns, logical) = text.split_at_checked(16)?;
    Some(Timestamp::new(u64::from_str_radix(wall_ns, 16).ok()?, u32::from_str_radix(logical, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_our_own_names_are_recognised() {
        let window = Window::history(Timestamp::new(1, 2), Timestamp::new(255, 0));
        let root = RootName { window, kind: Kind::Log };
        assert_eq!(root.to_string(), "00000000000000ff00000000-000000000000000100000002-all.log");
        assert_eq!(RootName::parse(&root.to_string()), Some(root));
        assert_eq!(RootName::parse(&format!("{root}.bak")), None);

        let layer = LayerRef { id: 7, domicile_id: 16, window, ..LayerRef::default() };
        assert_eq!(layer.data_file(3), "00000000000000ff00000000-d16-0000000000000007.3.data");
        for file in [layer.manifest_file(), layer.data_file(3)] {
            assert_eq!(layer_of(&file), Some((window.to, 7)));
            assert_eq!(layer_of(&format!("{file}.bak")), None);
        }
    }
}
