//! The logins of `rebuild` and of its builds, the place of its votes, and votes that it cannot count.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::{Auth, CannedResponse, Fault, FaultAction, Registry, RegistryOptions};
use quorate_support::upstream::{UpstreamProject, first_build_detail, list_build_statuses};
use quorate_support::{ProgramOutput, TestEnv, build_image};
use serde_json::json;

use super::fake_nix::{new_project, publish_and_vote};

fn docker_config(host: &str, password: &str) -> String {
    json!({ "auths": { host: { "auth": STANDARD.encode(format!("home:{password}")) } } }).to_string()
}

fn private_registry(password: &str) -> Registry {
    let auth = Auth::Basic { user: "home".to_owned(), password: password.to_owned() };
    Registry::start(RegistryOptions { auth, ..RegistryOptions::default() })
}

#[test]
fn a_production_copy_needs_no_build_but_stays_out_of_its_reach() {
    let (project, production) = (new_project(), private_registry("push-token"));
    publish_and_vote(&project, "v1.0.0");
    let (original, copy) = (project.env.repository(), format!("{}/acme/app", production.host()));
    let rule =
        format!("repository = '{copy}'\nnames = ['{original}']\nplatforms = ['linux/amd64']\nquorum = 2");
    project.env.write("quorate.toml", format!("{}[[image]]\n{rule}\n", project.read("quorate.toml")));

    assert_eq!(list_build_statuses(&project.rebuild(&["--package", "app"]).exits(0)), ["v1.0.0 voted"]);
    assert!(production.requests().is_empty());

    project.env.write("pull.json", docker_config(&production.host(), "push-token"));
    project.rebuild(&["--pull-login", "pull.json"]).exits(2).fails_with(&format!("can push to `{copy}`"));
}

#[test]
fn a_login_without_a_host_is_not_tested_in_several_registries() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let production = private_registry("other-token");
    let rebuild = |mode: &str, creds: &str, passed: &str| {
        let policy = format!("--policy={}", project.env.path("quorate.toml").display());
        let options = [mode, &policy, "--package=app", "--creds-env", creds, "--pass-env=TOKEN"];
        let mut command = project.rebuild_command_without_key(&options);
        if mode == "--check" {
            command.current_dir(project.env.path("origin"));
        }
        ProgramOutput::from_command(command.env("LOGIN", "home:push-token").env("TOKEN", passed))
    };
    rebuild("--dry-run", "LOGIN", "push-token").exits(2).fails_with("the login that pushes");

    let (original, copy) = (project.env.repository(), format!("{}/acme/app", production.host()));
    let rule =
        format!("repository = '{copy}'\nnames = ['{original}']\nplatforms = ['linux/amd64']\nquorum = 2");
    project.env.write("quorate.toml", format!("{}[[image]]\n{rule}\n", project.read("quorate.toml")));
    project.env.bed.registry.clear_requests();

    for mode in ["--dry-run", "--check"] {
        let refused = rebuild(mode, "LOGIN", "push-token").exits(2).fails_with("`HOST=`");
        refused.fails_with("`--pass-env TOKEN` would give the build a login without a host");
    }
    assert!(project.env.bed.registry.requests().is_empty());

    let with_host = format!("{}=LOGIN", project.env.host());
    rebuild("--dry-run", &with_host, "push-token").exits(2).fails_with("the login that pushes");
    for creds in ["LOGIN", &with_host] {
        assert_eq!(
            list_build_statuses(&rebuild("--dry-run", creds, "read-token").exits(0)),
            ["v1.0.0 unbuilt"]
        );
    }
    assert!(production.requests().is_empty());
}

#[test]
fn a_builder_without_write_access_stores_its_votes_in_its_own_registry() {
    let (project, own) = (new_project(), private_registry("push-token"));
    let commit = publish_and_vote(&project, "v1.0.0");
    project.env.write("config.json", docker_config(&own.host(), "push-token"));
    for method in ["POST", "PUT"] {
        project.env.bed.registry.add_fault(Fault::status(403).method(method));
    }
    project.rebuild(&[]).exits(3).notes("`--votes-to REPOSITORY`");

    project.env.bed.registry.clear_requests();
    let votes = format!("{}/home/votes", own.host());
    for expected in ["v1.0.0 voted", "v1.0.0 already"] {
        assert_eq!(list_build_statuses(&project.rebuild(&["--votes-to", &votes]).exits(0)), [expected]);
    }
    assert!(project.env.bed.registry.writes().is_empty());
    assert!(!project.is_approved(&commit));
    project.env.bed.registry.clear_faults();
    project
        .env
        .quorate(&["promote", &project.candidate(&commit), "--tag", "1.0.0", "--votes-from", &votes])
        .exits(0);
    project.env.quorate(&["verify", &project.env.reference("1.0.0"), "--votes-from", &votes]).exits(0);
}

#[test]
fn a_rejected_vote_is_reported_with_its_reason() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let dry_run = |more: &[&str]| {
        ProgramOutput::from_command(
            &mut project.rebuild_command_without_key(&[&["--dry-run"], more].concat()),
        )
    };
    // The trusted root of another Sigstore.
    project.env.write("other.json", TestEnv::start().bed.trusted_root().to_string());
    let run = dry_run(&["--trusted-root", "other.json"]).exits(3).fails_with("--trusted-root");
    assert_eq!(list_build_statuses(&run), ["v1.0.0 rejected"]);
    assert!(first_build_detail(&run).starts_with("the vote of github is rejected ("), "{}", run.stdout);
    assert_eq!(list_build_statuses(&dry_run(&[]).exits(0)), ["v1.0.0 unbuilt"]);

    // The vote is verified, but the policy does not count it.
    project.env.edit_policy("\"GitHub\"", "\"GitHub\"\nsystems = [\"aarch64-linux\"]");
    assert!(first_build_detail(&dry_run(&[]).exits(3)).contains("(system-not-allowed)"));

    // Anyone with push access can attach a vote of an unknown key, so it is no failure.
    project.env.quorate(&["key", "generate", "new.key"]).exits(0);
    project.env.edit_policy("github.key.pub", "new.key.pub");
    let run = dry_run(&[]).exits(0);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 waiting"]);
    assert!(first_build_detail(&run).contains("(signer-unknown)"), "{}", run.stdout);
    assert!(first_build_detail(&run).ends_with("this builder needs the new policy)"), "{}", run.stdout);
}

#[test]
fn a_build_never_gets_the_login_that_pushes_votes() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let own = docker_config(&project.env.host(), "push-token");
    project.env.write("config.json", &own);
    project.env.write("renamed.json", docker_config("base.example", "push-token"));
    for file in ["config.json", ".", "renamed.json"] {
        project.rebuild(&["--pull-login", file]).exits(2).fails_with("the login that pushes");
    }
    let pass = |value: &str| {
        ProgramOutput::from_command(
            project.rebuild_command(&["--dry-run", "--pass-env", "PULL_SECRET"]).env("PULL_SECRET", value),
        )
    };
    let npmrc = format!("//npm.example/:_auth={}\n", STANDARD.encode("home:push-token"));
    for value in
        ["push-token", &npmrc, &STANDARD.encode(&own), "machine base.example password push-token", &own]
    {
        pass(value)
            .exits(2)
            .fails_with("`--pass-env PULL_SECRET` would give the build the login that pushes");
    }
    pass("read-token").exits(0);

    let mut not_utf8 = project.rebuild_command(&["--dry-run", "--pass-env", "NETRC"]);
    not_utf8.env("NETRC", OsStr::from_bytes(b"login ren\xe9 password push-token"));
    ProgramOutput::from_command(&mut not_utf8).exits(2).fails_with("the login that pushes");

    project.env.write("helper.json", r#"{"auths":{"base.example":{}},"credsStore":"desktop"}"#);
    project.rebuild(&["--pull-login", "helper.json"]).exits(2).fails_with("contains no login");
}

#[test]
fn a_build_gets_a_pull_login_only_if_it_cannot_push() {
    let (project, private) = (UpstreamProject::new(), private_registry("other-token"));
    project.release_image(&build_image("amd64", "one").docker_archive());
    let login = docker_config(&private.host(), "other-token");
    project.env.write("pull.json", login.replacen('{', r#"{"credsStore":"desktop","#, 1));
    let script = "cmp \"$REGISTRY_AUTH_FILE\" \"$DOCKER_CONFIG/config.json\"; cp \"$REGISTRY_AUTH_FILE\" ~/seen; \
        cp image.tar \"$RESULT\"";
    let votes = format!("{}/home/votes", private.host());
    project
        .build_only(&["--pull-login", "pull.json", "--build", script, "--votes-to", &votes])
        .exits(2)
        .fails_with("can push to");
    assert_eq!(project.read("seen"), "");

    private.add_fault(Fault::status(403).method("POST"));
    project.env.write("config.json", docker_config(&private.host(), "push-token"));
    private.add_fault(Fault::status(404).method("GET").path("/home/votes/"));
    project.build_only(&["--pull-login", "pull.json", "--build", script, "--votes-to", &votes]).exits(0);
    assert_eq!(project.read("seen"), login);
    // The folder of the building half is handed on.
    ProgramOutput::from_command(&mut project.rebuilder_command("grep".as_ref(), &["-r", "auths", "builds"]))
        .exits(1);
}

#[test]
fn each_mode_refuses_a_login_that_can_push() {
    let project = new_project();
    let private = private_registry("token");
    project.commit_and_tag("v1.0.0");
    project.env.edit_policy(&project.env.host(), &private.host());
    project.env.write("pull.json", docker_config(&private.host(), "token"));
    project
        .env
        .write("work.json", r#"{"mediaType":"application/vnd.quorate.rebuild-work.v1+json","jobs":[]}"#);

    let mut check = project.rebuild_command_without_key(&[
        "--check",
        "--build=true",
        "--pull-login=../pull.json",
        "--policy=../quorate.toml",
    ]);
    ProgramOutput::from_command(check.current_dir(project.env.path("origin")))
        .exits(2)
        .fails_with("can push to");

    let with_list = || project.build_only(&["--build=true", "--pull-login=pull.json", "--work=work.json"]);
    with_list().exits(2).fails_with("can push to");
    let harbor = r#"{"errors":[{"code":"DENIED","message":"The system is in read only mode."}]}"#;
    let read_only = FaultAction::Status(CannedResponse::status(403).body("application/json", harbor));
    for fault in [Fault::status(405).method("POST"), Fault::new(read_only).method("POST"), Fault::status(503)]
    {
        private.clear_faults();
        private.add_fault(fault);
        with_list().exits(0).notes("cannot check whether");
    }

    for (own_project, code) in [("acme/app", 2), ("home/rebuild", 0)] {
        let mut job =
            project.rebuild_command_without_key(&["--build-only=builds", "--build=true", "--work=work.json"]);
        job.env("CI_JOB_TOKEN", "token")
            .env("CI_REGISTRY_IMAGE", format!("{}/{own_project}", private.host()));
        project.without_key_files(|| ProgramOutput::from_command(&mut job)).exits(code);
    }
}

#[test]
fn a_registry_that_requires_the_subject_gets_a_copy_of_the_image() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let own = Registry::start(RegistryOptions::default());
    let refusal = CannedResponse::status(400)
        .body("application/json", r#"{"errors":[{"code":"MANIFEST_BLOB_UNKNOWN"}]}"#);
    // The first of these requests is the report `building`.
    own.add_fault(Fault::new(FaultAction::Status(refusal)).method("PUT").path("/manifests/").times(5));

    let votes = format!("{}/home/votes", own.host());
    project.rebuild(&["--votes-to", &votes]).exits(0);
    let verdict = project
        .env
        .quorate(&["verify", &project.candidate(&commit), "--votes-from", &votes, "-o", "json"])
        .exits(0)
        .json();

    let image = verdict["platforms"][0]["digest"].as_str().unwrap();
    let copy = format!("{votes}:{}.q-subject", image.replace(':', "-"));
    assert_eq!(project.env.quorate(&["resolve", &copy]).exits(0).stdout.trim(), image);
}

/// Replaces one command of git with a script.
fn replace_git_command(project: &UpstreamProject, command: &str, script: &str) {
    let real_git = "PATH=${PATH#*:}; exec git \"$@\"";
    project.install_script(
        "git",
        &format!("case \"$*\" in *' {command} '*) {script}; exit ;; esac\n{real_git}"),
    );
}

#[test]
fn an_expired_key_is_refused_even_if_git_accepts_it() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    project.install_script("gpg", "true");
    project.env.write("keys.asc", "-----BEGIN PGP PUBLIC KEY BLOCK-----\n");
    let message = "release\n-----BEGIN PGP SIGNATURE-----";
    project.git(&["-c", "user.name=a", "-c", "user.email=a@r.example", "tag", "-f", "-m", message, "v1.0.0"]);

    for (status, expected) in [("EXPKEYSIG", "v1.0.0 source-unsigned"), ("GOODSIG", "v1.0.0 voted")] {
        let script = format!("echo '[GNUPG:] {status} 37B5F1A308945CE7 owner' >&2");
        replace_git_command(&project, "verify-tag", &script);
        assert_eq!(list_build_statuses(&project.rebuild(&["--signed-by", "keys.asc"])), [expected]);
    }
}

#[test]
fn a_failed_fetch_does_not_show_the_login_of_the_source() {
    let project = new_project();
    let script = "echo \"could not read Password for 'https://s3cr%2Bet@git.example'\" >&2; exit 128";
    replace_git_command(&project, "fetch", script);

    let detail = first_build_detail(&project.rebuild(&[]).exits(3));
    assert!(detail.ends_with("Password for 'https://git.example'"), "{detail}");
}

#[test]
fn an_empty_check_of_the_source_is_a_usage_error() {
    let project = new_project();
    for option in ["--on-branch", "--signed-by"] {
        project.rebuild(&[option, ""]).exits(2).fails_with("is empty");
    }
}

#[test]
fn the_check_of_a_branch_needs_one_source() {
    let project = new_project();
    project.commit_and_tag("v1.0.0");
    let former = quorate_bed::Bystander::start();
    project
        .env
        .edit_policy("sources = [", &format!("sources = [\"git+https://{}/former/app\", ", former.host()));

    project.rebuild(&[]).exits(2).fails_with("has several sources");
    project.rebuild(&["--source", quorate_support::SOURCE]).exits(0);
    former.assert_not_contacted();
}

#[test]
fn a_check_refuses_a_login_that_can_push_votes() {
    let project = new_project();
    let own = private_registry("token");
    project.commit_and_tag("v1.0.0");
    project.env.write("pull.json", docker_config(&own.host(), "token"));

    let votes = format!("--votes-to={}/home/votes", own.host());
    let mut check = project.rebuild_command_without_key(&[
        "--check",
        "--build=true",
        "--pull-login=../pull.json",
        "--policy=../quorate.toml",
        &votes,
    ]);
    ProgramOutput::from_command(check.current_dir(project.env.path("origin")))
        .exits(2)
        .fails_with("can push to");
}

#[test]
fn the_signing_half_reads_no_layer_that_an_image_json_names() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let half = ["--build-only", "builds", "--state", "other"];
    project
        .without_key_files(|| ProgramOutput::from_command(&mut project.rebuild_command_without_key(&half)))
        .exits(0);

    let outside = build_image("amd64", "private");
    project.env.write("outside.tar", &outside.layer);
    let layer = json!({
        "layer-path": project.env.path("outside.tar"), "diff_ids": outside.diff_id,
        "mediatype": outside.layer_media_type, "History": {},
    });
    let image_json = json!({"version": 1, "image-config": {}, "arch": "amd64", "layers": [layer]});

    let sign = |state: &str, result: &[u8]| {
        project.env.write("handed-over", result);
        let script = "cd builds/*/1 && rm -rf out/result ../2 && cp \"$RESULT\" out/result && cp -R . ../2";
        let mut replace = project.rebuilder_command("sh".as_ref(), &["-c", script]);
        ProgramOutput::from_command(replace.env("RESULT", project.env.path("handed-over"))).exits(0);
        first_build_detail(&project.rebuild(&["--sign-only", "builds", "--state", state]).exits(1))
    };
    let detail = sign("of-json", image_json.to_string().as_bytes());
    assert_eq!(detail, "differs in the configuration; the layers cannot be read here");
    let detail = sign("of-archive", &outside.docker_archive());
    assert!(detail.contains("message"), "{detail}");
}
