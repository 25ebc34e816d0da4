//! The variables with which another program could sign as this builder.

use std::ffi::OsString;
use std::sync::LazyLock;

use quorate_verify::attestation::pem::contains_private_key;

/// The identity tokens of a job that signs without a key. Those of other CI systems also serve as git's login.
const TOKEN_VARIABLES: [&str; 2] = ["ACTIONS_ID_TOKEN_REQUEST_TOKEN", "SIGSTORE_ID_TOKEN"];

/// Keys are found by their content, because a command such as `assemble` does not know the name of a job's key.
pub(crate) fn list_signing_variables() -> &'static [OsString] {
    static NAMES: LazyLock<Vec<OsString>> = LazyLock::new(|| {
        let keys = std::env::vars_os().filter(|(_, value)| contains_private_key(&value.to_string_lossy()));
        keys.map(|(name, _)| name).chain(TOKEN_VARIABLES.map(OsString::from)).collect()
    });
    &NAMES
}
