//! The catalog as a session sees it: loading its parts, and registering the objects that statements use.

pub(super) mod loading;
pub(super) mod known_objects;
pub(super) mod recent_catalogs;
pub(super) mod uses;
