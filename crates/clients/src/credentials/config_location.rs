//! The places in which docker, podman, buildah and skopeo store logins.

use std::ffi::OsString;
use std::fmt;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use quorate_system::files;
use quorate_types::encoding::decode_text;
use tokio::io::AsyncReadExt as _;

use super::secret::Secret;

/// Larger files are refused.
const MAX_AUTH_FILE_BYTES: u64 = 1024 * 1024;

/// A place that may contain a configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum AuthConfigLocation {
    /// A default path. The file may be missing.
    DefaultFile(PathBuf),
    /// A file that the user named. It must exist.
    NamedFile(PathBuf),
    /// The value of `DOCKER_AUTH_CONFIG`.
    Variable(Secret),
}

impl AuthConfigLocation {
    /// The places for this process, in the order of precedence.
    pub(super) fn for_this_process() -> Vec<Self> {
        // The owner of `/proc/self` is the current user.
        let user = std::fs::metadata("/proc/self").ok().map(|process| process.uid());
        Self::from_environment(
            |name| std::env::var_os(name).filter(|value| !value.is_empty()),
            files::home_folder(),
            user,
        )
    }

    /// `DOCKER_AUTH_CONFIG` comes last. In GitLab jobs it contains the runner's login, and a `docker login`
    /// in the job may have more rights.
    fn from_environment(
        variable: impl Fn(&str) -> Option<OsString>,
        home: Option<PathBuf>,
        user: Option<u32>,
    ) -> Vec<Self> {
        let folder = |name: &str| variable(name).map(PathBuf::from);
        let mut locations = Vec::new();

        if let Some(file) = folder("REGISTRY_AUTH_FILE") {
            locations.push(Self::NamedFile(file));
        } else {
            let docker = folder("DOCKER_CONFIG").or_else(|| home.as_ref().map(|home| home.join(".docker")));
            if let Some(docker) = docker {
                locations.push(Self::DefaultFile(docker.join("config.json")));
            }

            // Without a login session, podman uses the second path for root in a container, and the third
            // for other users. For root, see `defaultPerUIDPathFormat` in
            // <https://github.com/containers/image/blob/05bf6511002d/pkg/docker/config/config.go>.
            let podman = [
                folder("XDG_RUNTIME_DIR"),
                user.map(|user| format!("/run/containers/{user}").into()),
                user.map(|user| format!("/run/user/{user}").into()),
                folder("XDG_CONFIG_HOME").or_else(|| home.map(|home| home.join(".config"))),
            ];
            for folder in podman.into_iter().flatten() {
                let is_podman_folder = folder.starts_with("/run/containers");
                let file = if is_podman_folder { "auth.json" } else { "containers/auth.json" };
                let location = Self::DefaultFile(folder.join(file));
                if !locations.contains(&location) {
                    locations.push(location);
                }
            }
        }

        if let Some(value) = variable("DOCKER_AUTH_CONFIG").and_then(|value| value.into_string().ok()) {
            locations.push(Self::Variable(Secret::new(value)));
        }
        locations
    }

    /// The content of the place; `None` if a default file is missing.
    pub(super) async fn read(&self) -> Result<Option<String>, String> {
        match self {
            Self::Variable(value) => decode_config(Ok(value.expose().into())),
            Self::DefaultFile(path) => match read_auth_file(path).await {
                // The name is too long if `DOCKER_CONFIG` has the content of the file, which no message may repeat.
                Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidFilename) => {
                    Ok(None)
                }
                read => decode_config(read),
            },
            Self::NamedFile(path) => decode_config(read_auth_file(path).await),
        }
    }
}

async fn read_auth_file(path: &Path) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    tokio::fs::File::open(path).await?.take(MAX_AUTH_FILE_BYTES + 1).read_to_end(&mut bytes).await?;
    Ok(bytes)
}

fn decode_config(read: std::io::Result<Vec<u8>>) -> Result<Option<String>, String> {
    match read {
        Ok(bytes) if bytes.len() as u64 > MAX_AUTH_FILE_BYTES => Err("it is larger than 1 MiB".to_owned()),
        Ok(bytes) => decode_text(&bytes).into_intact().map(Some).map_err(|error| error.to_string()),
        Err(error) => Err(error.to_string()),
    }
}

impl fmt::Display for AuthConfigLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            // The variable may have the logins instead of their path.
            Self::NamedFile(path) if !path.exists() => f.write_str("the file in REGISTRY_AUTH_FILE"),
            Self::DefaultFile(path) | Self::NamedFile(path) => path.display().fmt(f),
            Self::Variable(_) => f.write_str("DOCKER_AUTH_CONFIG"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list_locations(variables: &[(&str, &str)], home: Option<&str>, user: Option<u32>) -> Vec<String> {
        let get = |name: &str| variables.iter().find(|(n, _)| *n == name).map(|(_, value)| value.into());
        AuthConfigLocation::from_environment(get, home.map(PathBuf::from), user)
            .iter()
            .map(ToString::to_string)
            .collect()
    }

    #[test]
    fn all_default_paths_of_docker_and_podman_are_searched() {
        // Root in a container: no session.
        assert_eq!(
            list_locations(&[], Some("/root"), Some(0)),
            [
                "/root/.docker/config.json",
                "/run/containers/0/auth.json",
                "/run/user/0/containers/auth.json",
                "/root/.config/containers/auth.json",
            ]
        );
        let session = [
            ("DOCKER_CONFIG", "/ci"),
            ("XDG_RUNTIME_DIR", "/run/user/1000"),
            ("XDG_CONFIG_HOME", "/home/ann/etc"),
            ("DOCKER_AUTH_CONFIG", "{}"),
        ];
        assert_eq!(
            list_locations(&session, Some("/home/ann"), Some(1000)),
            [
                "/ci/config.json",
                "/run/user/1000/containers/auth.json",
                "/run/containers/1000/auth.json",
                "/home/ann/etc/containers/auth.json",
                "DOCKER_AUTH_CONFIG",
            ]
        );
        let named = [("REGISTRY_AUTH_FILE", "Cargo.toml"), ("DOCKER_AUTH_CONFIG", "{}")];
        assert_eq!(list_locations(&named, Some("/root"), Some(0)), ["Cargo.toml", "DOCKER_AUTH_CONFIG"]);
        assert!(list_locations(&[], None, None).is_empty());
    }
}
