//! The released names of renamed items of `credentials`.

use crate::credentials::{CredentialSource, CredentialSourceKind, Login, Secret};

#[doc(hidden)]
impl CredentialSource {
    /// A user and password for `host`, which is written as in image references.
    pub fn from_login(host: &str, user: &str, password: Secret) -> Self {
        let login = Login::password(user, password);
        Self { host: Some(host.to_owned()), kind: CredentialSourceKind::Given(login) }
    }

    /// The released name of [`Self::from_login`].
    pub fn login(host: &str, user: &str, password: Secret) -> Self {
        Self::from_login(host, user, password)
    }

    /// The released name of [`Self::from_variable`].
    pub fn variable(text: &str) -> Result<Self, String> {
        Self::from_variable(text)
    }
}
