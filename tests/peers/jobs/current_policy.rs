//! Which policy and which requirements the actions apply (invariant 9).

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use libtest_mimic::Trial;
use quorate_bed::RegistryOptions;
use quorate_support::peers::{Peer, Peers};
use quorate_support::quorate_program;
use serde_json::{Value, json};

use super::actions::{Checkout, WorkflowResult, pinned_actions};

const OWN_POLICY_WARNING: &str = "The policy comes from the git tag or pull request of this job";
const OTHER_FILE_WARNING: &str = "not the file in QUORATE_POLICY";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let trial = |name: &str, test: fn(&Path)| {
        peers.trial(&format!("current_policy::{name}"), [Peer::Act], move |[act]| test(act))
    };
    vec![
        trial("verify_warns_about_the_policy_of_the_release", warn_about_own_policy),
        trial("a_default_input_keeps_the_variable_of_the_job", keep_variables),
        trial("an_ignored_policy_variable_gets_a_warning", warn_about_other_file),
        trial("a_withdrawal_during_the_wait_stops_the_release", withdraw_during_wait),
    ]
}

fn start_with_release(act: &Path) -> Checkout<'_> {
    let mut checkout = Checkout::new(act, RegistryOptions::default());
    checkout.with_page_and_record_key();
    checkout.env.approved_candidate("git-1", "1");
    checkout.environment.push(("QUORATE_TRUSTED_ROOT", "trusted_root.json".into()));
    checkout
}

/// A step that gives the approved image to an action, with further inputs.
fn action_step(checkout: &Checkout, action: &str, inputs: &Value, variables: &Value) -> Value {
    let mut with = match action {
        "promote" => json!({ "expect-commit": "any", "tags": "latest", "dry-run": "true" }),
        "page" => json!({ "page": "empty.html", "release": "" }),
        _ => json!({}),
    };
    with["image"] = checkout.env.reference("git-1").into();
    with.as_object_mut().unwrap().extend(inputs.as_object().unwrap().clone());
    json!({ "uses": format!("./.github/actions/{action}"), "with": with, "env": variables })
}

/// Runs a job that checks out `git_ref`, or else the commit of the run.
fn run_job(checkout: &Checkout, event: &[&str], git_ref: Option<&str>, steps: &[Value]) -> WorkflowResult {
    let pin = pinned_actions().into_iter().find(|pin| pin.starts_with("actions/checkout@"));
    let mut first = json!({ "uses": pin });
    if let Some(git_ref) = git_ref {
        first["with"] = json!({ "ref": git_ref });
    }

    let job = json!({ "runs-on": "ubuntu-latest", "steps": ([&[first], steps].concat()) });
    checkout.env.write("deploy.yml", json!({ "on": event[0], "jobs": { "deploy": job } }).to_string());
    checkout.run_for(event, checkout.path("deploy.yml").to_str().unwrap())
}

fn warn_about_own_policy(act: &Path) {
    let checkout = start_with_release(act);
    let warns = |event: &[&str], git_ref: Option<&str>, inputs: Value| {
        let step = action_step(&checkout, "verify", &inputs, &json!({}));
        run_job(&checkout, event, git_ref, &[step]).exits(0).log.contains(OWN_POLICY_WARNING)
    };
    assert!(!warns(&["push"], None, json!({})));

    // The default branch is at the commit of the git tag.
    checkout.git(&["tag", "v1.4.2"]);
    assert!(warns(&["push"], None, json!({})));
    assert!(!warns(&["push"], Some("main"), json!({})));
    assert!(!warns(&["push"], None, json!({ "policy": checkout.path("quorate.toml") })));

    checkout.git(&["checkout", "-q", "-b", "change"]);
    checkout.git(&["commit", "-q", "--allow-empty", "-m", "a change"]);
    let head = json!({ "ref": "change", "sha": checkout.git(&["rev-parse", "HEAD"]) });
    let pull_request = json!({ "number": 7, "pull_request": { "head": head, "base": { "ref": "main" } } });
    checkout.env.write("event.json", pull_request.to_string());
    let file = format!("--eventpath={}", checkout.path("event.json").display());
    assert!(warns(&["pull_request", &file], None, json!({})));
    assert!(warns(&["pull_request_target", &file], Some("change"), json!({})));
    assert!(!warns(&["pull_request", &file], Some("main"), json!({})));
}

fn keep_variables(act: &Path) {
    let checkout = start_with_release(act);
    let other_digest = json!({ "QUORATE_POLICY_DIGEST": format!("sha256:{}", "0".repeat(64)) });
    let other_commit = json!({ "QUORATE_EXPECT_COMMIT": "0".repeat(40) });
    let high_quorum = json!({ "QUORATE_QUORUM": "3" });
    let login = json!({ "QUORATE_CREDS_ENV": "LOGIN", "LOGIN": "ci:secret" });
    let none = json!({});

    let mut cases = vec![
        ("verify", none.clone(), &other_commit, "failure"),
        ("verify", json!({ "expect-commit": "" }), &none, "failure"),
        ("promote", none.clone(), &other_commit, "success"),
    ];
    for action in ["verify", "promote", "page"] {
        cases.extend([
            (action, none.clone(), &login, "success"),
            (action, none.clone(), &other_digest, "failure"),
            (action, json!({ "policy-digest": "" }), &none, "failure"),
        ]);
    }
    for action in ["verify", "promote"] {
        cases.extend([
            (action, none.clone(), &high_quorum, "failure"),
            (action, json!({ "quorum": "2" }), &high_quorum, "success"),
            (action, json!({ "quorum": "" }), &none, "failure"),
        ]);
    }

    let mut steps = Vec::new();
    for (number, (action, inputs, variables, _)) in cases.iter().enumerate() {
        let mut step = action_step(&checkout, action, inputs, variables);
        step["id"] = format!("case{number}").into();
        step["continue-on-error"] = true.into();
        steps.push(step);
    }
    steps.push(
        json!({ "run": "printenv STEPS >\"$SEEN/steps\"", "env": { "STEPS": "${{ toJSON(steps) }}" } }),
    );
    let ran = run_job(&checkout, &["push"], None, &steps).exits(0).logs("not the pinned");

    let seen: Value = serde_json::from_slice(&fs::read(checkout.path("seen/steps")).unwrap()).unwrap();
    for (number, case) in cases.iter().enumerate() {
        assert_eq!(seen[format!("case{number}")]["outcome"], case.3, "{case:?}\n{}", ran.log);
    }
}

fn warn_about_other_file(act: &Path) {
    let checkout = start_with_release(act);
    let step = |action: &str, inputs: Value, file: &str| {
        action_step(&checkout, action, &inputs, &json!({ "QUORATE_POLICY": file }))
    };

    for action in ["verify", "promote", "page"] {
        let ignored = [step(action, json!({}), "absent.toml")];
        run_job(&checkout, &["push"], None, &ignored).exits(0).logs(OTHER_FILE_WARNING);

        let named = json!({ "policy": checkout.path("quorate.toml") });
        let intended = [step(action, json!({}), "./quorate.toml"), step(action, named, "absent.toml")];
        let log = run_job(&checkout, &["push"], None, &intended).exits(0).log;
        assert!(!log.contains(OTHER_FILE_WARNING), "{log}");
    }
}

/// Writes a `quorate` that withdraws the image in the git checkout `folder` when a job begins to wait. Returns its folder.
pub(super) fn install_withdrawal_during_wait(checkout: &Checkout, folder: &Path) -> PathBuf {
    let script = format!(
        r#"#!/bin/sh
if [ -z "${{*##*--wait*}}" ] && ! grep -q withdrawn '{folder}/quorate.toml'; then
    for image; do :; done
    '{program}' policy withdraw "$image" --reason=fault >>'{folder}/quorate.toml'
    git -C '{folder}' -c user.name=a -c user.email=a@example.org commit -q -a -m withdraw
fi
exec '{program}' "$@"
"#,
        folder = folder.display(),
        program = quorate_program().display(),
    );
    fs::create_dir(checkout.path("withdrawing")).unwrap();
    checkout.env.write("withdrawing/quorate", script);
    fs::set_permissions(checkout.path("withdrawing/quorate"), fs::Permissions::from_mode(0o755)).unwrap();
    checkout.path("withdrawing")
}

fn withdraw_during_wait(act: &Path) {
    let mut checkout = Checkout::new(act, RegistryOptions::default());
    checkout.variables.extend([("CANDIDATE", "candidate".into()), ("REBUILT", "yes".into())]);
    checkout.git(&["checkout", "-q", "-b", "release"]);
    checkout.git(&["worktree", "add", "-q", "../default", "main"]);
    checkout.left = Some(install_withdrawal_during_wait(&checkout, &checkout.path("default")));

    checkout.run("pipeline.yml").exits(1).logs("(withdrawn)");
    assert_eq!(checkout.env.tag_digest("latest"), None);
}
