//! The released paths and signatures that today's code no longer uses.
//!
//! Each module here completes the module of the same path, which imports it with one line.

pub(crate) mod policy {
    /// The decision, and its inputs.
    pub mod decide {
        pub use crate::policy::decision::decide;
        pub use crate::policy::question::{Evidence, Expected, Purpose};
    }

    /// The policy, and its parts.
    pub mod file {
        pub use crate::policy::model::{
            Agreement, Anchor, Contract, Field, ImageRule, Policy, TrustRule, TrustSource, Waiver, Withdrawn,
        };
        pub use crate::policy::parser::error::PolicyError;
    }
}

pub(crate) mod policy_verdict {
    pub use crate::policy::tag::Newness;
}
