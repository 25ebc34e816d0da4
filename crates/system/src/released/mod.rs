//! The released names of methods that have another name today. Rust requires them in the crate of their type.

mod ci;
mod files;
mod interrupt;

pub use ci::complete_build_origin;
pub use interrupt::ErrorPrinter;
