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

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let trial = |name: &str, test: fn(&Path)| {
        peers.trial(&format!("current_policy::{name}"), [Peer::Act], move |[act]| test(act))
    };
    vec![
        trial("the_actions_read_the_default_branch", read_default_branch),
        trial("a_default_input_keeps_the_variable_of_the_job", keep_variables),
        trial("an_input_or_a_variable_names_another_policy", name_other_policy),
        trial("the_printed_steps_of_the_last_release_still_work", run_released_steps),
        trial("the_workflow_takes_the_policy_of_a_branch_or_git_tag", read_policy_ref),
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

/// One step for each action that approves an image.
fn list_steps(checkout: &Checkout, inputs: &Value, variables: &Value) -> [Value; 3] {
    ["verify", "promote", "page"].map(|action| action_step(checkout, action, inputs, variables))
}

/// Commits a withdrawal of the approved image as `file`, on the current branch.
fn commit_withdrawal(checkout: &Checkout, file: &str) {
    let env = &checkout.env;
    let lines = env.print_withdrawal(&env.reference("git-1"));
    env.write(
        &format!("repository/{file}"),
        env.read_policy().replacen("[[builder]]", &(lines + "[[builder]]"), 1),
    );
    checkout.git(&["add", file]);
    checkout.git(&["commit", "-q", "-m", "withdraw"]);
}

fn read_default_branch(act: &Path) {
    let checkout = start_with_release(act);
    let steps = list_steps(&checkout, &json!({}), &json!({}));
    let run_at = |git_ref: &str, steps: &[Value]| {
        checkout.git(&["checkout", "-q", git_ref]);
        run_job(&checkout, &["push"], None, steps)
    };

    checkout.git(&["tag", "v1.4.2"]);
    checkout.git(&["commit", "-q", "--allow-empty", "-m", "later work"]);
    checkout.git(&["checkout", "-q", "-b", "backport", "v1.4.2"]);
    checkout.git(&["rm", "-q", "quorate.toml"]);
    checkout.git(&["commit", "-q", "-m", "a branch without a policy"]);
    checkout.git(&["tag", "v1.3.9"]);
    for git_ref in ["main", "v1.4.2", "v1.3.9"] {
        run_at(git_ref, &steps).exits(0).logs("of `origin/main`, commit");
    }

    checkout.git(&["checkout", "-q", "main"]);
    commit_withdrawal(&checkout, "quorate.toml");
    for step in steps {
        run_at("v1.4.2", &[step]).exits(1).logs("withdrawn");
    }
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

fn name_other_policy(act: &Path) {
    let checkout = start_with_release(act);
    let earlier = checkout.git(&["rev-parse", "HEAD"]);
    commit_withdrawal(&checkout, "quorate.toml");
    checkout.env.write("repository/other.toml", checkout.env.read_policy());
    checkout.git(&["add", "other.toml"]);
    checkout.git(&["commit", "-q", "-m", "another policy"]);

    let file = json!({ "policy": checkout.path("quorate.toml") });
    let steps = [
        list_steps(&checkout, &file, &json!({ "QUORATE_POLICY": "absent.toml" })),
        list_steps(&checkout, &json!({}), &json!({ "QUORATE_POLICY_REF": earlier })),
        list_steps(&checkout, &json!({}), &json!({ "QUORATE_POLICY": "other.toml" })),
    ];
    run_job(&checkout, &["push"], None, &steps.concat()).exits(0).logs("`other.toml` of `origin/main`");
}

/// That manual checked out the default branch, and waited for votes in a dry run.
fn run_released_steps(act: &Path) {
    let checkout = start_with_release(act);
    checkout.git(&["tag", "v1.4.2"]);
    checkout.git(&["commit", "-q", "--allow-empty", "-m", "later work"]);
    checkout.git(&["checkout", "-q", "v1.4.2"]);

    let none = json!({});
    let named = json!({ "policy": "quorate.toml" });
    let steps = [
        action_step(&checkout, "promote", &json!({ "wait": "1s" }), &none),
        action_step(&checkout, "promote", &json!({ "dry-run": "false" }), &none),
        action_step(&checkout, "verify", &none, &none),
    ];
    let steps = [steps, list_steps(&checkout, &named, &none)].concat();
    run_job(&checkout, &["push"], Some("main"), &steps).exits(0);
    assert_eq!(checkout.env.tag_digest("latest"), checkout.env.tag_digest("git-1"));
}

/// The default branch requires two builders, and only one votes.
fn read_policy_ref(act: &Path) {
    for (policy_ref, source) in [
        ("lenient", "of `origin/lenient`, commit"),
        ("refs/tags/policy", "of `origin/refs/tags/policy`, commit"),
    ] {
        let mut checkout = Checkout::new(act, RegistryOptions::default());
        checkout.git(&["checkout", "-q", "-b", "lenient"]);
        checkout.env.write("repository/quorate.toml", checkout.policy_for_branch(1));
        checkout.git(&["commit", "-q", "-a", "-m", "one builder is enough"]);
        checkout.git(&["tag", "policy"]);
        checkout.git(&["checkout", "-q", "main"]);
        checkout.variables.extend([("CANDIDATE", "candidate".into()), ("POLICY_REF", policy_ref.into())]);

        // The deployment at the end has the policy of the default branch.
        let ran = checkout.run("pipeline.yml").exits(1).logs(&format!("`quorate.toml` {source}"));
        assert!(checkout.env.tag_digest("latest").is_some(), "{}", ran.log);
    }
}

/// Writes a `quorate` that withdraws the image in the git checkout `folder` when a job begins its last wait, after
/// its last checkout. Returns its folder.
pub(super) fn install_withdrawal_during_wait(checkout: &Checkout, folder: &Path) -> PathBuf {
    let script = format!(
        r#"#!/bin/sh
if [ -z "${{*##*--wait*}}" ] && [ -n "${{*##*--dry-run*}}" ] && ! grep -q withdrawn '{folder}/quorate.toml'; then
    for image; do :; done
    '{program}' policy withdraw "$image" --reason=fault --policy='{folder}/quorate.toml' \
        ${{TRUSTED_ROOT:+"--trusted-root=$TRUSTED_ROOT"}} >&2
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
    checkout.release_branch_as_version(2);
    checkout.variables.extend([("CANDIDATE", "candidate".into()), ("REBUILT", "yes".into())]);
    checkout.git(&["checkout", "-q", "-b", "release"]);
    checkout.git(&["worktree", "add", "-q", "../default", "main"]);
    checkout.left = Some(install_withdrawal_during_wait(&checkout, &checkout.path("default")));

    checkout.run("pipeline.yml").exits(1).logs("(withdrawn)");
    assert_eq!(checkout.env.tag_digest("latest"), None);
}
