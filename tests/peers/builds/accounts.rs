//! Runs `rebuild` as root, and as an ordinary user with and without subordinate IDs.
//!
//! The user exists only in a mount namespace, in which files of the test replace the account files in `/etc`.

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::UpstreamProject;
use quorate_support::{LEAVE_ROOT, ProgramOutput, clean_command, quorate_program, variables_of};

/// Prepares the namespace in the project's folder, which the user then owns. The programs of the test may be in a folder
/// that only root can enter, so they are mounted in `tools`. A newer Nix must keep its place in the home folder of root.
const ENTER: &str = r#"owner=$1 ranges=$2 change=$3 closed=$4; shift 4
mkdir -p etc tools
{ cat /etc/passwd; echo "home:x:4242:4242::$PWD:/bin/sh"; } >etc/passwd
echo "$ranges" | tee etc/subuid >etc/subgid
chown -hR --from=0 "$owner:$owner" .
for file in passwd subuid subgid; do mount --bind "etc/$file" "/etc/$file"; done
while [ "$1" != -- ]; do touch "tools/${1##*/}"; mount --bind "$1" "tools/${1##*/}"; shift; done; shift
nix=$(realpath "$(command -v nix)" 2>/dev/null) && files=${nix%/*/*} && case $files in "$closed"/*)
    mkdir -p nix-files; mount --bind "$files" nix-files; mount -t tmpfs -o mode=755 home "$closed"
    mkdir -p "$files"; mount --move nix-files "$files" ;;
esac
PATH=$PWD/bin:$PWD/tools:${nix:+${nix%/*}:}/usr/local/bin:/usr/bin:/bin
eval "$change"
exec setpriv --reuid "$owner" --regid "$owner" --clear-groups "$@""#;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TestAccount {
    /// The user that runs the tests, without a namespace.
    Current,
    Root,
    UserWithIds,
    UserWithoutIds,
}

impl TestAccount {
    pub(crate) const WITH_IDS: [Self; 2] = [Self::Root, Self::UserWithIds];
    /// `Current` replaces `Root` here, because the other accounts only run if the current user is root.
    pub(crate) const ALL: [Self; 3] = [Self::Current, Self::UserWithIds, Self::UserWithoutIds];

    /// A test whose name ends with this account. Each account except `Current` needs root, and is ignored otherwise.
    pub(crate) fn trial<const N: usize>(
        self,
        peers: &Peers,
        name: &str,
        needs: [Peer; N],
        test: impl FnOnce(Self, [&Path; N]) + Send + 'static,
    ) -> Trial {
        let suffix = match self {
            Self::Current => "",
            Self::Root => "_as_root",
            Self::UserWithIds => "_with_subordinate_ids",
            Self::UserWithoutIds => "_without_subordinate_ids",
        };
        let trial = peers.trial(&format!("{name}{suffix}"), needs, move |paths| test(self, paths));
        if self == Self::Current || rustix::process::geteuid().is_root() {
            trial
        } else {
            // The summary of the gate names each ignored test that has a kind.
            trial.with_kind("not root").with_ignored_flag(true)
        }
    }

    pub(crate) fn run(self, project: &UpstreamProject, command: &mut Command) -> ProgramOutput {
        if self == Self::Current {
            ProgramOutput::from_command(command)
        } else {
            self.run_with(project, command, &[], "")
        }
    }

    /// `programs` are put on `PATH`. `change` is a script with which root changes the namespace first.
    pub(crate) fn run_with(
        self,
        project: &UpstreamProject,
        command: &Command,
        programs: &[&Path],
        change: &str,
    ) -> ProgramOutput {
        let (owner, ranges) = match self {
            Self::Current | Self::Root => ("0", ""),
            Self::UserWithIds => ("4242", "other:100000:65536\nhome:165536:65536"),
            Self::UserWithoutIds => ("4242", "other:100000:65536"),
        };
        let mut entered = clean_command("unshare");
        entered
            .args(["--mount", "sh", "-euc", ENTER, "sh", owner, ranges, change])
            .arg(std::env::var_os("HOME").unwrap())
            .current_dir(project.env.folder());
        entered.arg(quorate_program()).args(programs).arg("--");
        // This account replaces the one that a project with a flake has chosen.
        let line: Vec<&OsStr> = std::iter::once(command.get_program()).chain(command.get_args()).collect();
        let line = line.strip_prefix(&LEAVE_ROOT.map(OsStr::new)).unwrap_or(&line);
        entered.arg(Path::new(line[0]).file_name().unwrap()).args(&line[1..]);
        entered.envs(variables_of(command));
        ProgramOutput::from_command(&mut entered)
    }
}
