//! `publish`. `tests/peers/registries/publisher` runs it between two real registries.

mod checks;
mod faults;
mod offers;
mod options;
mod project;
mod public_remedies;
