//! `publish`. `tests/peers/registries/publisher` runs it between two real registries.

mod ceilings;
mod checks;
mod copies;
mod environments;
mod faults;
mod names;
mod offers;
mod options;
mod project;
mod public_remedies;
mod subjects;
