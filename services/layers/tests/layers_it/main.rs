//! The stored form of backups against a model, under damage and faults, and as earlier releases wrote it.

mod world;
mod merge;
mod references;
mod damage;
mod retention;
mod locations;
mod fixture;
