//! Loads all trusts of a policy. A builder whose trust is missing could neither vote nor dissent.

use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_verify::attestation::{NamedTrusts, TransparencyRequirement};
use quorate_verify::policy::{Policy, TrustedRootSource};
use url::Url;

use super::trust::{BuiltInInstance, TrustedRootLoader, TrustedRootLocation};
use crate::http::plain_http::require_secure_url;

/// The JSON of the trusted root of each trust, by the name of the trust.
pub type TrustedRootFiles = Vec<(String, Vec<u8>)>;

/// The location of each trusted root, in the order of the policy. `given` returns the trusted root that the caller names,
/// if there is one. It applies to each trust for which the policy names none.
pub fn locate_trusted_roots(
    policy: &Policy,
    given: impl Fn() -> Result<Option<TrustedRootLocation>, Error>,
    plain_http: &[String],
) -> Result<Vec<TrustedRootLocation>, Error> {
    let mut locations = Vec::new();
    for (name, rule) in policy.trusts() {
        locations.push(match &rule.source {
            TrustedRootSource::Given => match given()? {
                Some(location) => location,
                None if rule.transparency == TransparencyRequirement::None => TrustedRootLocation::empty(),
                None => TrustedRootLocation::Instance(BuiltInInstance::PublicGood),
            },
            TrustedRootSource::PublicGood => TrustedRootLocation::Instance(BuiltInInstance::PublicGood),
            TrustedRootSource::Staging => TrustedRootLocation::Instance(BuiltInInstance::Staging),
            TrustedRootSource::Json(bytes) => TrustedRootLocation::Json(bytes.clone()),
            TrustedRootSource::Tuf { url, root } => {
                let url: Url = url.parse().map_err(|error| {
                    Error::invalid_request(format!(
                        "`tuf` in [trust.{name}] of the policy is not a URL: `{url}`"
                    ))
                    .caused_by(error)
                })?;
                require_secure_url(&url, plain_http)?;
                TrustedRootLocation::Tuf { url, root: root.clone() }
            }
        });
    }
    Ok(locations)
}

/// Loads each trust from its location of [`locate_trusted_roots`].
pub async fn load_policy_trusts(
    loader: &TrustedRootLoader,
    policy: &Policy,
    locations: &[TrustedRootLocation],
    messages: &impl Messages,
) -> Result<(NamedTrusts, TrustedRootFiles), Error> {
    let mut trusts = Vec::new();
    let mut root_files = Vec::new();
    for ((name, rule), location) in policy.trusts().iter().zip(locations) {
        let (trust, json) = loader.load_for_rule(location, rule, messages).await?;
        root_files.push((name.clone(), json));
        trusts.push((name.clone(), trust));
    }

    Ok((trusts.into_iter().collect(), root_files))
}
