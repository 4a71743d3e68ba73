//! The host seen from outside: modules that misbehave, and the ready-made ones.

mod fixtures;
mod faults;
mod functions;
mod loading;
mod ready_made;
