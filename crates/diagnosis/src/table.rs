//! The table of all causes. A cause that paths identify only needs a row here.

use quorate_types::reason::{CodeExplanation, CodeTopic};
use serde::{Deserialize, Serialize};

use crate::fix::FixAction::{
    AddBeforeStep, AddBuildOption, AddBuildkitOption, AddJibOption, AddToGradle, AddToGradleKotlin,
    AddToLastStage, AddToPom, AppendToStep, BeginBuildahWith, BeginCommandWith, BuildWith, CheckOutWith,
    PinSnapshotter, RaiseFileTimes, RunBeforeBuild, StartBuildkitWith, StartDirectly, TouchFiles,
    UpdateMavenPlugins,
};
use crate::fix::{FixAction, SuggestedFix};

/// The place and the text of a fix.
pub(super) type FixLine = (FixAction, &'static str);

pub(super) const EPOCH_ARGUMENT: FixLine = (AddBeforeStep, "ARG SOURCE_DATE_EPOCH");
pub(super) const COMMIT_DATE: FixLine = (BeginCommandWith, "date -u -d \"@$SOURCE_DATE_EPOCH\"");
/// Without its record, `uv run` would build and install the project in each container.
pub(super) const UV_FIXES: &[FixLine] =
    &[(AddBeforeStep, "ENV UV_NO_INSTALLER_METADATA=1"), (AddToLastStage, "ENV UV_NO_SYNC=1")];
/// Without its records, `pnpm start` would install packages in each container.
const NO_PNPM_INSTALL: FixLine = (AddToLastStage, "ENV pnpm_config_verify_deps_before_run=false");
/// Poetry installs the project below `.cache`, with a copy of pip whose `RECORD` has a random order.
const NO_POETRY_PIP: FixLine = (AddBeforeStep, "ENV POETRY_VIRTUALENVS_OPTIONS_NO_PIP=true");
/// Without their caches, `mvn spring-boot:run` and `cargo run` would download packages in each container.
const START_JAR: FixLine = (StartDirectly, r#"CMD ["java", "-jar", "FILE"]"#);
const START_PROGRAM: FixLine = (StartDirectly, r#"CMD ["PROGRAM"]"#);
pub(super) const EPOCH_VARIABLE: FixLine =
    (RunBeforeBuild, "export SOURCE_DATE_EPOCH=\"$(git log -1 --no-show-signature --format=%ct)\"");
/// buildah 1.28 needs the option, and 1.43 refuses it while the variable is set.
const BUILDAH_TIMESTAMP: FixLine =
    (BeginBuildahWith, "env -u SOURCE_DATE_EPOCH buildah build --timestamp \"$SOURCE_DATE_EPOCH\"");
pub(super) const BUILDAH_STORAGE: FixLine = (RunBeforeBuild, "export STORAGE_DRIVER=vfs");
const ONE_BUILD_TOOL: FixLine = (BuildWith, "sh ./build-image");
const RAISE_FILE_TIMES: FixLine = (RaiseFileTimes, "find . -exec touch -h {} +");
const MAVEN_TIMESTAMP: FixLine =
    (AddToPom, "<project.build.outputTimestamp>2020-01-01T00:00:00Z</project.build.outputTimestamp>");
const RPM_FIXES: &[FixLine] = &[
    EPOCH_ARGUMENT,
    (AppendToStep, "&& rm -f /var/lib/rpm/*.sqlite-shm /usr/lib/sysimage/rpm/*.sqlite-shm"),
];

/// What was checked to assign a difference to its cause, the weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CauseEvidence {
    /// No rule matches.
    None,
    /// The images state different inputs. The content was not checked, and may include changed programs.
    Metadata,
    /// Only the path matches. No changed program has such a cause.
    Path,
    /// All bytes are equal, except for the bytes that the entry's causes name.
    Bytes,
}

impl CauseEvidence {
    /// The names of all kinds in JSON.
    pub const CODES: [&str; 4] = ["none", "metadata", "path", "bytes"];

    /// The name in JSON.
    pub const fn code(self) -> &'static str {
        Self::CODES[self as usize]
    }
}

macro_rules! path_rule {
    ($cause:ident, $pattern:literal, $scope:ident, $lines:expr) => {
        PathRule {
            cause: DifferenceCause::$cause,
            pattern: $pattern,
            scope: RemovalScope::$scope,
            lines: $lines,
        }
    };
}

/// Defines `DifferenceCause`.
///
/// `lines` are the fixes for each entry of a cause. The patterns in `paths`, `remove`, `shared` and `files_in` have the four
/// values of `RemovalScope`, and are tried in this order. A pattern also matches everything below it. In a pattern, `**` is
/// any folder, `?` is one name, and `*` is a part of a name. A fix only keeps `*`.
macro_rules! causes {
    ($(
        $variant:ident = $code:literal, $evidence:ident,
            meaning: $meaning:literal,
            fix: $fix:literal
            $(, lines: [$($line:expr),+ $(,)?])?
            $(, remove: [$($removed:literal $(=> $also:expr)?),+ $(,)?])?
            $(, shared: [$($shared:literal),+ $(,)?])?
            $(, files_in: [$($folder:literal),+ $(,)?])?
            $(, paths: [$($path:literal => $path_lines:expr),+ $(,)?])?;
    )+) => {
        /// Why a part of two builds differs.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum DifferenceCause {
            $(#[doc = $meaning] $variant,)+
        }

        impl DifferenceCause {
            /// All causes, in the order of the table.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            /// The explanations for `quorate explain`.
            pub const TOPIC: CodeTopic = CodeTopic {
                title: "Causes of differences",
                introduction: Some("`compare`, `rebuild` and `verify --explain-dissent` group all differences by these causes."),
                codes: &[$(CodeExplanation { code: $code, meaning: $meaning, cause: None, fix: $fix, manual_section: None }),+],
            };

            /// The code, in lower case with hyphens.
            pub const fn code(self) -> &'static str {
                match self { $(Self::$variant => $code,)+ }
            }

            /// The cause in one sentence.
            pub const fn meaning(self) -> &'static str {
                match self { $(Self::$variant => $meaning,)+ }
            }

            /// What the rule of this cause checks.
            pub const fn evidence(self) -> CauseEvidence {
                match self { $(Self::$variant => CauseEvidence::$evidence,)+ }
            }

            pub(super) const fn fix_lines(self) -> &'static [FixLine] {
                match self { $(Self::$variant => &[$($($line),+)?],)+ }
            }
        }

        pub(super) const PATH_RULES: &[PathRule] = &[$(
            $($(path_rule!($variant, $path, Nothing, $path_lines),)+)?
            $($(path_rule!($variant, $removed, Match, &[$($also)?]),)+)?
            $($(path_rule!($variant, $shared, SharedFolder, &[]),)+)?
            $($(path_rule!($variant, $folder, DifferingFile, &[]),)+)?
        )+];
    };
}

causes! {
    Unexplained = "unexplained", None,
        meaning: "No known cause matches. This may be another input, an embedded time or path, or an attack.",
        fix: "compare the two files with `diffoscope`";

    BaseImage = "base-image", Metadata,
        meaning: "The two builds began with different base images.",
        fix: "add the digest to `FROM`; `quorate resolve IMAGE` prints it";
    PackageVersions = "package-versions", Metadata,
        meaning: "The two builds installed different versions of a package. Only a snapshot or a lock file is a lasting fix.",
        fix: "follow the warnings of `quorate rebuild --check`, and make a new release";
    GoVersion = "go-version", Metadata,
        meaning: "Different versions of Go compiled the program.",
        fix: "set `GOTOOLCHAIN` to one version";
    GoSettings = "go-settings", Metadata,
        meaning: "Go compiled the program with different flags, variables or git states. A Makefile or a script may set them.",
        fix: "set the flags and variables in the build, and add `-trimpath -buildvcs=false`, so that git tags do not change the program";
    VersionStamp = "version-stamp", Metadata,
        meaning: "A label has another version or commit. First check that both builds have the same commit and the same build arguments. The output of `git describe` also depends on the tags and the depth of the checkout.",
        fix: "build the same commit with the same build arguments on both machines. If `git describe` sets the label, also use a shallow checkout with only the released ref",
        lines: [(CheckOutWith, "git clone --depth 1 --no-tags --branch REF URL")];
    BuildTool = "build-tool", Metadata,
        meaning: "Different tools, or versions of a tool, wrote the images. A push that converts Docker's format to OCI has the same effect.",
        fix: "use one version of one tool on both machines, such as the script `build-image` of `quorate init`, and push in the format of the build",
        lines: [ONE_BUILD_TOOL];
    StorePaths = "store-paths", Metadata,
        meaning: "A package has two store paths, so the flake was evaluated with other values. It may import from a derivation whose output changes.",
        fix: "make each derivation that the flake imports reproducible, and build the same commit with the same submodules";

    MissingSubmodule = "missing-submodule", Path,
        meaning: "A folder is empty in one image, as if a submodule was not checked out.",
        fix: "check out the submodules on both machines",
        lines: [(RunBeforeBuild, "git submodule update --init --recursive")];
    GitFolder = "git-folder", Path,
        meaning: "The image contains a `.git` folder, which differs in each checkout.",
        fix: "add `**/.git` to `.dockerignore`, or remove the folder in the step that clones it",
        remove: ["**/.git"];
    GeneratedKeys = "generated-keys", Path,
        meaning: "The build generated a key. All containers would share it. Once it is removed, each container must create its own key when it starts.",
        fix: "remove the key in the same step, and generate it when the container starts",
        remove: [
            "etc/ssh/ssh_host_*",
            "etc/dropbear/*_host_key",
            "etc/ssl/private/ssl-cert-snakeoil.key",
            "etc/ssl/certs/ssl-cert-snakeoil.pem",
            "etc/pki/tls/private/localhost.key",
            "etc/pki/tls/certs/localhost.crt",
        ];
    MachineId = "machine-id", Path,
        meaning: "The build generated a random ID or seed for the machine.",
        fix: "empty `/etc/machine-id` in the same step",
        remove: ["var/lib/dbus/machine-id", "var/lib/systemd/random-seed"],
        paths: ["etc/machine-id" => &[(AppendToStep, "&& : >/etc/machine-id")]];
    InstallRecords = "install-records", Path,
        meaning: "A package manager recorded the time of the installation.",
        fix: "remove the record in the same step; for rpm, add `ARG SOURCE_DATE_EPOCH`",
        remove: [
            "**/node_modules/.modules.yaml" => NO_PNPM_INSTALL,
            "**/node_modules/.pnpm-workspace-state*" => NO_PNPM_INSTALL,
            "**/.yarn/install-state.gz",
            "lib/apk/db/scripts.tar*",
            "usr/lib/apk/db/scripts.tar*",
            "var/lib/dnf/history.sqlite*",
            "usr/lib/sysimage/libdnf5/transaction_history.sqlite*",
            "var/lib/yum/history",
            "var/lib/yum/yumdb",
        ],
        paths: [
            "var/lib/rpm/*" => RPM_FIXES,
            "usr/lib/sysimage/rpm/*" => RPM_FIXES,
            "**/*.dist-info/uv_cache.json" => UV_FIXES,
        ];
    LogFiles = "log-files", Path,
        meaning: "Logs contain times, and the cache of ldconfig contains inode numbers.",
        fix: "remove the files in the step that writes them",
        remove: [
            "var/log/*.log",
            "var/log/?/*",
            "var/log/?",
            "var/cache/ldconfig/aux-cache",
            "**/npm-debug.log",
            "**/yarn-error.log",
            "**/mkmf.log",
            "**/gem_make.out",
            "**/config.log",
        ];
    CacheFiles = "cache-files", Path,
        meaning: "Caches and temporary files contain times and random names.",
        fix: "remove them in the step that writes them, use `RUN --mount=type=cache`, or use an option such as pip's `--no-cache-dir`",
        remove: [
            "**/.cache/composer",
            "**/.cache/fontconfig",
            "**/.cache/gem",
            "**/.cache/go-build",
            "**/.cache/node-gyp",
            "**/.cache/pip",
            "**/.cache/pip-tools",
            "**/.cache/pipenv",
            "**/.cache/pnpm",
            "**/.cache/pypoetry/artifacts",
            "**/.cache/pypoetry/cache",
            "**/.cache/uv",
            "**/.cache/yarn",
            "**/node_modules/.cache",
            "**/.yarn/berry/index",
            "**/.yarn/berry/metadata",
            "**/.pnpm-store/?/?",
            "**/pnpm/store/?/?",
            "**/.local/state/pnpm",
            "**/.cargo/registry" => START_PROGRAM,
            "**/.cargo/git" => START_PROGRAM,
            "**/.cargo/.global-cache",
            "usr/local/cargo/registry" => START_PROGRAM,
            "usr/local/cargo/git" => START_PROGRAM,
            "usr/local/cargo/.global-cache",
            "**/.m2/repository" => START_JAR,
            "**/.gradle" => START_JAR,
            "**/.gem/specs",
            "**/.local/share/gem/specs",
            "**/.bundle/cache",
            "**/.composer/cache",
            "**/.config/go/telemetry",
            "**/go/pkg/mod/cache" => START_PROGRAM,
            "**/go/pkg/sumdb",
            "**/.local/share/NuGet",
            "**/.wget-hsts",
            "var/lib/apt/lists/*",
            "var/lib/dpkg/*-old",
            "var/cache/apt/*.bin",
            "var/cache/debconf/*-old",
            "tmp/node-compile-cache",
        ],
        shared: ["**/.npm", "**/.npm/_cacache", "**/.npm/_logs", "var/cache/?/*", "tmp/*", "var/tmp/*"],
        files_in: ["**/.cache", "**/.yarn/berry", "**/.pnpm-store", "**/pnpm/store"],
        paths: [
            "**/.cache/pypoetry/virtualenvs/?/lib/?/site-packages/pip-*" => &[NO_POETRY_PIP],
            // These folders have the installed packages themselves.
            "**/.cache/pypoetry/virtualenvs" => &[],
            "**/.npm/_npx" => &[],
            "**/.yarn/berry/cache" => &[],
            "**/.pnpm-store/?/links" => &[],
            "**/pnpm/store/?/links" => &[],
        ];

    LfsPointer = "lfs-pointer", Bytes,
        meaning: "One image has a Git LFS pointer, and the other has the file that the pointer names.",
        fix: "fetch the LFS files on both machines",
        lines: [(RunBeforeBuild, "git lfs install --local && git lfs pull")];
    PycTimes = "pyc-times", Bytes,
        meaning: "Only the time of the source file differs in compiled Python files.",
        fix: "add `ARG SOURCE_DATE_EPOCH` before the step; if the step imports Python code, also add `ARG PYTHONDONTWRITEBYTECODE=1`",
        lines: [EPOCH_ARGUMENT];
    JarTimes = "jar-times", Bytes,
        meaning: "Only the times of the entries differ in Java archives.",
        fix: "set `project.build.outputTimestamp` in Maven, with current plugins, or `preserveFileTimestamps = false` and `reproducibleFileOrder = true` in Gradle",
        lines: [
            MAVEN_TIMESTAMP,
            (AddToGradle, "tasks.withType(AbstractArchiveTask).configureEach { preserveFileTimestamps = false; reproducibleFileOrder = true }"),
            (AddToGradleKotlin, "tasks.withType<AbstractArchiveTask>().configureEach { isPreserveFileTimestamps = false; isReproducibleFileOrder = true }"),
            (BeginCommandWith, "jar --date=2020-01-01T00:00:00Z"),
        ];
    ZipTimes = "zip-times", Bytes,
        meaning: "Only the times of the entries differ in zip archives or wheels.",
        fix: "add `ARG SOURCE_DATE_EPOCH`; for `zip`, also set the times of the files, and use `-X`",
        lines: [
            EPOCH_ARGUMENT,
            (BeginCommandWith, "find . -exec touch -d \"@$SOURCE_DATE_EPOCH\" {} + && TZ=UTC zip -X"),
        ];
    GzipTimes = "gzip-times", Bytes,
        meaning: "Only the time in the header differs in gzip files.",
        fix: "compress with `gzip -n`",
        lines: [(BeginCommandWith, "gzip -n")];
    ArTimes = "ar-times", Bytes,
        meaning: "Only the times of the members differ in static libraries or other ar archives.",
        fix: "use `ar -D` and `ranlib -D`",
        lines: [(BeginCommandWith, "ar -D")];
    TextTimes = "text-times", Bytes,
        meaning: "Only dates with a time of day differ in text files.",
        fix: "write the commit time instead of the current time",
        lines: [EPOCH_ARGUMENT, COMMIT_DATE];
    ShadowDay = "shadow-day", Bytes,
        meaning: "Only the day on which a user was added differs in `/etc/shadow`.",
        fix: "remove the day in the step that adds the user";
    StorageDriver = "storage-driver", Bytes,
        meaning: "One layer repeats unchanged files of a lower layer, or has marks of overlayfs.",
        fix: "use one storage driver on both machines; start BuildKit with `BUILDKIT_DEBUG_FORCE_OVERLAY_DIFF=false`",
        lines: [BUILDAH_STORAGE, (StartBuildkitWith, "BUILDKIT_DEBUG_FORCE_OVERLAY_DIFF=false")];
    UmaskModes = "umask-modes", Bytes,
        meaning: "Only the permissions of the group and of other users differ.",
        fix: "reset the permissions of the checkout, or use `COPY --chmod`",
        lines: [(RunBeforeBuild, "chmod -R u=rwX,go=rX .")];
    FileOwners = "file-owners", Bytes,
        meaning: "All files of a layer belong to the user of the build machine.",
        fix: "use `COPY --chown`, or write the layer with a fixed owner",
        lines: [(BeginCommandWith, "tar --owner=0 --group=0 --numeric-owner")];
    FileTimes = "file-times", Bytes,
        meaning: "Only the modification times of files differ.",
        fix: "use a new `build-image`. It raises the old times of a checkout that a runner keeps, and pins BuildKit's snapshotter, which can differ in a container. It also sets `SOURCE_DATE_EPOCH`, `rewrite-timestamp=true` and `--no-cache`. Builds that overlap on one daemon can share a step despite `--no-cache`",
        lines: [
            RAISE_FILE_TIMES,
            (PinSnapshotter, "snapshotter=overlayfs"),
            (AddBuildOption, "rewrite-timestamp=true"),
            (AddBuildkitOption, "--no-cache"),
            BUILDAH_TIMESTAMP,
            (AddJibOption, "-Djib.container.filesModificationTime=EPOCH_PLUS_SECOND"),
        ];
    ImageTimes = "image-times", Bytes,
        meaning: "The configuration contains the time of the build.",
        fix: "set `SOURCE_DATE_EPOCH` to the commit time, and use it for labels; in a flake, remove `created = \"now\"`",
        lines: [EPOCH_VARIABLE, BUILDAH_TIMESTAMP, (AddJibOption, "-Djib.container.creationTime=EPOCH")];
    FileOrder = "file-order", Bytes,
        meaning: "The files of a layer are in another order.",
        fix: "sort the files",
        lines: [(BeginCommandWith, "tar --sort=name")];
    TarHeaders = "tar-headers", Bytes,
        meaning: "Equal files have tar headers in different formats.",
        fix: "use one version of one tool on both machines",
        lines: [ONE_BUILD_TOOL];
}

/// A cause, its usual fix, and the fix for a build that has the usual fix already.
const NEXT_FIXES: [(DifferenceCause, FixLine, FixLine); 3] = [
    // A step can unpack or download files with old times.
    (DifferenceCause::FileTimes, RAISE_FILE_TIMES, (TouchFiles, "touch -h FILE...")),
    // An import ignores `SOURCE_DATE_EPOCH`. Unlike `ENV`, an `ARG` does not change the containers.
    (DifferenceCause::PycTimes, EPOCH_ARGUMENT, (AddBeforeStep, "ARG PYTHONDONTWRITEBYTECODE=1")),
    // The default plugins of Maven 3.8 ignore the property.
    (
        DifferenceCause::JarTimes,
        MAVEN_TIMESTAMP,
        (
            UpdateMavenPlugins,
            "<plugin><artifactId>maven-jar-plugin</artifactId><version>3.4.2</version></plugin>",
        ),
    ),
];

/// The fix to try if `applied` did not help.
pub(super) fn find_next_fix(cause: DifferenceCause, applied: &SuggestedFix) -> Option<SuggestedFix> {
    let (_, usual, (action, line)) =
        NEXT_FIXES.iter().find(|row| row.0 == cause && row.1.1 == applied.line)?;
    // For copied files, a line for the step has become a line for their stage.
    Some(SuggestedFix::new(if *action == usual.0 { applied.action } else { *action }, *line))
}

/// A pattern of the table.
#[derive(Debug)]
pub(super) struct PathRule {
    pub(super) cause: DifferenceCause,
    pub(super) pattern: &'static str,
    pub(super) scope: RemovalScope,
    /// The fixes in addition to the removal.
    pub(super) lines: &'static [FixLine],
}

/// What the fix of a pattern removes. It must leave the installed programs, and the files that they need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RemovalScope {
    Nothing,
    /// All that the pattern matches.
    Match,
    /// All that the pattern matches, unless the layer installs a program there.
    SharedFolder,
    /// Only the file that differs, because other tools keep browsers, models or packages in this folder.
    DifferingFile,
}
