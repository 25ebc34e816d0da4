//! The options by which a builder describes its build. Each can have a value for each system.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::str::FromStr;

use jiff::Timestamp;
use quorate_clients::registry::Registry;
use quorate_storage::build_output::BuildOutput;
use quorate_system::ci::origin::GivenBuildOrigin;
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::nix::NarHash;
use quorate_types::oci::{Digest, NixSystem};
use quorate_verify::attestation::BuildRemarks;

/// A build, as the options of `attest` and `predicate` describe it.
#[derive(Clone, Default)]
pub(crate) struct StatedBuild {
    pub(crate) builder: Option<String>,
    pub(crate) origin: GivenBuildOrigin,
    pub(crate) target: Option<String>,
    /// The system of each value that has none.
    pub(crate) system: Option<NixSystem>,
    pub(crate) nar_hash: Vec<PerSystem<NarHash>>,
    pub(crate) result: Vec<PerSystem<BuildOutput>>,
    pub(crate) built_image: Vec<PerSystem<BuildOutput>>,
    pub(crate) build_metadata: Vec<PerSystem<PathBuf>>,
    pub(crate) config_digest: Vec<PerSystem<Digest>>,
    pub(crate) built_at: Option<Timestamp>,
    pub(crate) flake_lock: Option<PathBuf>,
    pub(crate) closure_manifest: Vec<PerSystem<PathBuf>>,
    pub(crate) substituters: Option<String>,
    pub(crate) invocation: Option<String>,
    /// Whether missing values may come from the CI job and from git.
    pub(crate) may_infer: bool,
}

/// A value for one system, `PLATFORM=VALUE`, or for the system of `--platform`.
#[derive(Debug, Clone)]
pub(crate) struct PerSystem<T> {
    system: Option<NixSystem>,
    value: T,
}

impl<T: FromStr> FromStr for PerSystem<T> {
    type Err = T::Err;

    fn from_str(text: &str) -> Result<Self, T::Err> {
        let with_system = text
            .split_once('=')
            .and_then(|(system, value)| Some((NixSystem::from_any_name(system).ok()?, value)));
        Ok(match with_system {
            Some((system, value)) => Self { system: Some(system), value: value.parse()? },
            None => Self { system: None, value: text.parse()? },
        })
    }
}

impl StatedBuild {
    /// Whether no option names the result of the build.
    pub(crate) fn lacks_result(&self) -> bool {
        self.result.is_empty() && self.nar_hash.is_empty() && self.build_metadata.is_empty()
    }

    /// A program in `--result`, if no other option names its image. `--platform` would not make it usable.
    pub(super) fn find_script_without_image(&self) -> Option<&BuildOutput> {
        let lacks_image = self.built_image.is_empty() && self.config_digest.is_empty();
        self.result.iter().map(|option| &option.value).find(|result| lacks_image && result.is_image_script())
    }

    /// The paths of `--result` and `--built-image`.
    pub(crate) fn list_result_paths(&self) -> BTreeSet<&Path> {
        self.result.iter().chain(&self.built_image).map(|option| option.value.path()).collect()
    }

    /// Gives each image without a system the system in its configuration. Returns the digests of these configurations, so
    /// that no image is read twice.
    pub(super) async fn detect_systems(
        &mut self,
        registry: &Registry,
    ) -> Result<BTreeMap<NixSystem, Digest>, Error> {
        let mut config_digests = BTreeMap::new();
        if self.system.is_some() {
            return Ok(config_digests);
        }

        for image in
            self.built_image.iter_mut().chain(&mut self.result).filter(|image| image.system.is_none())
        {
            if let Some(config) = image.value.read_config(registry, None).await?
                && let Some(system) = config.system()
            {
                image.system = Some(system);
                config_digests.entry(system).or_insert(config.digest);
            }
        }
        Ok(config_digests)
    }

    /// Every system in the options, each once.
    pub(crate) fn list_systems(&self) -> Vec<NixSystem> {
        let mut systems: Vec<NixSystem> = Vec::new();
        let mentioned = self
            .system
            .into_iter()
            .chain(self.result.iter().filter_map(|option| option.system))
            .chain(self.built_image.iter().filter_map(|option| option.system))
            .chain(self.build_metadata.iter().filter_map(|option| option.system))
            .chain(self.config_digest.iter().filter_map(|option| option.system))
            .chain(self.nar_hash.iter().filter_map(|option| option.system))
            .chain(self.closure_manifest.iter().filter_map(|option| option.system));

        for system in mentioned {
            if !systems.contains(&system) {
                systems.push(system);
            }
        }
        systems
    }

    /// The optional fields of the vote for one system.
    pub(super) fn collect_remarks(&self, system: NixSystem) -> Result<BuildRemarks, Error> {
        let hash_file = |path: &PathBuf| match files::read_file(path) {
            Ok(bytes) => Ok(Digest::of(&bytes).to_string()),
            Err(error) => {
                Err(Error::invalid_request(format!("cannot read `{}`", path.display())).caused_by(error))
            }
        };
        let closure = self.find_value_for_system("--closure-manifest", &self.closure_manifest, system)?;
        let split_caches = |list: &String| list.split_whitespace().map(str::to_owned).collect();

        Ok(BuildRemarks {
            built_at: self.built_at,
            flake_lock_hash: self.flake_lock.as_ref().map(hash_file).transpose()?,
            closure_manifest: closure.map(hash_file).transpose()?,
            substituters: self.substituters.as_ref().map(split_caches),
            invocation: self.invocation.clone(),
            vote: None,
        })
    }

    /// The value of an option for a system.
    pub(super) fn find_value_for_system<'a, T>(
        &self,
        option: &str,
        values: &'a [PerSystem<T>],
        system: NixSystem,
    ) -> Result<Option<&'a T>, Error> {
        if self.system.is_none() && values.iter().any(|given| given.system.is_none()) {
            return Err(Error::invalid_request(format!("`{option}` has no platform"))
                .hint(format!("write `{option} PLATFORM=…`, or add `--platform`")));
        }

        let mut matching = values.iter().filter(|given| given.system.or(self.system) == Some(system));
        match (matching.next(), matching.next()) {
            (found, None) => Ok(found.map(|given| &given.value)),
            _ => Err(Error::invalid_request(format!("`{option}` is given twice for {}", system.platform()))),
        }
    }
}
