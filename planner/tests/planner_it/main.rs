//! The planner's public face over a small catalog: plans as text, errors with their positions, PostgreSQL's answers.

mod budget;
mod catalog_view;
mod columnar;
mod costs;
mod errors;
mod exchanges;
mod first_rows;
mod fragments;
mod implication;
mod oracle;
mod plans;
mod programs;
mod pushed;
mod summaries;
mod warehouse;
