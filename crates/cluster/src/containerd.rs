//! Checks that containerd is configured to call image verifiers. If containerd skips them, only its log shows
//! that.

use jiff::SignedDuration;
use quorate_types::oci::Repository;
use quorate_types::reason::NodeCode;
use quorate_verify::policy::WeakSpot;
use serde::Deserialize;
use toml::Table;

use crate::name::expand_image_name;

/// containerd's default for `max_concurrent_downloads`.
const DEFAULT_CONCURRENT_DOWNLOADS: i64 = 3;
/// containerd's default for `config_path`.
const DEFAULT_CONFIG_PATH: &str = "/etc/containerd/certs.d:/etc/docker/certs.d";

/// The relevant parts of the output of `containerd config dump`, which includes default values.
#[derive(Deserialize)]
#[serde(expecting = "the output of `containerd config dump`")]
struct RawContainerdConfig {
    disabled_plugins: Vec<String>,
    plugins: RawContainerdPlugins,
}

#[derive(Deserialize)]
#[serde(expecting = "a table of plugins")]
struct RawContainerdPlugins {
    #[serde(rename = "io.containerd.cri.v1.images")]
    images: RawCriImageOptions,
    /// `None` if the plugin is disabled.
    #[serde(rename = "io.containerd.image-verifier.v1.bindir")]
    verifiers: Option<RawVerifierOptions>,
}

/// How images of Pods are pulled.
#[derive(Deserialize)]
#[allow(clippy::struct_excessive_bools, reason = "these are the options of containerd")]
#[serde(expecting = "a table of image options")]
struct RawCriImageOptions {
    /// Required, so that parsing fails for versions before 2.1, which call no verifiers for Pods.
    use_local_image_pull: bool,
    max_concurrent_downloads: i64,
    disable_snapshot_annotations: bool,
    discard_unpacked_layers: bool,
    image_pull_with_sync_fs: bool,
    #[serde(default)]
    registry: RawCriRegistry,
    #[serde(default)]
    pinned_images: RawPinnedImages,
}

#[derive(Deserialize, Default)]
#[serde(expecting = "a table of pinned images")]
struct RawPinnedImages {
    sandbox: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(default, expecting = "a table of registry options")]
struct RawCriRegistry {
    config_path: String,
    mirrors: Table,
    configs: Table,
    auths: Table,
}

#[derive(Deserialize)]
#[serde(expecting = "a table of verifier options")]
struct RawVerifierOptions {
    bin_dir: String,
    max_verifiers: i64,
    per_verifier_timeout: String,
}

/// The settings of containerd that affect image verifiers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContainerdConfig {
    /// The folder of the verifiers. Empty if verifiers are disabled.
    pub folder: String,
    /// The time limit of each verifier.
    pub patience: SignedDuration,
    /// How many verifiers containerd calls; `None` if it calls all.
    max_verifiers: Option<usize>,
    /// The sandbox (pause) image, which every Pod needs.
    pub sandbox: Option<String>,
    /// The folders with the mirrors and certificates of registries, separated by `:`.
    config_path: String,
    /// Problems that bypass verification or prevent pulls.
    pub problems: Vec<WeakSpot>,
}

/// A file in the folder of image verifiers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageVerifierFile {
    /// The file name.
    pub name: String,
    /// Whether the file is executable.
    pub is_program: bool,
    /// Whether the file is `quorate`.
    pub is_ours: bool,
}

impl ContainerdConfig {
    /// Parses the output of `containerd config dump`.
    ///
    /// # Errors
    /// When the text is not such output, or is from a version before 2.1.
    pub fn parse(dump: &str) -> Result<Self, toml::de::Error> {
        let RawContainerdConfig { disabled_plugins, plugins } = toml::from_str(dump)?;

        let mut problems = Vec::new();
        let is_required = |name: &&String| {
            name.starts_with("io.containerd.image-verifier.v1")
                || name.starts_with("io.containerd.transfer.v1")
        };
        for name in disabled_plugins.iter().filter(is_required) {
            let detail = format!("`disabled_plugins` has {name}: containerd calls no verifier");
            problems.push(node_problem(NodeCode::VerifiersOff, detail));
        }
        problems.extend(plugins.images.list_verifier_bypasses());

        let verifiers = plugins.verifiers.as_ref();
        let timeout = verifiers.and_then(|options| options.per_verifier_timeout.parse().ok());
        let config_path = Some(plugins.images.registry.config_path).filter(|path| !path.is_empty());
        Ok(Self {
            config_path: config_path.unwrap_or_else(|| DEFAULT_CONFIG_PATH.to_owned()),
            folder: verifiers.map_or_default(|options| options.bin_dir.clone()),
            patience: timeout.unwrap_or_default(),
            max_verifiers: verifiers.and_then(|options| usize::try_from(options.max_verifiers).ok()),
            sandbox: plugins.images.pinned_images.sandbox,
            problems,
        })
    }

    /// The folders in which containerd looks for the mirrors and certificates of a registry. The first
    /// folder that exists applies.
    pub fn host_config_folders(&self, host: &str) -> Vec<String> {
        let escaped = host.rsplit_once(':').map(|(name, port)| format!("{name}_{port}_"));
        let names: Vec<&str> = escaped.as_deref().into_iter().chain([host, "_default"]).collect();
        let roots = self.config_path.split(':').filter(|root| !root.is_empty());
        roots.flat_map(|root| names.iter().map(move |name| format!("{root}/{name}"))).collect()
    }

    /// The sandbox image, if no rule or exemption matches it.
    pub fn find_uncovered_sandbox_image(&self, is_covered: impl Fn(&Repository) -> bool) -> Option<&str> {
        let name = self.sandbox.as_deref()?;
        (!expand_image_name(name).is_ok_and(|image| is_covered(&image.repository))).then_some(name)
    }

    /// Adds a problem if no rule or exemption matches the sandbox image. A node that enforces the policy
    /// could then start no Pod.
    pub fn check_sandbox_image(&mut self, is_covered: impl Fn(&Repository) -> bool) {
        if let Some(image) = self.find_uncovered_sandbox_image(is_covered) {
            let detail = format!("the sandbox image {image} is neither covered nor exempt: no Pod can start");
            self.problems.push(node_problem(NodeCode::SandboxRefused, detail));
        }
    }

    /// Adds the problems of the folder of verifiers. `needed_timeout` is the time limit of `quorate`.
    pub fn check_verifier_folder(
        &mut self,
        mut entries: Vec<ImageVerifierFile>,
        needed_timeout: SignedDuration,
    ) {
        if self.folder.is_empty() {
            // A disabled plugin has no folder either, and has its own problem.
            if !self.problems.iter().any(|problem| problem.code == NodeCode::VerifiersOff.code()) {
                let detail = "`bin_dir` names no folder: containerd calls no verifier".to_owned();
                self.problems.push(node_problem(NodeCode::VerifiersOff, detail));
            }
            return;
        }

        let mut add_problem = |code, detail| self.problems.push(node_problem(code, detail));
        // containerd calls the first `max_verifiers` files, in the order of their names.
        entries.sort_by(|one, other| one.name.cmp(&other.name));
        let folder = &self.folder;

        for entry in entries.iter().filter(|entry| !entry.is_program) {
            let name = &entry.name;
            add_problem(
                NodeCode::NoProgram,
                format!("`{folder}/{name}` cannot be started: every pull of this node fails"),
            );
        }

        let per_verifier_timeout = self.patience;
        let max_verifiers = self.max_verifiers.unwrap_or(entries.len());
        match entries.iter().position(|entry| entry.is_ours) {
            None => add_problem(NodeCode::NoVerifier, format!("`{folder}` has no link to quorate")),
            Some(position) if position >= max_verifiers => {
                add_problem(
                    NodeCode::Skipped,
                    format!("`max_verifiers` is {max_verifiers}, and {position} other verifiers come first"),
                );
            }
            Some(_) if per_verifier_timeout <= needed_timeout => {
                let needed = needed_timeout.as_secs();
                add_problem(
                    NodeCode::Impatient,
                    format!(
                        "`per_verifier_timeout` is {per_verifier_timeout:#}, and an answer may take {needed} s: \
                         lower QUORATE_TIMEOUT, or raise `per_verifier_timeout`"
                    ),
                );
            }
            Some(_) => {}
        }
    }
}

/// The problem that `quorate` cannot reach a registry for which containerd has settings in `folder`.
pub fn describe_unreachable_host(host: &str, folder: &str, cause: &str) -> WeakSpot {
    let detail = format!(
        "`quorate` does not use the mirrors and certificates in `{folder}`, and cannot reach {host}: {cause}"
    );
    node_problem(NodeCode::HostUnreachable, detail)
}

impl RawCriImageOptions {
    /// The options that make containerd pull images without calling verifiers.
    fn list_verifier_bypasses(&self) -> Vec<WeakSpot> {
        let remove_hint = "remove the option";
        let hosts_hint = "use `config_path` and a `hosts.toml` instead";
        let downloads = self.max_concurrent_downloads;

        let mut problems = Vec::new();
        if self.use_local_image_pull {
            problems.push(local_pull_problem("use_local_image_pull = true", remove_hint));
        }
        if downloads != DEFAULT_CONCURRENT_DOWNLOADS {
            let hint = "set it for the plugin `io.containerd.transfer.v1.local`";
            problems.push(local_pull_problem(&format!("max_concurrent_downloads = {downloads}"), hint));
        }
        if !self.disable_snapshot_annotations {
            let hint = "set `enable_remote_snapshot_annotations` in the `exports` of the snapshotter";
            problems.push(local_pull_problem("disable_snapshot_annotations = false", hint));
        }
        if self.discard_unpacked_layers {
            problems.push(local_pull_problem("discard_unpacked_layers = true", remove_hint));
        }
        if self.image_pull_with_sync_fs {
            problems.push(local_pull_problem("image_pull_with_sync_fs = true", remove_hint));
        }

        if !self.registry.mirrors.is_empty() {
            problems.push(local_pull_problem("registry.mirrors", hosts_hint));
        }
        if !self.registry.configs.is_empty() {
            problems.push(local_pull_problem("registry.configs", hosts_hint));
        }
        if !self.registry.auths.is_empty() {
            problems.push(local_pull_problem("registry.auths", hosts_hint));
        }

        problems
    }
}

/// The problem that `option` makes containerd pull images without calling verifiers.
fn local_pull_problem(option: &str, hint: &str) -> WeakSpot {
    let detail = format!("`{option}`: containerd pulls images of Pods without calling verifiers; {hint}");
    node_problem(NodeCode::LocalPull, detail)
}

fn node_problem(code: NodeCode, detail: String) -> WeakSpot {
    WeakSpot { code: code.code(), detail }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The relevant parts of the default configuration of containerd 2.4.2.
    const CONFIG_DUMP: &str = "version = 4\ndisabled_plugins = []\n[plugins]\n\
        [plugins.'io.containerd.cri.v1.images']\nsnapshotter = 'overlayfs'\ndisable_snapshot_annotations = true\n\
        discard_unpacked_layers = false\nmax_concurrent_downloads = 3\nimage_pull_with_sync_fs = false\n\
        use_local_image_pull = false\n[plugins.'io.containerd.cri.v1.images'.registry]\nconfig_path = ''\n\
        [plugins.'io.containerd.image-verifier.v1.bindir']\nbin_dir = '/opt/containerd/image-verifier/bin'\n\
        max_verifiers = 10\nper_verifier_timeout = '10s'\n";

    fn problem_codes(config: &ContainerdConfig) -> Vec<&'static str> {
        config.problems.iter().map(|problem| problem.code).collect()
    }

    /// The conditions are those of `docs/cri/config.md` in containerd 2.4.2.
    #[test]
    fn options_that_bypass_verifiers_are_found() {
        let codes_with = |from: &str, to: &str| {
            assert!(CONFIG_DUMP.contains(from));
            problem_codes(&ContainerdConfig::parse(&CONFIG_DUMP.replace(from, to)).unwrap())
        };
        for (from, to) in [
            ("local_image_pull = false", "local_image_pull = true"),
            ("downloads = 3", "downloads = 5"),
            ("annotations = true", "annotations = false"),
            ("discard_unpacked_layers = false", "discard_unpacked_layers = true"),
            ("sync_fs = false", "sync_fs = true"),
            ("config_path = ''", "mirrors.'docker.io'.endpoint = ['https://mirror.example']"),
            ("config_path = ''", "configs.'ghcr.io'.auth.username = 'a'"),
            ("config_path = ''", "auths.'https://ghcr.io'.username = 'a'"),
        ] {
            assert_eq!(codes_with(from, to), ["local-pull"], "{to}");
        }
        assert!(
            codes_with("config_path = ''", "config_path = '/etc/containerd/certs.d'\nmirrors = {}")
                .is_empty()
        );
        let off = "disabled_plugins = ['io.containerd.image-verifier.v1.bindir', 'io.containerd.nri.v1.nri']";
        assert_eq!(codes_with("disabled_plugins = []", off), ["verifiers-off"]);
        // Partial configurations and older versions are errors.
        for part in ["", "version = 3", &CONFIG_DUMP.replace("use_local_image_pull = false", "")] {
            assert!(ContainerdConfig::parse(part).is_err(), "{part}");
        }
    }

    /// The order is that of `hostPaths` in containerd 2.4.2.
    #[test]
    fn a_registry_has_its_settings_in_one_of_several_folders() {
        let folders = |config_path: &str, host| {
            let dump = CONFIG_DUMP.replace("config_path = ''", &format!("config_path = '{config_path}'"));
            ContainerdConfig::parse(&dump).unwrap().host_config_folders(host)
        };
        assert_eq!(folders("/a", "one.test:5000"), ["/a/one.test_5000_", "/a/one.test:5000", "/a/_default"]);
        assert_eq!(
            folders("/a:/b", "one.test"),
            ["/a/one.test", "/a/_default", "/b/one.test", "/b/_default"]
        );
        assert_eq!(folders("", "one.test")[0], "/etc/containerd/certs.d/one.test");
    }

    #[test]
    fn problems_in_the_verifier_folder_are_found() {
        let entry = |name: &&str| ImageVerifierFile {
            name: (*name).to_owned(),
            is_program: *name != "README",
            is_ours: *name == "10-quorate",
        };
        let codes_with = |from: &str, to: &str, names: &[&str]| {
            let mut containerd = ContainerdConfig::parse(&CONFIG_DUMP.replace(from, to)).unwrap();
            containerd.check_verifier_folder(names.iter().map(entry).collect(), SignedDuration::from_secs(8));
            problem_codes(&containerd)
        };
        assert!(codes_with("", "", &["10-quorate"]).is_empty());
        assert_eq!(codes_with("", "", &["10-quorate", "README"]), ["no-program"]);
        assert_eq!(codes_with("", "", &[]), ["no-verifier"]);
        assert_eq!(codes_with("/opt/containerd/image-verifier/bin", "", &[]), ["verifiers-off"]);
        assert_eq!(codes_with("v1.bindir", "v1.other", &[]), ["verifiers-off"]);
        assert_eq!(codes_with("verifiers = 10", "verifiers = 1", &["10-quorate", "05-other"]), ["skipped"]);
        assert!(codes_with("verifiers = 10", "verifiers = -1", &["10-quorate", "05-other"]).is_empty());
        assert_eq!(codes_with("'10s'", "'5s'", &["10-quorate"]), ["impatient"]);
        assert!(codes_with("'10s'", "'1m30s'", &["10-quorate"]).is_empty());
    }
}
