//! A project for the tests of `rebuild`, in which scripts replace Nix and the sandbox.

use quorate_support::build_image;
use quorate_support::upstream::UpstreamProject;

pub(super) const IMAGE: &str = "origin/x86_64-linux.tar";
/// Makes a script answer like Nix. If it is to build, it goes on with the file of the output in `$RESULT`. With
/// `NIX_SANDBOX`, the machine cannot have a second store.
/// An evaluation notes its checkout and its installable, with which the build of the derivation goes on.
pub(crate) const NIX_PRELUDE: &str = r#"for last; do :; done
cache=${XDG_CACHE_HOME-}; noted=${cache%/quorate-nix/*}/quorate-nix/tmp/evaluated
case $3 in
--version) echo "nix (Nix) ${NIX_FAKE_VERSION-2.34.0}"; exit ;;
show-config) echo "sandbox = ${NIX_SANDBOX-true}"; exit ;;
eval) test -z "${NIX_SANDBOX-}" || exit
  case $last in */derivation) printf '/nix/store/a.drv^out' >"$last"; printf '%s\n' "$PWD" "$4" >"$noted" ;; esac; exit ;;
path-info) test "$4" != --all || { test ! -e "$noted" || echo /nix/store/a.drv; exit 0; }; echo "{\"$last\": {\"narHash\": \"\", \"ultimate\": true}}"; exit ;;
build) case $4 in /nix/store/*) { read -r checkout; read -r installable; } <"$noted"; rm "$noted"
  cd "$checkout"; set -- "$1" "$2" "$3" "$installable" ;; esac ;;
*) exit ;;
esac
RESULT=${XDG_CACHE_HOME%/cache}/root/nix/store/image
mkdir -p "${RESULT%/*}"; rm -f "$RESULT"; ln -sf /nix/store/image "$last""#;
/// Runs the program that bubblewrap would run. The paths of Nix also stand among the mounts, which end with `--remount-ro`.
pub(crate) const FAKE_BWRAP: &str = r#"case " $* " in *" --remount-ro "*) until test "$1" = --remount-ro; do shift; done ;; esac
until case $1 in */bin/nix | *nix-store | cp) ;; *) false ;; esac; do shift; done; exec "$@""#;
/// Copies the image from the checkout, and then runs the file `hook` if there is one.
pub(super) const FAKE_BUILD: &str = r#"echo "$4" >>"$HOME/builds.log"
cp "$(echo "$4" | cut -d. -f3).tar" "$RESULT"
if [ -e "$HOME/hook" ]; then . "$HOME/hook"; fi"#;

pub(crate) fn new_project() -> UpstreamProject {
    let project = UpstreamProject::new();
    project.install_script("nix", &format!("{NIX_PRELUDE}\n{FAKE_BUILD}"));
    project.install_script("bwrap", FAKE_BWRAP);
    project.env.write("other.tar", build_image("amd64", "other").docker_archive());
    project
}

/// Commits an image, and pushes it as the candidate.
pub(super) fn publish_candidate(project: &UpstreamProject, tag: &str, message: &str) -> String {
    project.env.write(IMAGE, build_image("amd64", message).docker_archive());
    let commit = project.commit_and_tag(tag);
    project.publish(&commit, &[IMAGE]);
    commit
}

/// A candidate with its first vote.
pub(crate) fn publish_and_vote(project: &UpstreamProject, tag: &str) -> String {
    let commit = publish_candidate(project, tag, tag);
    project.vote(&commit, &format!("refs/tags/{tag}"), IMAGE, &[]);
    commit
}
