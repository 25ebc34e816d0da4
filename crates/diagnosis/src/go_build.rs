//! The build information in a program of Go 1.18 or later, as `go version -m` prints it.

use memchr::memmem;

use crate::fix::{FixAction, SuggestedFix, is_plain_argument, is_safe_word, pick_later_version};
use crate::groups::CauseFinding;
use crate::table::{COMMIT_DATE, DifferenceCause, EPOCH_ARGUMENT};

const MAGIC: &[u8] = b"\xff Go buildinf:";
/// The magic, the size of a pointer, the flags, and 16 zeros.
const HEADER_BYTES: usize = 32;
/// The flag for strings that follow the header.
const HAS_INLINE_STRINGS: u8 = 2;
/// The most bytes of the information that are read.
const MAX_INFORMATION_BYTES: usize = 256 << 10;
const MAX_VERSION_BYTES: usize = 100;
const MAX_SETTINGS: usize = 40;
const MAX_SETTING_BYTES: usize = 4_000;
const MAX_VARINT_BYTES: usize = 4;

/// How a program was compiled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct GoBuild {
    version: String,
    /// The version of the module, flags, variables and the git state, as `KEY=VALUE`.
    settings: Vec<String>,
}

/// Searches the pieces of a program for its build information.
#[derive(Debug, Default)]
pub(super) struct GoBuildScanner {
    /// The last bytes, or the bytes after the header.
    buffer: Vec<u8>,
    has_header: bool,
}

impl GoBuildScanner {
    pub(super) fn update(&mut self, bytes: &[u8]) {
        if self.has_header {
            let room = MAX_INFORMATION_BYTES - self.buffer.len();
            return self.buffer.extend_from_slice(&bytes[..room.min(bytes.len())]);
        }

        self.buffer.extend_from_slice(bytes);
        let is_header = |at: &usize| match self.buffer.get(at + MAGIC.len()..at + HEADER_BYTES) {
            Some([4 | 8, flags, zeros @ ..]) => {
                flags & HAS_INLINE_STRINGS != 0 && zeros.iter().all(|byte| *byte == 0)
            }
            _ => false,
        };
        let header = memmem::find_iter(&self.buffer, MAGIC).find(is_header);
        self.has_header = header.is_some();

        let searched = header.map_or(self.buffer.len().saturating_sub(HEADER_BYTES), |at| at + HEADER_BYTES);
        self.buffer.drain(..searched);
        self.buffer.truncate(MAX_INFORMATION_BYTES);
    }

    pub(super) fn finish(self) -> Option<GoBuild> {
        if !self.has_header {
            return None;
        }

        let (version, rest) = split_string(&self.buffer)?;
        let version =
            std::str::from_utf8(version).ok().filter(|text| (1..=MAX_VERSION_BYTES).contains(&text.len()))?;

        let modules = String::from_utf8_lossy(split_string(rest).map_or(&[], |(modules, _)| modules));
        let settings = modules.lines().filter_map(read_setting);
        let settings = settings.filter(|setting| setting.len() <= MAX_SETTING_BYTES).take(MAX_SETTINGS);
        Some(GoBuild { version: version.to_owned(), settings: settings.collect() })
    }
}

/// The setting in a line of the information.
fn read_setting(line: &str) -> Option<String> {
    if let Some(setting) = line.strip_prefix("build\t") {
        return Some(setting.to_owned());
    }

    // Since 1.24, Go derives the version of the main module from git tags. A downloaded module also has a checksum.
    let (_path, version) = line.strip_prefix("mod\t")?.trim_end().split_once('\t')?;
    (!version.contains('\t')).then(|| format!("mod={version}"))
}

/// Whether `-ldflags` differ in a variable that is named like a time, or that has a time of day.
fn has_other_time_flag(ours: &[String], theirs: &[String]) -> bool {
    let [ours, theirs] =
        [ours, theirs].map(|settings| settings.iter().find_map(|setting| setting.strip_prefix("-ldflags=")));
    let Some((ours, theirs)) = ours.zip(theirs) else { return false };

    ours.split("-X").filter(|flag| !theirs.contains(flag)).any(|flag| {
        let (path, value) = flag.rsplit_once('=').unwrap_or_default();
        let name = path.rsplit('.').next().unwrap_or_default().to_ascii_lowercase();
        ["date", "time", "stamp", "built"].iter().any(|word| name.contains(word))
            || value.matches(':').count() >= 2
    })
}

/// Splits off a string that begins with its length as a varint.
fn split_string(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    // Each byte has seven bits of the length, the lowest first. Only the last byte lacks the high bit.
    let last = bytes.iter().take(MAX_VARINT_BYTES).position(|byte| *byte < 0x80)?;
    let (digits, rest) = bytes.split_at(last + 1);
    rest.split_at_checked(digits.iter().rev().fold(0, |length, byte| length << 7 | usize::from(byte & 0x7f)))
}

impl GoBuild {
    pub(super) fn heap_bytes(&self) -> usize {
        self.settings.iter().map(|setting| setting.len() + 48).sum::<usize>() + self.version.len()
    }

    /// The cause if two programs were compiled in different ways, and how each was compiled.
    pub(super) fn find_cause(&self, other: &Self) -> Option<(CauseFinding, [String; 2])> {
        let set_variable =
            |variable: &str| SuggestedFix::new(FixAction::AddToBuildStage, format!("ENV {variable}"));

        if self.version != other.version {
            let version = pick_later_version(&self.version, &other.version);
            let version = version.split(' ').next().filter(|version| is_safe_word(version));
            let fix = set_variable(&format!("GOTOOLCHAIN={}", version.unwrap_or("VERSION")));
            let finding = CauseFinding::with_fixes(DifferenceCause::GoVersion, vec![fix]);
            return Some((finding, [self.version.clone(), other.version.clone()]));
        }

        let [ours, theirs] = [(self, other), (other, self)].map(|(one, other)| {
            one.settings
                .iter()
                .filter(|setting| !other.settings.contains(setting))
                .cloned()
                .collect::<Vec<_>>()
        });
        if ours.is_empty() && theirs.is_empty() {
            return None;
        }

        // With `-trimpath`, Go would keep the date, but no longer record the flag that shows it.
        let mut fixes = if has_other_time_flag(&ours, &theirs) {
            [EPOCH_ARGUMENT, COMMIT_DATE].map(|(action, line)| SuggestedFix::new(action, line)).into()
        } else {
            // The user's flags stay. If they have `-tags` too, Go uses the last one.
            let is_tags = |setting: &&String| setting.starts_with("-tags=") && is_plain_argument(setting);
            let tags =
                ours.iter().chain(&theirs).find(is_tags).map_or_else(String::new, |tags| format!(" {tags}"));
            vec![set_variable(&format!("GOFLAGS=\"${{GOFLAGS:-}}{tags} -trimpath -buildvcs=false\""))]
        };
        fixes.extend(
            ours.iter().filter(|setting| is_go_variable(setting)).map(|variable| set_variable(variable)),
        );

        let describe = |settings: Vec<String>| {
            if settings.is_empty() { "not set".to_owned() } else { settings.join(" ") }
        };
        Some((CauseFinding::with_fixes(DifferenceCause::GoSettings, fixes), [ours, theirs].map(describe)))
    }
}

/// Whether a build setting is an environment variable that is safe to print in a fix.
fn is_go_variable(setting: &str) -> bool {
    let Some((name, value)) = setting.split_once('=') else { return false };
    (name == "CGO_ENABLED" || name.starts_with("GO")) && is_safe_word(name) && is_safe_word(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_program(modules: &str) -> GoBuild {
        let length = u16::try_from(modules.len()).unwrap();
        let varint = [length.to_le_bytes()[0] | 0x80, u8::try_from(length >> 7).unwrap()];
        let mut scanner = GoBuildScanner::default();
        scanner.update(&[MAGIC, &[8, 2], &[0; 16], b"\x06go1.25", &varint, modules.as_bytes()].concat());
        scanner.finish().unwrap()
    }

    #[test]
    fn a_version_from_the_git_history_is_a_setting() {
        let find_cause = |versions: [&str; 2]| {
            let [ours, theirs] =
                versions.map(|version| read_program(&format!("path\ta\nmod\ta\t{version}\n")));
            ours.find_cause(&theirs)
        };

        let (finding, values) = find_cause(["v1.3.1-0.1\t", "v0.0.0-1\t"]).unwrap();
        assert_eq!(values, ["mod=v1.3.1-0.1", "mod=v0.0.0-1"]);
        assert!(finding.fixes[0].line.contains("-buildvcs=false"));
        assert!(find_cause(["v1.0.0\th1:a", "v1.0.1\th1:b"]).is_none());
    }

    #[test]
    fn a_date_is_found_after_many_flags() {
        let others = "-X a.example/common/version.Name=value ".repeat(30);
        let [ours, theirs] =
            [1, 2].map(|date| read_program(&format!("build\t-ldflags=\"{others}-X a.Date={date}\"\n")));
        assert_eq!(ours.find_cause(&theirs).unwrap().0.fixes[0].line, "ARG SOURCE_DATE_EPOCH");
    }

    #[test]
    fn a_build_date_gets_the_time_of_the_commit() {
        let first_fix = |flags: [&str; 2]| {
            let [ours, theirs] = flags.map(|flag| GoBuild {
                version: "go1.25.5".to_owned(),
                settings: vec![format!("-ldflags=\"-s -X {flag}\"")],
            });
            ours.find_cause(&theirs).unwrap().0.fixes.remove(0).line
        };

        assert_eq!(
            first_fix(["main.buildDate=1763700000", "main.buildDate=1763700002"]),
            "ARG SOURCE_DATE_EPOCH"
        );
        assert!(first_fix(["main.user=a", "main.user=b"]).starts_with("ENV GOFLAGS"));
    }
}
