//! Passwords, tokens and logins.

use std::fmt;

/// A secret that `{:?}` does not show.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a secret.
    pub fn new(secret: impl Into<String>) -> Self {
        Self(secret.into())
    }

    fn into_trimmed(mut self) -> Self {
        self.0.truncate(trim_secret(&self.0).len());
        self
    }

    /// The secret, for the header, form or request that needs it.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

/// How `quorate` authenticates to a registry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Login {
    /// Without credentials.
    Anonymous,
    /// A user with a password.
    Password { user: String, password: Secret },
    /// An identity (refresh) token. Only the token service accepts it.
    Identity(Secret),
}

impl Login {
    pub fn password(user: &str, password: Secret) -> Self {
        Self::Password { user: trim_secret(user).to_owned(), password: password.into_trimmed() }
    }

    pub(super) fn identity(token: Secret) -> Self {
        Self::Identity(token.into_trimmed())
    }

    /// The password or the token.
    pub(crate) fn into_secret(self) -> Option<Secret> {
        match self {
            Self::Password { password: secret, .. } | Self::Identity(secret) => Some(secret),
            Self::Anonymous => None,
        }
    }
}

/// Removes the newline that `echo` and editors add, and trailing zero bytes. docker removes them too, in `decodeAuth`
/// (<https://github.com/docker/cli/blob/00cc62872d0f/cli/config/configfile/file.go>).
pub(super) fn trim_secret(secret: &str) -> &str {
    secret.trim_end_matches(['\r', '\n', '\0'])
}
