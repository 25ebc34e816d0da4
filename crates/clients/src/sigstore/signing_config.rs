//! Selects the signing services from a Sigstore `SigningConfig` v0.2 (sigstore/protobuf-specs,
//! `sigstore_trustroot.proto`).

use std::collections::BTreeSet;
use std::num::NonZeroUsize;

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_verify::policy::TransparencyLevel;
use sigstore_trust_root::{
    SIGSTORE_PRODUCTION_SIGNING_CONFIG, SIGSTORE_STAGING_SIGNING_CONFIG, ServiceConfiguration,
    ServiceEndpoint, ServiceSelector, SigningConfig,
};
use url::Url;

use super::log::{RekorLog, RekorVersion};
use super::trust::BuiltInInstance;

/// The maximum number of services of each kind. A bundle may not have more entries.
const MAX_SERVICES: usize = 8;
/// The supported major API versions of each kind of service.
const REKOR_VERSIONS: &[u32] = &[2, 1];
const TSA_VERSIONS: &[u32] = &[1];
const FULCIO_VERSIONS: &[u32] = &[1];

/// The signing services of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SigningServices {
    /// The certificate authority, if there is one.
    pub fulcio: Option<Url>,
    /// The logs, at least one.
    pub logs: Vec<RekorLog>,
    /// The timestamp authorities. At least one is required if no log signs a time.
    pub tsas: Vec<Url>,
}

/// How many of the matching services to use.
enum ServiceCount {
    One,
    All,
    Exactly(NonZeroUsize),
}

impl SigningServices {
    pub const NONE: Self = Self { fulcio: None, logs: Vec::new(), tsas: Vec::new() };

    /// The built-in services of a Sigstore instance.
    ///
    /// # Errors
    /// When a required service is not valid at `now`.
    pub fn from_instance(instance: BuiltInInstance, now: Timestamp) -> Result<Self, Error> {
        let config = match instance {
            BuiltInInstance::PublicGood => SIGSTORE_PRODUCTION_SIGNING_CONFIG,
            BuiltInInstance::Staging => SIGSTORE_STAGING_SIGNING_CONFIG,
        };
        Self::from_json(config, now)
    }

    /// Selects services that are valid at `now` from a `SigningConfig`. Prefers the highest supported API
    /// version, and uses the newest service of each operator.
    ///
    /// If that version has too few services for `EXACT`, older versions are added. `sigstore_trustroot.proto`
    /// allows only one version.
    ///
    /// # Errors
    /// When the configuration is malformed, or has fewer services than its selectors require.
    pub fn from_json(text: &str, now: Timestamp) -> Result<Self, Error> {
        Self::parse_config(text, now)?.require_log_and_time()
    }

    /// Like [`Self::from_json`], but the file may name no log.
    pub fn parse_config(text: &str, now: Timestamp) -> Result<Self, Error> {
        let unusable = |why: String| {
            Error::invalid_request(format!("the signing configuration cannot be used: {why}"))
                .hint("it must be a Sigstore SigningConfig of version 0.2")
        };
        let config = SigningConfig::from_json(text).map_err(|error| unusable(error.to_string()))?;
        let pick =
            |what, services: &[ServiceEndpoint], versions: &[u32], config: Option<ServiceConfiguration>| {
                // Without a configuration, any one service is enough.
                select_services(services, versions, &parse_service_count(&config.unwrap_or_default())?, now)
                    .map_err(|why| format!("{what}: {why}"))
            };

        let logs = if config.rekor_tlog_urls.is_empty() {
            Vec::new()
        } else {
            pick("rekorTlogUrls", &config.rekor_tlog_urls, REKOR_VERSIONS, config.rekor_tlog_config)
                .map_err(unusable)?
        };
        let logs = logs
            .into_iter()
            .map(|(url, version)| RekorLog {
                url,
                version: if version == 1 { RekorVersion::V1 } else { RekorVersion::V2 },
            })
            .collect();

        let tsas = if config.tsa_urls.is_empty() {
            Vec::new()
        } else {
            pick("tsaUrls", &config.tsa_urls, TSA_VERSIONS, config.tsa_config).map_err(unusable)?
        };

        let fulcio = if config.ca_urls.is_empty() {
            None
        } else {
            let found = select_services(&config.ca_urls, FULCIO_VERSIONS, &ServiceCount::One, now);
            found.map_err(|why| unusable(format!("caUrls: {why}")))?.into_iter().next().map(|(url, _)| url)
        };

        Ok(Self { fulcio, logs, tsas: tsas.into_iter().map(|(url, _)| url).collect() })
    }

    /// Whether a log or the Fulcio belongs to the Sigstore project. It publishes all entries and all certificates.
    pub fn is_public(&self) -> bool {
        let mut hosts = self.logs.iter().filter_map(|log| log.url.host_str());
        hosts.any(|host| host.ends_with(".sigstore.dev") || host.ends_with(".sigstage.dev"))
            || self.fulcio.as_ref().is_some_and(BuiltInInstance::is_built_in_fulcio)
    }

    /// The services that a signature of this level uses.
    pub fn select_for(mut self, level: TransparencyLevel) -> Result<Self, Error> {
        match level {
            TransparencyLevel::None => Ok(Self::NONE),
            TransparencyLevel::Timestamp if self.tsas.is_empty() => {
                Err(Error::invalid_request("no timestamp authority is named")
                    .hint("`--tsa-url URL` names one"))
            }
            TransparencyLevel::Timestamp => Ok(Self { logs: Vec::new(), ..self }),
            _ if self == Self::NONE => Err(Error::invalid_request(
                "the signing services for this trusted root are not known",
            )
            .hint(format!(
                "add `--signing-config FILE`, or `--rekor-url URL --tsa-url URL`. To sign without a log, add \
                         `--transparency none`; a vote then only counts if the policy has these lines:{}",
                TransparencyLevel::None.to_policy_table().trim_end()
            ))),
            TransparencyLevel::Rekor => self.require_log_and_time(),
            TransparencyLevel::RekorV2 => {
                self.logs.retain(|log| log.version == RekorVersion::V2);
                self.require_log_and_time()
            }
        }
    }

    /// Checks that the services include a log and a source of verified time.
    ///
    /// # Errors
    /// When either is missing.
    pub fn require_log_and_time(self) -> Result<Self, Error> {
        if self.logs.is_empty() {
            return Err(
                Error::invalid_request("no transparency log is named").hint("`--rekor-url URL` names one")
            );
        }
        if self.tsas.is_empty() && self.logs.iter().all(|log| log.version == RekorVersion::V2) {
            return Err(Error::invalid_request(
                "the signature would have no verified time: Rekor v2 signs no times",
            )
            .hint("name a timestamp authority: `--tsa-url URL`"));
        }

        Ok(self)
    }
}

fn parse_service_count(config: &ServiceConfiguration) -> Result<ServiceCount, String> {
    match (config.selector, config.count) {
        (ServiceSelector::Any, _) => Ok(ServiceCount::One),
        (ServiceSelector::All, _) => Ok(ServiceCount::All),
        (ServiceSelector::Exact, count) => usize::try_from(count.unwrap_or_default())
            .ok()
            .and_then(NonZeroUsize::new)
            .map(ServiceCount::Exactly)
            .ok_or_else(|| "the selector is EXACT, and `count` is not a number above 0".to_owned()),
        _ => Err("the selector is not one of ALL, ANY and EXACT".to_owned()),
    }
}

/// The URL and API version of each selected service, best first. `versions` lists the supported versions.
fn select_services(
    services: &[ServiceEndpoint],
    versions: &[u32],
    wanted: &ServiceCount,
    now: Timestamp,
) -> Result<Vec<(Url, u32)>, String> {
    let mut matching: Vec<&ServiceEndpoint> = services
        .iter()
        .filter(|service| service.valid_for.contains(now) && versions.contains(&service.major_api_version))
        .collect();
    // The highest API version comes first, and within it the newest service.
    matching.sort_by_key(|service| std::cmp::Reverse((service.major_api_version, service.valid_for.start)));

    if matches!(wanted, ServiceCount::All)
        && let Some(highest) = matching.first().map(|service| service.major_api_version)
    {
        matching.retain(|service| service.major_api_version == highest);
    }

    // Only the best service of each operator counts.
    let mut operators = BTreeSet::new();
    matching.retain(|service| service.operator.is_none() || operators.insert(service.operator.as_deref()));

    let count = match wanted {
        ServiceCount::One => 1,
        ServiceCount::All => matching.len().max(1),
        ServiceCount::Exactly(count) => count.get(),
    };
    if count > matching.len() {
        let found = matching.len();
        return Err(format!(
            "the selector requires {count}, but {found} match (valid now, API version {versions:?})"
        ));
    }
    if count > MAX_SERVICES {
        return Err(format!("the selector requires {count}, but the limit is {MAX_SERVICES}"));
    }

    let url = |service: &ServiceEndpoint| {
        let url = service.url.parse().map_err(|error| format!("`{}`: {error}", service.url))?;
        Ok((url, service.major_api_version))
    };
    matching.into_iter().take(count).map(url).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn service_json(url: &str, version: u32, start: &str, operator: &str) -> Value {
        json!({"url": url, "majorApiVersion": version, "validFor": {"start": start}, "operator": operator})
    }

    fn services_after(change: impl FnOnce(&mut Value)) -> Result<SigningServices, Error> {
        let mut config = json!({
            "mediaType": "application/vnd.dev.sigstore.signingconfig.v0.2+json",
            "caUrls": [service_json("https://ca", 1, "2025-01-01T00:00:00Z", "a")],
            "oidcUrls": [],
            "rekorTlogUrls": [
                service_json("https://a-v1", 1, "2025-06-01T00:00:00Z", "a"),
                service_json("https://a-old", 2, "2025-01-01T00:00:00Z", "a"),
                service_json("https://a-new", 2, "2025-07-01T00:00:00Z", "a"),
                service_json("https://a-next", 2, "2027-01-01T00:00:00Z", "a"),
                service_json("https://a-v9", 9, "2025-01-01T00:00:00Z", "a"),
                service_json("https://b", 2, "2025-02-01T00:00:00Z", "b"),
            ],
            "tsaUrls": [service_json("https://tsa", 1, "2025-01-01T00:00:00Z", "a")],
            "rekorTlogConfig": {"selector": "ANY"},
            "tsaConfig": {"selector": "ANY"},
        });
        change(&mut config);
        SigningServices::from_json(&config.to_string(), "2026-01-01T00:00:00Z".parse().unwrap())
    }

    fn selected_log_hosts(config: Value) -> Result<Vec<String>, String> {
        let services =
            services_after(|json| json["rekorTlogConfig"] = config).map_err(|error| error.to_string())?;
        Ok(services.logs.iter().map(|log| log.url.host_str().unwrap().to_owned()).collect())
    }

    #[test]
    fn the_newest_valid_service_of_the_highest_version_and_one_of_each_operator() {
        assert_eq!(selected_log_hosts(json!({"selector": "ANY"})).unwrap(), ["a-new"]);
        assert_eq!(selected_log_hosts(json!({"selector": "ALL"})).unwrap(), ["a-new", "b"]);
        assert_eq!(selected_log_hosts(json!({"selector": "EXACT", "count": 2})).unwrap(), ["a-new", "b"]);
        assert_eq!(selected_log_hosts(json!({"selector": "EXACT", "count": 1})).unwrap(), ["a-new"]);
        let error = selected_log_hosts(json!({"selector": "EXACT", "count": 3})).unwrap_err();
        assert!(error.contains("requires 3, but 2 match"), "{error}");
        assert!(selected_log_hosts(json!({"selector": "EXACT"})).unwrap_err().contains("count"));
        assert!(
            selected_log_hosts(json!({"selector": "SERVICE_SELECTOR_UNDEFINED"}))
                .unwrap_err()
                .contains("not one of")
        );
    }

    #[test]
    fn an_older_version_is_used_only_if_no_newer_one_fits() {
        let select_logs = |selector: Value, logs: &[(&str, u32, &str)]| {
            let services = services_after(|json| {
                json["rekorTlogConfig"] = selector;
                json["rekorTlogUrls"] = logs
                    .iter()
                    .map(|(name, version, start)| {
                        service_json(&format!("https://{name}"), *version, start, name)
                    })
                    .collect();
            });
            services.map(|services| {
                services.logs.iter().map(|log| log.url.host_str().unwrap().to_owned()).collect::<Vec<_>>()
            })
        };
        let (old, new, next) = (
            ("old", 1, "2025-01-01T00:00:00Z"),
            ("new", 2, "2025-01-01T00:00:00Z"),
            ("next", 2, "2027-01-01T00:00:00Z"),
        );
        let all = json!({"selector": "ALL"});
        assert_eq!(select_logs(all.clone(), &[old, new]).unwrap(), ["new"]);
        assert_eq!(select_logs(all, &[old, next]).unwrap(), ["old"]);
        let exact = |count| json!({"selector": "EXACT", "count": count});
        assert_eq!(select_logs(exact(1), &[old, new]).unwrap(), ["new"]);
        assert_eq!(select_logs(exact(2), &[old, new]).unwrap(), ["new", "old"]);
        let two = select_logs(exact(2), &[old, next]).unwrap_err().to_string();
        assert!(two.contains("requires 2, but 1 match"), "{two}");
    }

    #[test]
    fn without_a_time_there_are_no_services() {
        assert!(services_after(|_| {}).is_ok());
        assert!(
            services_after(|json| json["tsaUrls"] = json!([]))
                .unwrap_err()
                .to_string()
                .contains("no verified time")
        );
        let old = |json: &mut Value| {
            json["tsaUrls"] = json!([]);
            json["rekorTlogUrls"] = json!([service_json("https://v1", 1, "2025-01-01T00:00:00Z", "a")]);
        };
        assert_eq!(services_after(old).unwrap().logs[0].version, RekorVersion::V1);
        assert!(services_after(|json| json["rekorTlogUrls"] = json!([])).is_err());
        assert!(services_after(|json| json["mediaType"] = json!("x")).is_err());
    }

    #[test]
    fn the_public_good_instance_can_be_used() {
        let services = SigningServices::from_instance(
            BuiltInInstance::PublicGood,
            "2026-01-01T00:00:00Z".parse().unwrap(),
        )
        .unwrap();
        assert_eq!(services.fulcio.unwrap().as_str(), "https://fulcio.sigstore.dev/");
        assert!(!services.logs.is_empty());
    }
}
