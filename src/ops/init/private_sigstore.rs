//! The settings of a private Sigstore, as files for the CI jobs.

use std::path::Path;

use quorate_clients::sigstore::signing_config::SigningServices;
use quorate_init::{GeneratedFile, SIGNING_CONFIG_PATH, TRUSTED_ROOT_PATH};
use quorate_system::{clock, files};
use quorate_types::error::Error;
use quorate_verify::attestation::SigstoreTrust;
use quorate_verify::policy::TransparencyLevel;
use serde_json::{Value, json};
use url::Url;

const ADDRESS_VARIABLES: [&str; 3] = ["QUORATE_FULCIO_URL", "QUORATE_REKOR_URL", "QUORATE_TSA_URL"];

/// The private Sigstore that the variables of `quorate` name.
#[derive(Debug, Clone, Default)]
pub(crate) struct PrivateSigstore {
    /// The files that its jobs need: the trusted root, and the services.
    pub(crate) files: Vec<GeneratedFile>,
    /// Whether jobs can sign without a key.
    pub(crate) has_authority: bool,
}

impl PrivateSigstore {
    pub(crate) fn has_file(&self, path: &str) -> bool {
        self.files.iter().any(|file| file.path == path)
    }

    /// For jobs without a private trusted root, which would use the public Sigstore instead of the named service.
    pub(crate) fn refuse_services_without_root(
        read_variable: impl Fn(&str) -> Option<String>,
    ) -> Result<(), Error> {
        let mut names = ["QUORATE_TUF_URL", "QUORATE_SIGNING_CONFIG"].into_iter().chain(ADDRESS_VARIABLES);
        let Some(name) = names.find(|name| read_variable(name).is_some()) else { return Ok(()) };

        Err(Error::invalid_request(format!(
            "nothing was written: {name} is set, but without a trusted root, the jobs would use the public Sigstore"
        ))
        .hint(
            "for your own Sigstore, set QUORATE_TRUSTED_ROOT and QUORATE_SIGNING_CONFIG. For the public log, add \
             `--transparency rekor`",
        ))
    }

    /// Reads the files and addresses in the variables; `None` if the jobs need no private trusted root.
    ///
    /// # Errors
    /// If a file cannot be read.
    pub(crate) fn from_variables(
        read_variable: impl Fn(&str) -> Option<String>,
        transparency: TransparencyLevel,
    ) -> Result<Option<Self>, Error> {
        if transparency == TransparencyLevel::None {
            return Ok(None);
        }

        let read_file = |name: &str| -> Result<Option<String>, Error> {
            let Some(path) = read_variable(name) else { return Ok(None) };
            let text = files::read_text(Path::new(&path)).map_err(|why| {
                Error::invalid_request(format!("cannot read `{path}`, the file in {name}")).caused_by(why)
            })?;
            Ok(Some(text))
        };

        let root = read_file("QUORATE_TRUSTED_ROOT")?;
        let mut services = read_file("QUORATE_SIGNING_CONFIG")?;
        let addresses = ADDRESS_VARIABLES.map(&read_variable);
        if services.is_none() && addresses.iter().any(Option::is_some) {
            refuse_logins(&addresses)?;
            services =
                Some(format_signing_config(&addresses, read_variable("QUORATE_REKOR_VERSION").as_deref()));
        }

        let Some(root) = root else { return Ok(None) };
        // The copy gets committed. The parser's error could quote a file that is a secret.
        if SigstoreTrust::from_json(root.as_bytes()).is_err() {
            return Err(Error::invalid_request(
                "the file in QUORATE_TRUSTED_ROOT is not a valid trusted root",
            )
            .hint("name the `trusted_root.json` of your Sigstore"));
        }

        let has_authority = match &services {
            Some(services) => SigningServices::parse_config(services, clock::now())?
                .select_for(transparency)?
                .fulcio
                .is_some(),
            // The jobs sign with the public services.
            None => true,
        };

        let mut files = vec![GeneratedFile { path: TRUSTED_ROOT_PATH.to_owned(), text: root }];
        if let Some(text) = services {
            files.push(GeneratedFile { path: SIGNING_CONFIG_PATH.to_owned(), text });
        }

        Ok(Some(Self { files, has_authority }))
    }
}

/// The addresses become a part of a committed file.
fn refuse_logins(addresses: &[Option<String>; 3]) -> Result<(), Error> {
    for (name, address) in ADDRESS_VARIABLES.iter().zip(addresses) {
        let url = address.as_deref().and_then(|address| Url::parse(address).ok());
        if url.is_some_and(|url| !url.username().is_empty() || url.password().is_some()) {
            return Err(Error::invalid_request(format!("the URL in {name} has a login")).hint(format!(
                "remove the login, because `init` writes the URL to `{SIGNING_CONFIG_PATH}`"
            )));
        }
    }
    Ok(())
}

/// A Sigstore `SigningConfig` with the addresses of Fulcio, Rekor and a timestamp authority.
fn format_signing_config([fulcio, rekor, tsa]: &[Option<String>; 3], rekor_version: Option<&str>) -> String {
    let service = |url: &Option<String>, version: u32| -> Value {
        let since = json!({"start": "2020-01-01T00:00:00Z"});
        let services = url
            .iter()
            .map(|url| json!({"url": url, "majorApiVersion": version, "validFor": since, "operator": url}));
        services.collect()
    };

    let config = json!({
        "mediaType": "application/vnd.dev.sigstore.signingconfig.v0.2+json",
        "caUrls": service(fulcio, 1),
        "rekorTlogUrls": service(rekor, if rekor_version == Some("1") { 1 } else { 2 }),
        "rekorTlogConfig": {"selector": "ANY"},
        "tsaUrls": service(tsa, 1),
        "tsaConfig": {"selector": "ANY"},
    });
    format!("{config:#}\n")
}
