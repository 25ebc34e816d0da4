//! A cluster whose file assigns repositories to projects. `project_outages.rs` has their failures.

#![cfg(unix)]

use std::fs;

use quorate_support::waiting::poll_until;
use quorate_support::webhook_client::pod_with_image;
use quorate_support::{ProgramOutput, run_git};
use serde_json::{Value, json};

use super::list_server::{start_env, start_replica};
use super::project_env::{ENFORCE, ProjectEnv, ROOT_FILE, by_digest};

const SERVE: &str = "webhook serve --certificate hook/tls.crt --certificate-key hook/tls.key --listen 127.0.0.1:0 \
                     --status 127.0.0.1:0";
const MANIFESTS: &str = "webhook manifests --authority hook/ca.crt --image \
                         ghcr.io/acme/quorate@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
/// The commands that load all projects.
const COMMANDS: [&str; 5] =
    [SERVE, MANIFESTS, "webhook check", "audit pods.json", "node check --settings . dump.toml"];

#[test]
fn the_builders_of_a_project_approve_no_image_of_another() {
    let projects = ProjectEnv::start();
    let forged = projects.release("app", "forged", "search");
    let unassigned = projects.release("other", "1", "shop");
    let [shop, search] =
        [("app", "shop"), ("search", "search")].map(|(name, owner)| projects.release(name, "1", owner));

    let replica = projects.start_replica();
    let releases = [&forged, &unassigned, &shop, &search];
    let expected = ["refused", "uncovered", "met", "met"];
    assert_eq!(releases.map(|release| replica.answer(&by_digest(release))), expected);
    assert_eq!(releases.map(|release| projects.pull(release).json()["answer"].clone()), expected);
    assert_eq!(projects.pull(&search).exits(0).json()["project"], "search");

    projects.env.bed.registry.clear_requests();
    projects.write_pods(&releases.map(|release| release.reference.as_str()));
    projects.run("audit pods.json --cluster cluster.toml").exits(1).shows(snapbox::str![[r#"
--- stdout
checked the manifests from `pods.json`
✗ 4 images: 2 approved, 1 no rule, 1 refused

no namespace
  Pod web
    ✗ refused   server1.example/acme/app:git-forged
    ✗ no rule   server1.example/acme/other:git-1
    ✓ approved  server1.example/acme/app:git-1
    ✓ approved  server1.example/acme/search:git-1

server1.example/acme/app:git-forged
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
  2 votes are missing on linux/amd64: github, garnix or basement; judged by
  `projects/shop/quorate.toml`

server1.example/acme/other:git-1
  neither a project nor an exemption of the cluster matches it
--- stderr
error: 2 of 4 images did not pass

hint: with the same input, this command prints an exemption for each repository without a rule:
quorate audit pods.json --exempt --cluster cluster.toml
these commands show the votes of a refused image, and the next step:
quorate verify server1.example/acme/app:git-forged --policy projects/shop/quorate.toml --trusted-root root.json
quorate status server1.example/acme/app --policy projects/shop/quorate.toml --trusted-root root.json
--- exit code 1

"#]]);
    assert!(projects.env.bed.registry.requests().iter().all(|request| !request.path.contains("acme/other")));

    // The reports, the audit log and `--policy-digest` have one digest for all policies.
    let report = projects.run("audit pods.json --cluster cluster.toml -o json").json();
    let list = |items: &Value, field: &str| -> Value {
        items.as_array().unwrap().iter().map(|one| one[field].clone()).collect()
    };
    assert_eq!(list(&report["projects"], "name"), json!(["search", "shop"]));
    assert_eq!(list(&report["images"], "project"), json!(["shop", "shop", null, "search"]));

    let response = replica.validate(&by_digest(&forged));
    let digest = response["auditAnnotations"]["policy"].as_str().unwrap();
    assert!(report["policy"].to_string().contains(digest), "{report}");
    assert!(
        response["status"]["message"].as_str().unwrap().contains("judged by `projects/shop/quorate.toml`")
    );

    projects.write_pods(&[&shop.reference]);
    let pinned = format!("audit pods.json --cluster cluster.toml --policy-digest {digest}");
    projects.run(&pinned).exits(0);
    projects.write_project("search", "search", &projects.policy_without(&search));
    projects.run(&pinned).exits(2).fails_with("not the pinned");
}

#[test]
fn the_commands_of_a_denial_and_of_audit_work_as_printed() {
    let projects = ProjectEnv::start();
    let forged = projects.release("app", "forged", "search");
    let run_as_printed = |command: &str| {
        let run = ProgramOutput::from_command(
            &mut projects.env.example_command(&format!("{command} --output json")),
        );
        assert_eq!(run.exits(1).json()["verdict"], "short", "{command}");
    };

    let response = projects.start_replica().validate(&forged.reference);
    let (_, next) = response["status"]["message"].as_str().unwrap().split_once("\nnext: ").unwrap();
    let checkout = projects.env.clone_project();
    run_as_printed(&format!("cd {}; {}", checkout.display(), next.split('`').nth(1).unwrap()));

    projects.write_pods(&[&forged.reference, "nginx"]);
    let hint = projects.run("audit pods.json --cluster cluster.toml").exits(1).stderr;
    let find_command =
        |start: &str| hint.lines().map(str::trim).find(|line| line.starts_with(start)).unwrap();
    run_as_printed(find_command("quorate verify"));
    let exemptions = projects.run(find_command("quorate audit").strip_prefix("quorate").unwrap());
    assert!(exemptions.exits(0).stdout.contains("docker.io/library/nginx"));
}

#[test]
fn a_running_release_without_votes_has_a_next_step() {
    let (env, server) = start_env(ENFORCE);
    let old = env.assemble_candidate("git-1", "1");
    let mut pod = pod_with_image(&old.reference);
    pod["status"] = json!({ "containerStatuses": [{ "name": "app", "imageID": by_digest(&old), "state": { "running": {} } }] });
    server.add("pods", "shop", "web", pod);
    let audit = || env.quorate(&["audit", "--kubeconfig=kubeconfig", "--cluster=cluster.toml"]);

    let fields = [format!("repository = \"{}\"", env.repository()), format!("digest = \"{}\"", old.digest)];
    audit().exits(1).notes(&fields[0]).notes(&fields[1]);
    let exemption =
        format!("[[exempt]]\n{}\nuntil = 2100-01-01T00:00:00Z\nreason = \"old\"\n", fields.join("\n"));
    env.write("cluster.toml", format!("{ENFORCE}{exemption}"));
    audit().exits(0);

    // A release that only lacks a vote is not from the time before the first votes.
    env.write("cluster.toml", ENFORCE);
    env.attest_all(&old, &["github"]);
    assert!(!audit().exits(1).stderr.contains("[[exempt]]"));
}

#[test]
fn the_options_for_a_single_policy_are_refused() {
    let projects = ProjectEnv::start();
    projects.write_pods(&["nginx"]);
    let run =
        |command: &str, options: &str| projects.run(&format!("{command} --cluster cluster.toml {options}"));

    for command in COMMANDS {
        for option in ["--policy quorate.toml", "--votes-from r.test/votes", "--trusted-root root.json"] {
            run(command, option).exits(2).fails_with("does not work with the projects of the cluster file");
        }

        let mut with_variable = projects.command(&format!("{command} --cluster cluster.toml"));
        ProgramOutput::from_command(with_variable.env("QUORATE_TRUSTED_ROOT", "root.json"))
            .exits(2)
            .fails_with("an option for the trusted root");
    }
    run(MANIFESTS, "--monitor").exits(2).shows(snapbox::str![[r#"
--- stderr
error: `--monitor` does not work with the projects of the cluster file

hint: start `quorate monitor` for each project elsewhere. Then remove the option, and delete the CronJob `quorate-monitor`
--- exit code 2

"#]]);
    projects
        .run("policy check quorate.toml --cluster cluster.toml")
        .exits(2)
        .fails_with("webhook check --cluster");

    let with_login = |command: &str, login: &str| {
        let mut command = projects.command(&format!("{command} --cluster cluster.toml --creds-env {login}"));
        ProgramOutput::from_command(command.env("LOGIN", "bot:secret"))
    };
    for command in [SERVE, "webhook check", "audit pods.json"] {
        with_login(command, "LOGIN").exits(2).fails_with("a login without a host does not work");
    }

    // All commands of these tests have the variable QUORATE_POLICY.
    with_login("webhook check", "r.test=LOGIN").exits(0);
    run(MANIFESTS, "--audit").exits(0);
}

#[test]
fn overlapping_projects_and_broken_policies_stop_each_command() {
    let projects = ProjectEnv::start();
    let [shop, search] =
        [("app", "shop"), ("search", "search")].map(|(name, owner)| projects.release(name, "1", owner));
    let run = |command: &str| projects.run(&format!("{command} --cluster cluster.toml"));

    projects.write_cluster(ROOT_FILE, &projects.project_table("all", &["*"]));
    for command in COMMANDS {
        run(command).exits(2).fails_with("assign each repository only once");
    }
    projects.pull(&shop).exits(2);

    projects.write_cluster(ROOT_FILE, "");
    projects.write_project(
        "search",
        "search",
        &projects.env.read_policy().replace("\"github.key", "\"../shop/github.key"),
    );
    run(SERVE).exits(2).shows(snapbox::str![[r#"
--- stderr
error: cannot load the project `search`
  caused by: the policy `projects/search/quorate.toml` is refused
  caused by: line 8: [[builder]] "github": cannot read `../shop/github.key.pub`: a project's policy can only name files in `projects/search/`, by a short path without `..`

hint: copy the project's policy to `projects/search/quorate.toml` beside the cluster file, with the files that it names, and check it with `quorate policy check`
--- exit code 2

"#]]);
    for command in COMMANDS {
        run(command).exits(2).fails_with("cannot load the project `search`");
    }

    // A node only loads the project of the image.
    projects.pull(&search).exits(2).notes("cannot load the project `search`");
    projects.pull(&shop).exits(0);
}

#[test]
fn the_size_of_all_projects_is_limited() {
    let projects = ProjectEnv::start();
    let large = format!("{}\n#{}\n", projects.env.read_policy(), "x".repeat(240 << 10));
    let check_with = |count: usize| {
        let names: Vec<_> = (0..count).map(|number| format!("p{number}")).collect();
        for name in &names {
            projects.write_project(name, "shop", &large);
        }
        let tables: Vec<_> =
            names.iter().map(|name| projects.project_table(name, &[name]) + ROOT_FILE + "\n").collect();
        projects.write_cluster(ROOT_FILE, &tables.concat());
        projects.run("webhook check --cluster cluster.toml")
    };

    check_with(5).exits(2).fails_with("the files of all projects have more than 1 MiB");
    check_with(4).exits(0);
}

#[test]
fn a_reload_changes_the_projects_unless_a_file_is_refused() {
    let projects = ProjectEnv::start();
    let [shop, search] =
        [("app", "shop"), ("search", "search")].map(|(name, owner)| projects.release(name, "1", owner));
    let replica = projects.start_replica();
    let answers = || [&shop, &search].map(|release| replica.answer(&by_digest(release)));
    assert_eq!(answers(), ["met", "met"]);

    projects.write_project("search", "search", "version =");
    projects.write_project("shop", "shop", &projects.policy_without(&shop));
    poll_until("the failed reload", || replica.metric("quorate_rules_current") == 0);
    let warning =
        "quorate could not load its new files and still uses the old ones: cannot load the project `search`";
    assert_eq!(replica.validate(&by_digest(&shop))["warnings"], json!([warning]));
    assert_eq!(answers(), ["met", "met"]);

    projects
        .env
        .write("cluster.toml", format!("{ENFORCE}{}{ROOT_FILE}", projects.project_table("shop", &["app"])));
    poll_until("the next reload", || replica.metric("quorate_rules_current") == 1);
    assert_eq!(answers(), ["refused", "uncovered"]);

    let (_, metrics) = replica.block_on(replica.client.get_status_page("/metrics"));
    let of_projects: Vec<_> =
        metrics.lines().filter(|line| line.starts_with("quorate_project_current")).collect();
    assert_eq!(of_projects, ["quorate_project_current{project=\"shop\"} 1"]);
}

#[test]
fn a_cluster_with_one_policy_shows_nothing_of_projects() {
    let (env, _server) = start_env(ENFORCE);
    let replica = start_replica(&env, &[]);
    let (_, metrics) = replica.block_on(replica.client.get_status_page("/metrics"));
    assert!(metrics.contains("quorate_rules_current 1") && !metrics.contains("project"), "{metrics}");

    env.write("pod.json", pod_with_image("nginx").to_string());
    let report = env.quorate(&["audit", "pod.json", "--cluster=cluster.toml", "-o", "json"]).exits(1).stdout;
    assert!(!report.contains("project"), "{report}");
}

#[test]
fn running_images_are_watched_by_the_policy_of_their_project() {
    let projects = ProjectEnv::start();
    for (pod, name, owner) in
        [("forged", "app", "search"), ("search", "search", "search"), ("other", "other", "shop")]
    {
        projects.server.add(
            "pods",
            "shop",
            pod,
            pod_with_image(&by_digest(&projects.release(name, "1", owner))),
        );
    }

    let _replica = start_replica(&projects.env, &[]);
    projects.server.wait_for_events(&["ImageRefused Pod/forged", "ImageWithoutRule Pod/other"]);
}

#[test]
fn a_withdrawal_only_excuses_the_losses_of_its_own_project() {
    let projects = ProjectEnv::start();
    let [shop, search] =
        [("app", "shop"), ("search", "search")].map(|(name, owner)| projects.release(name, "1", owner));
    projects.server.add("pods", "shop", "web", pod_with_image(&shop.reference));
    let check = || projects.run("webhook check --cluster cluster.toml");

    // The move from one policy to projects loses nothing.
    let with_projects = fs::read(projects.env.path("cluster.toml")).unwrap();
    projects.env.write("cluster.toml", ENFORCE);
    projects.server.install_webhook(&mut projects.env.command(&[]));
    projects.env.write("cluster.toml", with_projects);
    assert_eq!(check().exits(0).stderr, "");

    projects.server.add("pods", "shop", "search", pod_with_image(&search.reference));
    projects.server.install_webhook(&mut projects.command(""));
    projects.write_project("search", "search", &projects.policy_without(&search));
    projects.write_project("shop", "search", &projects.env.read_policy());
    check().exits(1).shows(snapbox::str![[r#"
--- stdout
Would lose the approval:
  server1.example/acme/app:git-1 in shop
    2 votes are missing on linux/amd64: github, garnix or basement; judged by `projects/shop/quorate.toml`
  server1.example/acme/search:git-1 in shop
    withdrawn: linux/amd64, configuration sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa: CVE-1; judged by `projects/search/quorate.toml`

2 of 2 running images would lose the approval.
--- stderr
warning: 1 running image would no longer be approved. That stops no upgrade, because the policy adds a withdrawal or a revocation
error: 1 running image would no longer be approved

hint: correct the settings, or exempt or replace these images first
hint: if the change is intended, set QUORATE_REFUSE_LOSS=false. With Helm, add `--set upgradeCheck=warn`, or skip the check with `--set upgradeCheck=skip` or `--no-hooks`
hint: after a stopped rollback, Helm refuses upgrades until you run `helm rollback quorate --namespace quorate --no-hooks REVISION` with the revision that `helm history quorate --namespace quorate` marks as `deployed`
--- exit code 1

"#]]);

    projects.write_project("shop", "shop", &projects.env.read_policy());
    check().exits(0).notes("1 running image would no longer be approved. That stops no upgrade");

    projects.server.install_webhook(&mut projects.command(""));
    projects.write_project("search", "search", &projects.env.read_policy());
    check().exits(1).notes("warning: project `search`: the withdrawal of sha256:");
}

#[test]
fn the_earlier_withdrawals_of_a_new_project_excuse_no_loss() {
    let projects = ProjectEnv::start();
    let withdrawn = projects.release("search", "1", "search");
    let running = projects.release("search", "2", "shop");
    projects.server.add("pods", "shop", "search", pod_with_image(&running.reference));
    projects.write_project("search", "search", &projects.policy_without(&withdrawn));
    let with_projects = fs::read(projects.env.path("cluster.toml")).unwrap();

    // The image runs by the only policy, or by an exemption.
    let exemption =
        format!("[[exempt]]\nrepository = \"{}\"\nreason = \"known\"\n", projects.repository("search"));
    for installed in [ENFORCE.to_owned(), format!("{ENFORCE}{exemption}")] {
        projects.env.write("cluster.toml", installed);
        projects.server.install_webhook(&mut projects.env.command(&[]));
        projects.env.write("cluster.toml", &with_projects);
        projects
            .run("webhook check --cluster cluster.toml")
            .exits(1)
            .fails_with("1 running image would no longer be approved");
    }
}

#[test]
fn a_running_replica_finds_the_files_of_a_new_project_under_their_keys() {
    let projects = ProjectEnv::start();
    let search = projects.release("search", "1", "search");

    // The kubelet only gives a file its path if the Pod has known that path at its start.
    let env = &projects.env;
    for file in ["quorate.toml", "github.key.pub", "garnix.key.pub", "basement.key.pub"] {
        fs::rename(
            env.path(&format!("projects/search/{file}")),
            env.path(&format!("projects_2f_search_2f_{file}")),
        )
        .unwrap();
    }
    projects
        .run(&format!("{SERVE} --cluster cluster.toml"))
        .exits(2)
        .fails_with("cannot load the project `search`");

    fs::create_dir(env.path("..data")).unwrap();
    assert_eq!(projects.start_replica().answer(&search.reference), "met");
}

#[test]
fn a_rule_outside_its_project_only_warns() {
    let projects = ProjectEnv::start();
    let rule =
        "\n[[image]]\nrepository = \"registry.k8s.io/pause\"\nplatforms = [\"linux/amd64\"]\nquorum = 2\n";
    projects.write_project("search", "search", &(projects.env.read_policy() + rule));
    projects.write_cluster(
        ROOT_FILE,
        "[[exempt]]\nrepository = \"registry.k8s.io/pause\"\nreason = \"each Pod\"\n",
    );

    projects.write_pods(&["registry.k8s.io/pause:3.10"]);
    for command in ["audit pods.json", "webhook check", MANIFESTS] {
        projects
            .run(&format!("{command} --cluster cluster.toml"))
            .exits(0)
            .notes("warning: project `search`: the rule for `registry.k8s.io/pause` is ignored");
    }
}

#[test]
fn the_projects_and_their_roots_come_from_the_named_commit() {
    let projects = ProjectEnv::start();
    let env = &projects.env;
    let (forged, shop) = (projects.release("app", "forged", "search"), projects.release("app", "1", "shop"));
    let git = |words: &str| run_git(env.folder(), &words.split(' ').collect::<Vec<_>>());
    let commit = "-c user.name=a -c user.email=a@r.example commit --quiet --message change";
    for words in ["init --quiet --initial-branch main", "add cluster.toml root.json projects", commit] {
        git(words);
    }
    let elsewhere = tempfile::tempdir().unwrap();
    let remote = elsewhere.path().join("remote.git").display().to_string();
    run_git(env.folder(), &["clone", "--quiet", "--bare", ".", &remote]);
    run_git(env.folder(), &["remote", "add", "origin", &remote]);
    git("fetch --quiet origin");

    // A pull request gives the shop other builders.
    projects.write_project("shop", "search", &env.read_policy());
    let images = [forged.reference.as_str(), &shop.reference];
    assert_eq!(projects.audit_answers(&images, "--cluster cluster.toml"), ["met", "refused"]);

    env.write("root.json", "{}");
    let copy = elsewhere.path().join("cluster.toml");
    fs::copy(env.path("cluster.toml"), &copy).unwrap();
    for cluster in ["cluster.toml", copy.to_str().unwrap()] {
        for option in ["--policy-ref origin/main", "--fetch-policy"] {
            assert_eq!(
                projects.audit_answers(&images, &format!("--cluster {cluster} {option}")),
                ["refused", "met"]
            );
        }
    }

    git("remote add upstream https://forge.example/acme/cluster");
    projects
        .run("audit pods.json --cluster cluster.toml --fetch-policy")
        .exits(2)
        .fails_with("the outdated policy of a fork");
    git("remote remove upstream");

    projects.write_project("new", "shop", &env.read_policy());
    projects.write_cluster(ROOT_FILE, &projects.project_table("new", &["new"]));
    projects
        .run("audit pods.json --cluster cluster.toml --fetch-policy")
        .exits(2)
        .notes("cannot read `projects/new/quorate.toml`")
        .notes("has no such file");
}
