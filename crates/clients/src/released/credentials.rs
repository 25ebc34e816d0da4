//! The released names of renamed items of `credentials`.

use crate::credentials::{CredentialSource, Secret};

#[doc(hidden)]
impl CredentialSource {
    /// The released name of [`Self::from_login`].
    pub fn login(host: &str, user: &str, password: Secret) -> Self {
        Self::from_login(host, user, password)
    }

    /// The released name of [`Self::from_variable`].
    pub fn variable(text: &str) -> Result<Self, String> {
        Self::from_variable(text)
    }
}
