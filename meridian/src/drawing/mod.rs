//! A plan as a picture: a box for each operator, in the colour of who computes it. Rows flow upwards.

mod operator;
mod layout;
mod picture;

pub use operator::Operator;
pub use picture::svg;
