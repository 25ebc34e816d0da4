//! The tests of the decision and of the tag plan as a whole, and their sample data.

mod one_builder;
mod promotions;
mod props;
mod refusals;
pub(crate) mod samples;
mod second_model;
mod small_world;
pub(crate) mod vectors;
