//! A line that removes a cause, and where it goes.

use serde::{Deserialize, Serialize};

/// The longest name or version that a fix repeats.
const MAX_WORD_BYTES: usize = 255;
/// The longest command or instruction that a fix repeats as a whole.
pub(super) const MAX_LINE_BYTES: usize = 1_000;

/// A line that removes a cause.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SuggestedFix {
    /// Where the line goes.
    pub action: FixAction,
    /// The text to paste. Words in capitals are placeholders, if they are not variables or instructions.
    pub line: String,
}

impl SuggestedFix {
    pub(super) fn new(action: FixAction, line: impl Into<String>) -> Self {
        Self { action, line: line.into() }
    }
}

macro_rules! actions {
    ($($variant:ident = $code:literal, $label:literal;)+) => {
        /// Where the line of a fix goes. A line only replaces a command if it has the other arguments of this command.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
        pub enum FixAction {
            $(#[doc = $label] $variant,)+
        }

        impl FixAction {
            /// The names of all actions in JSON.
            pub const CODES: &[&str] = &[$($code),+];

            /// The name in JSON.
            pub const fn code(self) -> &'static str {
                match self { $(Self::$variant => $code,)+ }
            }

            /// The instruction that precedes the line in a report.
            pub const fn label(self) -> &'static str {
                match self { $(Self::$variant => $label,)+ }
            }
        }
    };
}

actions! {
    AppendToStep = "append-to-step", "append to this step";
    AddBeforeStep = "add-before-step", "add before this step";
    AddToBuildStage = "add-to-build-stage", "add to the stage that builds these files";
    RemoveBeforeCopy = "remove-before-copy", "remove them where they are made, or ignore them in .dockerignore";
    AddToDockerignore = "add-to-dockerignore", "add to .dockerignore";
    ReplaceFrom = "replace-from", "pin the base image";
    PinVersion = "pin-version", "pin the version";
    AddBuildOption = "add-build-option", "with BuildKit, add to --output";
    AddBuildahOption = "add-buildah-option", "with buildah, add the option";
    AddToPom = "add-to-pom", "with Maven, add to the properties in pom.xml";
    AddToGradle = "add-to-gradle", "with Gradle, add to build.gradle";
    ChangeCommand = "change-command", "change the command to";
    RunBeforeBuild = "run-before-build", "run before each build";
    CheckOutWith = "check-out-with", "for `git describe`, check out on both machines with";
    BuildWith = "build-with", "build on both machines with";
    SetInNixImage = "set-in-nix-image", "in the arguments of the image, set";
    AddToDerivation = "add-to-derivation", "add to the derivation that writes these files";
    AppendToBuildScript = "append-to-build-script", "append to the script that writes these files";
    FindImport = "find-import", "make the imported derivation reproducible, which this command names";
    BeginCommandWith = "begin-command-with", "keep the other arguments, and begin the command with";
    AddAfterCommand = "add-after-command", "add after the command";
    UseLockFile = "use-lock-file", "move the packages to the lock file, and install them with";
    AddBuildkitOption = "add-buildkit-option", "with BuildKit, run one build at a time, and add the option";
    StartBuildkitWith = "start-buildkit-with", "with BuildKit, start each daemon with the variable";
    MoveToEndOfStep = "move-to-end-of-step", "move to the end of this step";
    UpdateMavenPlugins = "update-maven-plugins", "with Maven, update each plugin that writes the archive, such as";
    ReplaceInPom = "replace-in-pom", "in pom.xml, replace it with";
    UseOwnBaseImage = "use-own-base-image", "to rule out a change, move this step to a base image that you push once";
    MoveToEndOfStage = "move-to-end-of-stage", "move it to the end of the stage from which the files are copied";
    RaiseFileTimes = "raise-file-times", "if a runner keeps its checkout, run before each build";
    PinSnapshotter = "pin-snapshotter", "if a builder runs in a container, generate build-image again, so that it has";
    TouchFiles = "touch-files", "BuildKit keeps times from before the commit, so end the step that writes these files with";
    BeginBuildahWith = "begin-buildah-with", "with buildah, keep the other arguments, and begin the command with";
    AddJibOption = "add-jib-option", "with Jib, add to the command of Maven or Gradle";
    AddToGradleKotlin = "add-to-gradle-kotlin", "with Gradle, add to build.gradle.kts";
    AddToLastStage = "add-to-last-stage", "so that containers install nothing, add to the last stage";
    StartDirectly = "start-directly", "a container that starts the build tool would download again, so start the built program";
}

/// Whether text from an image may appear in a line that a user pastes into a shell or a Dockerfile.
pub(super) fn is_safe_word(text: &str) -> bool {
    let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || b"._-+~:@/".contains(&byte);
    (1..=MAX_WORD_BYTES).contains(&text.len())
        && text.bytes().all(is_safe)
        && !text.starts_with(['-', '~'])
        && !text.split('/').any(|part| part == ".." || part == ".")
}

/// Whether a word of a command means the same with and without quotes.
pub(super) fn is_plain_argument(word: &str) -> bool {
    !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-+:@/=,".contains(&byte))
}

/// The later of two versions, by the numbers in them.
pub(super) fn pick_later_version<'a>(one: &'a str, other: &'a str) -> &'a str {
    let numbers = |version: &str| -> Vec<u64> {
        version.split(|c: char| !c.is_ascii_digit()).filter_map(|part| part.parse().ok()).collect()
    };
    if numbers(other) > numbers(one) { other } else { one }
}
