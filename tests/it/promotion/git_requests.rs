//! The fetch of the policy with a remote that fails or stalls, with a later git, and when a signal ends it.

use quorate_bed::{CannedResponse, Fault, FaultAction};
use quorate_support::git_server::GitServer;

use super::remote_project::RemoteProject;

const CHECK: &str = "quorate policy check --fetch-policy";
const CHECK_BRANCH: &str = "quorate policy check --fetch-policy --policy-ref origin/trunk";
const LISTING_PATH: &str = "/info/refs";

/// The registry of the test becomes `origin`, and has these faults before it lists the refs. The checkout has the commit, so
/// that list is the only request.
fn serve_listing_after(project: &RemoteProject, faults: Vec<Fault>) {
    let tip = project.run("git fetch -q origin trunk; git rev-parse FETCH_HEAD").exits(0).stdout;
    let listing =
        CannedResponse::status(200).body("text/plain", format!("{}\trefs/heads/trunk\n", tip.trim()));
    for fault in faults.into_iter().chain([Fault::new(FaultAction::Status(listing))]) {
        project.env.bed.registry.add_fault(fault.path(LISTING_PATH));
    }
    project.run(&format!("git remote set-url origin http://{}/forge.git", project.env.host())).exits(0);
}

/// Lines that put a script before `git`. The script must end by running `$real`.
fn wrap_git(script: &str) -> String {
    format!(
        "mkdir -p ../bin; real=$(command -v git); printf '#!/bin/sh\\nreal=%s\\n%s\\n' $real '{script}' >../bin/git
        chmod +x ../bin/git; PATH=$HOME/bin:$PATH"
    )
}

#[test]
fn an_outage_and_a_rate_limit_get_no_hint_about_logins() {
    for (status, hint) in [(429, "the remote limits its requests"), (503, "the remote seems to be down")] {
        let project = RemoteProject::start();
        serve_listing_after(&project, vec![Fault::status(status)]);

        let run = project.run(&format!("git config credential.helper cache; {CHECK}")).exits(3).notes(hint);
        assert!(!run.stderr.contains("login") && !run.stderr.contains("absolute paths"), "{}", run.stderr);
    }
}

#[test]
fn a_missing_temporary_folder_is_named() {
    let project = RemoteProject::start();
    let run = project.run(&format!("TMPDIR=$HOME/none {CHECK}")).exits(3).notes("set TMPDIR to a folder");
    assert!(!run.stderr.contains("login") && !run.stderr.contains("address"), "{}", run.stderr);
}

#[test]
fn a_stalled_transfer_gets_another_attempt() {
    let project = RemoteProject::start();
    serve_listing_after(&project, vec![Fault::new(FaultAction::Hang).times(1)]);
    project.assert_reads_trunk(&format!(
        "git config http.lowSpeedLimit 1; git config http.lowSpeedTime 1; {CHECK_BRANCH}"
    ));
}

#[test]
fn git_gives_up_after_30_silent_seconds_unless_the_user_has_a_limit() {
    let project = RemoteProject::start();
    let wrapper = wrap_git(
        r#"case "$*" in *ls-remote*) echo "${GIT_HTTP_LOW_SPEED_LIMIT-}/${GIT_HTTP_LOW_SPEED_TIME-}" >$HOME/limit ;; esac; exec $real "$@""#,
    );

    for (setting, limit) in [
        ("", "1/30\n"),
        ("export GIT_HTTP_LOW_SPEED_TIME=90", "/90\n"),
        ("git config http.lowSpeedTime 90", "/\n"),
    ] {
        let run = project.run(&format!("{setting}\n{wrapper}; {CHECK} >/dev/null; cat ../limit")).exits(0);
        assert_eq!(run.stdout, limit, "{setting}");
    }
}

/// Git itself never gives up such a connection.
#[test]
#[ignore = "slow: waits for 30 seconds"]
fn slow_a_silent_ssh_server_gets_another_attempt() {
    let project = RemoteProject::start();
    project.env.write(
        "ssh",
        "if mkdir \"$HOME/once\"; then exec sleep 600; fi\nexec git upload-pack \"$HOME/forge\"\n",
    );
    let settings = "git config ssh.variant ssh; git config core.sshCommand \"sh $HOME/ssh\"; git remote set-url origin forge.example:app";
    project.assert_reads_trunk(&format!("{settings}; {CHECK} --timeout 5m"));
}

/// Before 2.45, git lacks reftable. There, the script imitates that `refs/heads` is a file, except while git runs.
#[test]
fn the_fetch_works_with_the_refs_of_git_3() {
    let project = RemoteProject::start();
    let server = GitServer::start(project.env.folder());
    let wrapper = wrap_git(
        r#"heads=${GIT_DIR:-/none}/refs/heads
        if [ -f "$heads" ] && [ ! -d "$heads/../../reftable" ]; then rm "$heads"; mkdir "$heads"; fi
        GIT_DEFAULT_REF_FORMAT=${GIT_DEFAULT_REF_FORMAT:-reftable} $real "$@" || exit
        if rmdir "$heads" 2>/dev/null; then : >"$heads"; fi"#,
    );
    project.assert_reads_trunk(&format!(
        "git remote set-url origin {}; {wrapper}; {CHECK}",
        server.url("forge")
    ));
}

#[cfg(target_os = "linux")]
mod hangup {
    use std::process::Stdio;

    use quorate_support::waiting::wait_until;
    use quorate_support::{ProgramOutput, clean_command};

    use super::{CHECK, RemoteProject};

    /// Starts a fetch whose ssh waits for the file `go`, sends it SIGHUP, and returns once it has ended. `launcher` starts it.
    fn hang_up_during_fetch(
        project: &RemoteProject,
        launcher: &str,
        after_signal: impl FnOnce(),
    ) -> ProgramOutput {
        let ssh = "echo $$ >\"$HOME/pid\"; mv \"$HOME/pid\" \"$HOME/ssh.pid\"
            until [ -e \"$HOME/go\" ] || [ ! -d \"$HOME\" ]; do sleep 0.1; done; exec git upload-pack \"$HOME/forge\"\n";
        project.env.write("ssh", ssh);
        let settings = "mkdir ../tmp; git config ssh.variant ssh; git config core.sshCommand \"sh $HOME/ssh\"
            git remote set-url origin forge.example:app";
        project.run(settings).exits(0);

        let mut command = project.command_in("job", &format!("TMPDIR=$HOME/tmp exec {launcher} {CHECK}"));
        let child =
            command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        wait_until("no request", || project.env.path("ssh.pid").exists());

        let kill = format!("kill -s HUP {}", child.id());
        ProgramOutput::from_command(clean_command("sh").args(["-c", &kill])).exits(0);
        after_signal();
        ProgramOutput::wait_for(child)
    }

    #[test]
    fn a_closed_terminal_leaves_no_process_and_no_folder() {
        let project = RemoteProject::start();
        // The tests themselves may run under `nohup`.
        hang_up_during_fetch(&project, "env --default-signal=HUP", || ()).exits(130);

        assert_eq!(std::fs::read_dir(project.env.path("tmp")).unwrap().count(), 0);
        let status =
            format!("/proc/{}/status", std::fs::read_to_string(project.env.path("ssh.pid")).unwrap().trim());
        wait_until("ssh still runs", || {
            std::fs::read_to_string(&status).ok().is_none_or(|text| text.contains("State:\tZ"))
        });
    }

    #[test]
    fn nohup_still_works() {
        let project = RemoteProject::start();
        hang_up_during_fetch(&project, "env --ignore-signal=HUP", || project.env.write("go", "")).exits(0);
    }
}
