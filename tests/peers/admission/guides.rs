//! The scripts of the guides for clusters, with a stand-in for kubectl.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use quorate_support::waiting::poll_until;
use quorate_support::webhook_client::pod_with_image;
use quorate_support::webhook_replica::WebhookReplica;
use quorate_support::{ProgramOutput, TestEnv};
use serde_json::{Value, json};

use crate::jobs::manual::read_printed_block;

const CLUSTER: &str = r#"version = 1
mode = "warn"

[[exempt]]
repository = "docker.io/library/*"
reason = "official"
"#;

/// No cluster runs here, so `webhook check` cannot compare the installed settings. Its hint names this variable.
const WITHOUT_CLUSTER: &str = "export QUORATE_REFUSE_LOSS=false";

/// With a selector, `kubectl logs` prints this many lines of each Pod, unless it gets `--tail`.
const DEFAULT_TAIL: usize = 10;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("guides::the_logs_of_both_replicas_list_unapproved_images", [Peer::Bash], |[bash]| {
            list_unapproved_images(bash);
        }),
        peers.trial("guides::a_pull_request_cannot_approve_its_own_image", [], |[]| check_pull_requests()),
        peers.trial("guides::a_pull_request_cannot_change_its_own_project", [], |[]| {
            check_pull_requests_with_projects();
        }),
        peers.trial("guides::the_updaters_only_select_versions", [], |[]| filter_tags_of_a_release()),
    ]
}

fn run_script(env: &TestEnv, script: &str) -> ProgramOutput {
    ProgramOutput::from_command(&mut env.example_command(script))
}

/// Starts a replica that writes to the files `NAME.stdout` and `NAME.stderr`.
fn start_replica(env: &TestEnv, bash: &Path, name: &str) -> WebhookReplica {
    let script = r#"exec quorate "$@" >"$0.stdout" 2> >(tee "$0.stderr" >&2)"#;
    let mut command = env.script_command(bash, &["-c", script, name]);
    command.args(WebhookReplica::command(env, name, "webhook").get_args());
    WebhookReplica::start(env, "webhook", &mut command)
}

fn list_unapproved_images(bash: &Path) {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    env.quorate(&["webhook", "certificate", "webhook"]).exits(0);
    let approved = env.assemble_candidate("git-1", "1");
    let unapproved = env.assemble_candidate("git-2", "2");
    env.attest_all(&approved, &["github", "garnix"]);
    let absent = format!("{}:absent", env.repository());

    for (name, namespace, image) in [("one", "shop", &unapproved.reference), ("two", "tools", &absent)] {
        let replica = start_replica(&env, bash, name);
        let hook = json!({
            "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": "migrate" },
            "spec": { "template": { "spec": pod_with_image(image)["spec"] } },
        });
        replica.block_on(replica.client.review("/validate", namespace, &hook));
        replica.validate("other.test/solver:1");
        replica.validate(&format!("{}@{}", approved.reference, approved.digest));
        for _ in 0..DEFAULT_TAIL {
            replica.validate("nginx");
        }

        let log = env.path(&format!("{name}.stdout"));
        poll_until("a line for each review", || {
            fs::read_to_string(&log).unwrap().lines().count() == DEFAULT_TAIL + 3
        });
    }

    // The log of a Pod has both streams, so not each line is JSON.
    let kubectl = format!(
        r#"kubectl() {{
            case "$*" in 'logs --namespace quorate --selector app.kubernetes.io/name=quorate'*) ;; *) exit 1 ;; esac
            case "$*" in *--tail=-1*) lines=+1 ;; *) lines={DEFAULT_TAIL} ;; esac
            for pod in one two; do cat $pod.stderr $pod.stdout | tail -n $lines; done
        }}"#
    );
    let command = read_printed_block("guides/kubernetes.md", "kubectl logs");
    let listed = run_script(&env, &format!("{kubectl}\n{command}")).exits(0);

    let expected = format!("shop {}\nshop other.test/solver:1\ntools {absent}\n", unapproved.reference);
    assert_eq!(listed.stdout + &listed.stderr, expected);
}

/// The updaters have Go's regular expressions, with which those of Perl agree for these patterns.
fn filter_tags_of_a_release() {
    let env = TestEnv::start();
    let candidate = env.approved_version("1.4.2", "1");
    env.quorate(&["promote", &candidate.reference, "--tag", "1.4.2,1.4,1,latest,1.4.2-cuda"]).exits(0);
    let listed = quorate_bed::client::get(&env.host(), "/v2/acme/app/tags/list", None).unwrap().body;
    let listed: Value = serde_json::from_slice(&listed).unwrap();
    let tags: Vec<_> = listed["tags"].as_array().unwrap().iter().map(|tag| tag.as_str().unwrap()).collect();
    env.write("tags", tags.join("\n"));

    for field in ["pattern: '", "allowTags: 'regexp:"] {
        let settings = read_printed_block("../examples/updaters/README.md", field);
        let pattern = settings.split_once(field).unwrap().1.split('\'').next().unwrap();
        assert_eq!(
            run_script(&env, &format!("grep --perl-regexp '{pattern}' tags")).exits(0).stdout,
            "1.4.2\n"
        );
    }
}

fn check_pull_requests() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let candidate = env.assemble_candidate("git-1", "1");
    env.attest_all(&candidate, &["github"]);

    let generate = read_printed_block("guides/gitops.md", "> quorate/quorate.yaml");
    let generate = format!("({WITHOUT_CLUSTER}\n{generate})");
    let settings = format!(
        r#"IMAGE=other.test/quorate@{}
        git() {{ command git -c user.name=a -c user.email=a@r.example "$@"; }}
        kubectl() {{ cat pod.json; }}"#,
        candidate.digest
    );
    // `main` deploys an image that lacks a vote.
    env.write("pod.json", pod_with_image(&candidate.reference).to_string());
    let commit = format!(
        "{settings}
        mkdir quorate
        {generate}
        git init --initial-branch main
        git add quorate *.toml *.pub root.json pod.json
        git commit --message cluster
        git clone . job/checkout"
    );
    run_script(&env, &commit).exits(0);

    let script = read_printed_block("guides/gitops.md", "quorate audit");
    let check_after = |steps: &str| {
        let commit = "git add --all; git commit --quiet --allow-empty --message change";
        run_script(&env, &format!("{settings}\ncd job/checkout\n{steps}\n{commit}\n{script}"))
    };

    // A pull request that only changes the rules needs valid files, and their manifests.
    env.write("job/checkout/quorate.toml", "version =");
    check_after("").exits(2);
    for (file, content) in [
        ("quorate.toml", env.policy_text(1)),
        ("cluster.toml", CLUSTER.replace("docker.io/library", "other.test")),
    ] {
        env.write(&format!("job/checkout/{file}"), content);
        check_after("").exits(1);
        check_after(&generate).exits(0);
    }

    // With any further change, neither its lower quorum nor its exemption applies.
    check_after("touch quorate/other.yaml").exits(1).notes("did not pass");
    let check = |image: &str| {
        env.write("job/checkout/pod.json", pod_with_image(image).to_string());
        check_after("")
    };
    check("other.test/tool:1").exits(1).notes("did not pass");

    env.attest_all(&candidate, &["garnix"]);
    check(&candidate.reference).exits(0);
    check("nginx").exits(0);
    check_after("touch .argocd-source-app.yaml").exits(1);
}

fn check_pull_requests_with_projects() {
    let env = TestEnv::start();
    let project = format!("[[project]]\nname = \"shop\"\nrepositories = [{:?}]\n", env.repository());
    env.write("cluster.toml", format!("{CLUSTER}{project}trusted_root = \"root.json\"\n"));
    let candidate = env.candidate_with_one_vote("refs/heads/main", "1");
    env.write("pod.json", pod_with_image(&candidate.reference).to_string());

    let read_block =
        |part| read_printed_block("guides/gitops.md", part).replace(" --policy quorate.toml", "");
    let (generate, script) = (read_block("> quorate/quorate.yaml"), read_block("quorate audit"));
    let generate = format!("({WITHOUT_CLUSTER}\n{generate})");
    let settings = format!(
        r#"IMAGE=other.test/quorate@{}; unset QUORATE_TRUSTED_ROOT
        git() {{ command git -c user.name=a -c user.email=a@r.example "$@"; }}
        kubectl() {{ cat pod.json; }}"#,
        candidate.digest
    );
    let commit = format!(
        "{settings}
        mkdir -p quorate projects/shop; cp quorate.toml *.pub projects/shop
        {generate}
        git init --initial-branch main
        git add quorate projects cluster.toml root.json pod.json
        git commit --message cluster
        git clone . job/checkout"
    );
    run_script(&env, &commit).exits(0);
    let check_after = |steps: &str| {
        let commit = "git add --all; git commit --quiet --allow-empty --message change";
        run_script(&env, &format!("{settings}\ncd job/checkout\n{steps}\n{commit}\n{script}"))
    };

    // The lower quorum passes alone, but approves no image of its own pull request.
    env.write("job/checkout/projects/shop/quorate.toml", env.policy_text(1));
    check_after(&generate).exits(0);
    check_after("touch other.yaml").exits(1).notes("did not pass");
    env.vote(&candidate, "garnix", "refs/heads/main", "1");
    check_after("").exits(0);
}
