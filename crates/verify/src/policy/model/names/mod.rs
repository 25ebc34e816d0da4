//! The two ways to read the name of a tag. `tests/names` has their answers for the tags of real projects.
//!
//! - Verdicts depend on the `exact` readers. Older clusters must agree, so their results never change.
//! - Plans, alarms, reports and `publish` share one `guess`. It is only a hint: only votes prove a version.

pub mod exact;
pub mod guess;
