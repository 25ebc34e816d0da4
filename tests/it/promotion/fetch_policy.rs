//! `--fetch-policy` reads the policy from the remote, and the checked-out release has no influence on that (invariant 9).

use quorate_bed::{CannedResponse, Fault, FaultAction};
use quorate_support::git_server::{GitServer, PRIVATE_LOGIN};
use snapbox::str;

use super::remote_project::RemoteProject;

const CHECK: &str = "quorate policy check --fetch-policy";

#[test]
fn a_failed_fetch_is_undecided_and_no_copy_on_the_disk_replaces_it() {
    let project = RemoteProject::start();
    let release = project.env.approved_version("1.0.0", "10");
    project.run("git fetch -q origin +refs/heads/trunk:refs/remotes/origin/trunk").exits(0);
    project.env.bed.registry.add_fault(Fault::status(503).path("/info/refs"));
    let down = format!("http://me:s3cret@{}/forge.git", project.env.host());
    project.run(&format!("git remote set-url origin {down}")).exits(0);

    for command in ["verify", "promote", "promote --wait 1s", "verify --policy-ref origin/trunk", "inspect"] {
        let run =
            project.run(&format!("quorate {command} {} --fetch-policy --timeout 1s -v", release.reference));
        let run = run.exits(3);
        assert!(!run.stderr.contains("s3cret") && !run.stderr.contains("using the policy"), "{}", run.stderr);
    }
    assert_eq!(project.env.tag_digest("latest"), None);
    project.run(&format!("quorate verify {} --policy-ref origin/trunk", release.reference)).exits(0);
}

#[test]
fn only_a_ref_of_a_remote_is_fetched() {
    let project = RemoteProject::start();
    let hash = project.run_in("forge", "git rev-parse HEAD").stdout;
    project.run("git branch trunk").exits(0);

    for name in ["trunk", "refs/heads/trunk", "refs/tags/v1", "v1", "upstream/trunk", hash.trim()] {
        project
            .run(&format!("{CHECK} --policy-ref {name}"))
            .exits(2)
            .fails_with("needs a branch of a remote");
    }
    project.run(&format!("{CHECK} --policy-ref origin/main")).shows(str![[r#"
--- stderr
error: the remote `origin` has no branch `main`

hint: push the branch with the policy, and name it with `--fetch-policy --policy-ref REMOTE/BRANCH`. A git tag needs its full name, with `refs/tags/`
--- exit code 2

"#]]);
    project.run_in(".", CHECK).exits(2).fails_with("`--fetch-policy` needs a git checkout");
    project
        .run("quorate monitor --fetch-policy --every 1h --state ../state")
        .exits(2)
        .fails_with("`--fetch-policy` and `--every`");

    for name in ["origin/trunk", "origin/HEAD", "refs/remotes/origin/trunk"] {
        project.assert_reads_trunk(&format!("{CHECK} --policy-ref {name}"));
    }
    project.assert_reads_trunk("git remote rename origin upstream; QUORATE_FETCH_POLICY=true quorate policy check --policy-ref upstream/trunk");
    project.run(CHECK).shows(str![[r#"
--- stderr
error: the policy comes from the remote `origin`, which this checkout lacks

hint: add it with `git remote add origin URL`, or name a branch of another remote with `--fetch-policy --policy-ref REMOTE/BRANCH`
--- exit code 2

"#]]);
}

#[test]
fn a_git_tag_or_a_hash_is_fetched_by_its_full_name() {
    let project = RemoteProject::start();
    let tag = "git -c user.name=a -c user.email=a@r.example tag";
    project.run_in("forge", &format!("{tag} light trunk; {tag} --message=policy annotated trunk")).exits(0);
    let hash = project.run_in("forge", "git rev-parse trunk").stdout;
    let expected = project.run(CHECK).exits(0).stdout;

    for name in ["refs/heads/trunk", "refs/tags/light", "refs/tags/annotated", hash.trim()] {
        assert_eq!(
            project.run(&format!("{CHECK} --policy-ref origin/{name}")).exits(0).stdout,
            expected,
            "{name}"
        );
    }
    project.run(&format!("{CHECK} --policy-ref origin/light")).exits(2).notes("with `refs/tags/`");
    project.run(&format!("{CHECK} --policy-ref origin/refs/tags/trunk")).exits(2).fails_with("has no ref");
}

#[test]
fn no_git_tag_passes_for_the_branch() {
    let project = RemoteProject::start();
    let names = "HEAD trunk origin/trunk refs/heads/trunk main refs/heads/main $(git rev-parse HEAD)";
    project
        .run_in("forge", &format!("for name in {names}; do git update-ref refs/tags/$name v1; done"))
        .exits(0);

    project.assert_reads_trunk(CHECK);
    project.assert_reads_trunk(&format!("{CHECK} --policy-ref origin/trunk"));
    project.run(&format!("{CHECK} --policy-ref origin/main")).exits(2).fails_with("has no branch `main`");

    project.run_in("forge", "git checkout -q --detach v1").exits(0);
    project.run(CHECK).exits(2).fails_with("has no default branch");
}

#[test]
fn the_checked_out_commit_chooses_no_source() {
    let project = RemoteProject::start();
    project.run("git clone -q --bare ../forge origin; git -C origin update-ref refs/heads/trunk v1").exits(0);

    let redirect = r#"printf '[url "%s"]\ninsteadOf = %s\n' "$PWD/origin" "$(git remote get-url origin)" >shared.config
        git config include.path ../shared.config"#;
    project.assert_reads_trunk(&format!("{redirect}\n{CHECK}"));
    // Outside the checkout, such a file belongs to the job.
    let run =
        project.run(&format!("mv shared.config ..; git config include.path ../../shared.config; {CHECK}"));
    assert_eq!(run.exits(0).stdout, project.run("quorate policy check").stdout);

    project.run("git config --unset include.path").exits(0);
    project.assert_reads_trunk(&format!("git remote set-url origin ../forge; {CHECK}"));
    project
        .run(&format!("git remote set-url origin origin; {CHECK}"))
        .exits(2)
        .fails_with("inside the checkout");
    project
        .run(&format!("git remote remove origin; {CHECK}"))
        .exits(2)
        .fails_with("which this checkout lacks");
    project.run_in("job/origin", CHECK).exits(2).fails_with("needs a git checkout");
}

#[test]
fn the_checkout_stays_unchanged_and_runs_nothing() {
    let project = RemoteProject::start();
    let hooks = r"mkdir hooks ../tmp; printf '#!/bin/sh\necho >>%s/../ran\n' $PWD >hooks/reference-transaction
        chmod +x hooks/*; git config core.hooksPath hooks; git config core.fsmonitor hooks/reference-transaction";
    project.run(hooks).exits(0);
    let list_files = || project.run("find . ../tmp -type f -exec cksum {} + | sort").exits(0).stdout;
    let before = list_files();

    let run = project.assert_reads_trunk(&format!("TMPDIR=../tmp {CHECK}"));
    assert_eq!(
        run.stderr,
        "note: using the policy `quorate.toml` of `origin/trunk`, commit TRUNK from 2025-11-21\n"
    );
    assert_eq!(list_files(), before);
    assert!(!project.env.path("ran").exists());
}

/// The bytes of objects that a check of the policy downloads in this folder.
fn measure_download(project: &RemoteProject, folder: &str) -> u64 {
    project.env.write("packs", "");
    project.assert_reads_trunk(&format!("cd ../{folder}; GIT_TRACE_PACKFILE=$HOME/packs {CHECK}"));
    std::fs::metadata(project.env.path("packs")).unwrap().len()
}

#[test]
fn only_the_files_that_are_read_are_downloaded() {
    const PICTURE_BYTES: u64 = 100_000;
    let project = RemoteProject::start();
    let add_picture =
        format!("head -c {PICTURE_BYTES} /dev/urandom >picture; git add .; git commit -qm picture");
    let clones = "git clone -q --depth 1 file://$PWD ../whole; git clone -q --filter=tree:0 --no-checkout file://$PWD ../partial";
    project
        .run_in(
            "forge",
            &format!("git config uploadpack.allowFilter true; {add_picture}; {add_picture}; {clones}"),
        )
        .exits(0);

    assert_eq!(measure_download(&project, "whole"), 0);
    for folder in ["job", "partial"] {
        assert!((1..PICTURE_BYTES / 10).contains(&measure_download(&project, folder)), "{folder}");
    }

    // A server without filters sends the changed files, but no history.
    project.run_in("forge", "git config uploadpack.allowFilter false").exits(0);
    project.env.append_to_policy("# later\n");
    project.push_policy();
    assert!((1..PICTURE_BYTES / 10).contains(&measure_download(&project, "whole")));
    assert!((PICTURE_BYTES..2 * PICTURE_BYTES).contains(&measure_download(&project, "job")));
}

#[test]
fn a_server_with_filters_and_the_first_protocol_works() {
    let project = RemoteProject::start();
    project.run_in("forge", "git config uploadpack.allowFilter true").exits(0);
    let server = GitServer::start(project.env.folder());
    project.assert_reads_trunk(&format!("git remote set-url origin {}; {CHECK}", server.url("forge")));
}

#[test]
fn no_setting_of_the_checkout_changes_a_file() {
    let project = RemoteProject::start();
    let settings = r"git fetch -q origin trunk:refs/remotes/origin/trunk
        mkdir -p .config/git .git/info; echo '* filter=unspecified' | tee .config/git/attributes >.git/info/attributes
        git config -f .gitconfig filter.unspecified.smudge 'touch ../ran; sed s/2/1/'; git config core.autocrlf true
        git replace -f $(git rev-parse origin/trunk:quorate.toml HEAD:quorate.toml); git config core.useReplaceRefs true";

    for attributes in ["", "*.toml filter=unspecified eol=crlf"] {
        let commit = format!("echo '{attributes}' >.gitattributes; git add .; git commit -qm attributes");
        project.run_in("forge", &format!("{commit}; rm quorate.toml; git checkout -q .")).exits(0);
        project.run(settings).exits(0);
        for options in ["--fetch-policy", "--policy-ref origin/trunk"] {
            project.assert_reads_trunk(&format!("HOME=$PWD quorate policy check {options}"));
        }
    }
    assert!(!project.env.path("ran").exists());
}

#[test]
fn a_first_fetch_that_fails_ends_a_wait() {
    for (status, hint) in [(403, "git needs a login"), (404, "git needs a login"), (503, "seems to be down")]
    {
        let project = RemoteProject::start();
        project.env.bed.registry.add_fault(Fault::status(status).path("/info/refs"));
        project.run(&format!("git remote set-url origin http://{}/forge.git", project.env.host())).exits(0);

        let run = project.run("quorate promote APP:git-1 --wait 1h").exits(3).notes(hint);
        let run = run.fails_with("cannot fetch the policy from the default branch of `origin`");
        assert!(!run.stderr.contains("waiting"), "{}", run.stderr);
    }
}

#[test]
fn an_old_git_is_named() {
    let project = RemoteProject::start();
    let old = r#"mkdir ../bin; printf '#!/bin/sh\ncase "$*" in *" version") echo git version 2.30.2 ;; *) exec %s "$@" ;; esac' $(command -v git) >../bin/git
        chmod +x ../bin/git; PATH=$HOME/bin:$PATH"#;
    project
        .run(&format!("{old}; {CHECK}"))
        .exits(2)
        .fails_with("needs git 2.32 or later, and this is git 2.30");
}

#[test]
fn a_private_authority_comes_from_the_option_or_from_gitlab() {
    let project = RemoteProject::start();
    let registry = &project.env.bed.registry;
    let (address, authority) = registry.listen_tls("localhost", false);
    project.env.write("ca.pem", authority);

    // The checkout has the commit, so the list of refs is the only request.
    let tip = project.run("git fetch -q origin trunk; git rev-parse FETCH_HEAD").exits(0).stdout;
    let listing =
        CannedResponse::status(200).body("text/plain", format!("{}\trefs/heads/trunk\n", tip.trim()));
    registry.add_fault(Fault::new(FaultAction::Status(listing)).path("/info/refs"));
    project
        .run(&format!("git remote set-url origin https://localhost:{}/forge.git", address.port()))
        .exits(0);
    let check = format!("{CHECK} --policy-ref origin/trunk");

    project.run(&check).exits(3).notes("name its file with `--ca-file`");
    project
        .run(&format!("cp ../ca.pem .; {check} --ca-file ca.pem"))
        .exits(3)
        .notes("because a release can change it");
    project.assert_reads_trunk(&format!("{check} --ca-file ../ca.pem"));
    project.assert_reads_trunk(&format!(
        "git config http.sslCAInfo /only/in/helper; CI_SERVER_TLS_CA_FILE=$HOME/ca.pem {check}"
    ));
}

/// Serves `forge` over HTTP, only with a login, and returns its address.
fn make_private(project: &RemoteProject) -> (GitServer, String) {
    project.run_in(".", "mkdir private; git clone -q --bare forge private/app").exits(0);
    let server = GitServer::start(project.env.folder());
    let url = server.url("private/app");
    project.run(&format!("git remote set-url origin {url}")).exits(0);
    (server, url)
}

#[test]
fn a_private_repository_gets_the_login_of_the_checkout() {
    let project = RemoteProject::start();
    let (server, url) = make_private(&project);
    let host = server.host();
    let with_login = url.replace("://", &format!("://{PRIVATE_LOGIN}@"));
    let header = format!("http.http://{host}/.extraheader 'Authorization: Basic cmVhZGVyOnNlY3JldA=='");

    let asking = r"printf '#!/bin/sh\necho >>%s/../asked\n' $PWD >../ask; chmod +x ../ask; export SSH_ASKPASS=$PWD/../ask";
    project.run(&format!("{asking}\n{CHECK}")).shows(str![[r#"
--- stderr
error: cannot fetch the policy from the default branch of `origin`
  caused by: `git` failed: fatal: could not read Username for 'http://server1.example': terminal prompts disabled

hint: git needs a login that may read the repository. Set up a credential helper, or an SSH key that asks nothing
hint: the current policy is read from the remote. To work without the remote, name a commit with only `--policy-ref`, or a file with only `--policy`
--- exit code 3

"#]]);
    assert!(!project.env.path("asked").exists());

    for (job, step) in [
        ("GITHUB_ACTIONS", "persist-credentials: false"),
        ("JENKINS_URL", "gitUsernamePassword"),
        ("TF_BUILD", "persistCredentials: true"),
    ] {
        project.run(&format!("{job}=true {CHECK}")).exits(3).notes(step);
    }
    let in_workspace = format!("git config -f .gitconfig {header}; HOME=$PWD {CHECK}");
    project.run(&in_workspace).exits(3).notes(".gitconfig` was not used");
    let relative =
        format!("echo {with_login} >login; git config credential.helper 'store --file=login'; {CHECK}");
    project.run(&relative).exits(3).notes("need absolute paths");
    project.run("git config --unset credential.helper").exits(0);

    for login in [
        // actions/checkout 4 and 5, and then its later versions.
        format!("git config {header}"),
        format!("git config -f ../login {header}; git config includeIf.gitdir:$PWD/.git.path $PWD/../login"),
        // GitLab's runner, and then the same without tokens in addresses.
        format!("git config -f ../login url.{with_login}.insteadOf {url}; git config include.path $PWD/../login"),
        "export TOKEN=secret; git config credential.helper '!f() { echo username=reader; echo password=$TOKEN; }; f'".to_owned(),
        format!("git remote set-url origin {with_login}"),
        // Jenkins.
        r"printf '#!/bin/sh\ncase $1 in User*) echo reader ;; *) echo secret ;; esac' >../ask; export GIT_ASKPASS=$HOME/ask".to_owned(),
        format!("echo http://{PRIVATE_LOGIN}@{host} >.git/credentials; git config credential.helper 'store --file=.git/credentials'"),
    ] {
        project.run("cp .git/config ../config; rm -f ../login").exits(0);
        let run = project.assert_reads_trunk(&format!("{login}\n{CHECK} --verbose"));
        assert!(!run.stderr.contains("secret") && !run.stderr.contains("cmVh"), "{}", run.stderr);
        project.run("cp ../config .git/config").exits(0);
    }
}

#[test]
fn git_sees_no_signing_key() {
    let project = RemoteProject::start();
    let _server = make_private(&project);
    let lines = format!(
        r#"git config credential.helper "!f() {{ env >$PWD/../seen; echo username=reader; echo password=secret; }}; f"
        export BUILDER_KEY="$(cat ../github.key)" ONE_LINE="$(sed '/-----/d' ../github.key)" SIGSTORE_ID_TOKEN=a.b.c OTHER=kept
        {CHECK}"#
    );
    project.assert_reads_trunk(&lines);

    let seen = std::fs::read_to_string(project.env.path("seen")).unwrap();
    let names = ["BUILDER_KEY=", "ONE_LINE=", "SIGSTORE_ID_TOKEN=", "OTHER="];
    assert_eq!(names.map(|name| seen.contains(name)), [false, false, false, true]);
}

#[test]
fn the_fetched_commit_judges_the_image_with_its_files_and_its_trusted_root() {
    let project = RemoteProject::start();
    let release = project.env.candidate_with_one_vote("refs/tags/v1.0.0", "10");
    let pod =
        "apiVersion: v1\nkind: Pod\nmetadata:\n  name: a\nspec:\n  containers:\n  - name: a\n    image: ";
    project.env.write("pod.yaml", format!("{pod}{}@{}\n", project.env.repository(), release.digest));
    project.run("cp github.key.pub garnix.key.pub; echo {} >root.json; git commit -qam release").exits(0);

    let image = &release.reference;
    let commands = [
        format!("verify {image}"),
        "audit ../pod.yaml".to_owned(),
        format!("promote {image} --dry-run"),
        format!("pack {image} --out ../pack"),
    ];
    for command in &commands {
        project.run(&format!("quorate {command} --fetch-policy")).exits(1);
    }
    project.env.vote(&release, "garnix", "refs/tags/v1.0.0", "10");
    for command in &commands {
        project
            .run(&format!("quorate {command} --fetch-policy"))
            .exits(0)
            .notes("using `root.json` of commit TRUNK");
    }
}

#[test]
fn printed_commands_keep_the_switch_and_name_no_hash() {
    let project = RemoteProject::start();
    project.env.approved_version("1.0.0", "10");
    let disputed = project.env.candidate_with_one_vote("refs/tags/v1.1.0", "20");
    project.env.dissent(&disputed, "garnix", "refs/tags/v1.1.0", "20");

    for command in ["status".to_owned(), format!("promote {}", disputed.reference)] {
        let run = project.run(&format!("quorate {command} --fetch-policy"));
        let text = format!("{}{}", run.stdout, run.stderr).replace("\\\n", "");
        let mut printed = text.lines().filter(|line| line.trim_start().starts_with("quorate ")).peekable();
        assert!(printed.peek().is_some(), "{text}");
        assert!(printed.all(|line| line.contains("--fetch-policy") && !line.contains("--policy")), "{text}");

        let run = project.run(&format!("QUORATE_FETCH_POLICY=yes quorate {command}"));
        assert!(!format!("{}{}", run.stdout, run.stderr).contains("--policy"), "{}", run.stdout);
    }
}

#[test]
fn later_policies_in_the_checkout_cause_warnings() {
    let project = RemoteProject::start();
    project.run_in(".", "git clone -q forge own").exits(0);
    // The clone lacks the commit that is fetched.
    project.push_policy();
    let warn = |lines: &str| {
        let run = project.run_in("own", &format!("{lines}\n{CHECK} --quiet")).exits(0);
        run.stderr.split_whitespace().collect::<Vec<_>>().join(" ")
    };

    assert_eq!(warn(""), "");
    assert!(
        warn("echo '# new' >>quorate.toml").contains("`quorate.toml` has changes that are not committed")
    );
    assert!(
        warn("git commit -qam new").contains("`trunk` has changes to the policy that `origin/trunk` lacks")
    );
}

/// Gives the policy four unused trusted roots, so that it has `total` bytes with its files.
fn pad_policy(project: &RemoteProject, total: usize) {
    let env = &project.env;
    let keys = ["github", "garnix", "basement"].map(|name| format!("{name}.key.pub"));
    let named = keys.iter().filter(|key| env.read_policy().contains(*key)).map(String::as_str);
    let used: usize =
        named.chain(["quorate.toml"]).map(|file| std::fs::read(env.path(file)).unwrap().len()).sum();

    let padding = total - used;
    env.write("forge/large.json", " ".repeat(padding / 4));
    env.write("forge/rest.json", " ".repeat(padding - padding / 4 * 3));
    project.push_policy();
}

#[test]
fn a_policy_from_git_can_have_16_mib_with_its_files() {
    const LIMIT: usize = 16 << 20;
    let project = RemoteProject::start();
    for (name, file) in [("a", "large"), ("b", "large"), ("c", "large"), ("d", "rest")] {
        project.env.append_to_policy(&format!("[trust.{name}]\ntrusted_root = '{file}.json'\n"));
    }

    pad_policy(&project, LIMIT);
    project.assert_reads_trunk("quorate policy check --fetch-policy");

    pad_policy(&project, LIMIT + 1);
    project
        .run("quorate policy check --fetch-policy")
        .exits(2)
        .fails_with("together with its files, it has more than 16 MiB");
    project.run_in("forge", "quorate policy check").exits(0);
}
