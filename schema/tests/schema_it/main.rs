//! Real routers on simulated cells.
