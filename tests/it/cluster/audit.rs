//! `audit`: judges the images that Kubernetes objects use, as a cluster would.

use std::fs;
use std::io::Write as _;
use std::process::Stdio;

use quorate_bed::{CannedResponse, Fault, FaultAction};
use quorate_support::{ProgramOutput, TestEnv, encode_as_powershell};
use serde_json::{Value, json};

use super::listed_pods::{serve_pod, write_kubeconfig};

const TWO_BUILDERS: [&str; 2] = ["github", "garnix"];

/// Runs `quorate audit -` with `input` on its standard input.
fn audit_stdin(env: &TestEnv, input: &str, more: &[&str]) -> ProgramOutput {
    let mut command = env.command(&[&["audit", "-"], more].concat());
    let pipes = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = pipes.spawn().unwrap();
    // The program may stop reading early.
    let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
    ProgramOutput::wait_for(child)
}

fn pod(name: &str, image: &str, running: &str) -> Value {
    json!({
        "kind": "Pod",
        "metadata": { "name": name, "namespace": "shop" },
        "spec": { "containers": [{ "name": "app", "image": image }] },
        "status": { "containerStatuses": [{ "name": "app", "image": image, "imageID": running }] },
    })
}

/// A Pod as `kubectl get` prints it.
fn printed_pod(image: &str, running: &str) -> Value {
    let mut web = pod("web", image, running);
    web["metadata"]["uid"] = "6f2a".into();
    web["metadata"]["resourceVersion"] = "1234".into();
    web
}

fn pod_list(pods: &[Value]) -> String {
    json!({ "kind": "List", "apiVersion": "v1", "items": pods }).to_string()
}

/// The answer for each image, in the order of the document.
fn list_answers(document: &Value) -> Vec<&str> {
    document["images"].as_array().unwrap().iter().map(|image| image["answer"].as_str().unwrap()).collect()
}

#[test]
fn each_covered_image_is_judged_once() {
    let env = TestEnv::start();
    let (good, short) = (env.assemble_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    env.attest_all(&good, &TWO_BUILDERS);
    // No request is sent for images that the policy does not cover.
    let elsewhere = format!("{}/other/app:1", env.host());
    let owned = |name: &str| {
        let mut one = pod(name, &good.reference, "");
        one["metadata"]["labels"] = json!({ "pod-template-hash": "5d4f" });
        one["metadata"]["ownerReferences"] =
            json!([{ "kind": "ReplicaSet", "name": "web-5d4f", "controller": true }]);
        one
    };
    let pods = [
        owned("web-5d4f-a"),
        owned("web-5d4f-b"),
        pod("old", &short.reference, ""),
        pod("x", &elsewhere, ""),
    ];
    env.bed.registry.clear_requests();
    let document = audit_stdin(&env, &pod_list(&pods), &["-o", "json"]).exits(1).json();
    assert_eq!(list_answers(&document), ["met", "refused", "uncovered"]);
    assert_eq!((&document["answer"], &document["totals"]["met"]), (&"refused".into(), &1.into()));
    assert_eq!(document["images"][0]["digest"], good.digest.as_str());
    assert_eq!(document["images"][0]["result"]["verdict"], "met");
    let web = &document["workloads"][0];
    assert_eq!((&web["kind"], &web["name"], &web["pods"]), (&"Deployment".into(), &"web".into(), &2.into()));
    let log = env.bed.registry.requests();
    assert!(log.iter().all(|request| !request.path.contains("/other/")));
    assert_eq!(log.iter().filter(|request| request.path.ends_with("/manifests/git-1")).count(), 1);

    audit_stdin(&env, &pod_list(&pods), &[]).exits(1).shows(snapbox::str![[r#"
--- stdout
checked the manifests from standard input
✗ 3 images: 1 approved, 1 no rule, 1 refused

shop
  Deployment web (2 Pods)
    ✓ approved  server1.example/acme/app:git-1
  Pod old
    ✗ refused   server1.example/acme/app:git-2
  Pod x
    ✗ no rule   server1.example/other/app:1

server1.example/acme/app:git-2
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
  2 votes are missing on each platform: github, garnix or basement

server1.example/other/app:1
  neither the policy nor an exemption of the cluster matches it
--- stderr
error: 2 of 3 images did not pass

hint: with the same input, this command prints an exemption for each repository without a rule:
quorate audit - --exempt
these commands show the votes of a refused image, and the next step:
quorate verify server1.example/acme/app:git-2
quorate status server1.example/acme/app
--- exit code 1

"#]]);
    audit_stdin(&env, &pod_list(&pods[..2]), &[]).exits(0);
}

#[test]
fn the_running_image_is_judged_and_not_the_current_tag() {
    let env = TestEnv::start();
    let (old, new) = (env.assemble_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    env.attest_all(&old, &TWO_BUILDERS);
    env.quorate(&["promote", &old.reference, "--tag", "latest"]).exits(0);
    let latest = env.reference("latest");
    let at = |digest: &str| format!("{}@{digest}", env.repository());
    let child = env.tag_digest("git-1-amd64").unwrap();
    let [config, other] = [&old, &new].map(|release| release.images[0].config_digest.clone());
    for (running, code, answer, note) in [
        (at(&old.digest), 0, "met", ""),
        // The container was started by hand, or the tag has moved.
        (at(&new.digest), 1, "refused", "its tag names"),
        // Some runtimes report only the image of their platform, or only its configuration.
        (at(&child), 0, "met", ""),
        (config, 0, "met", ""),
        (other, 3, "undecided", ""),
        ("app:1".to_owned(), 3, "undecided", ""),
    ] {
        let document = audit_stdin(&env, &pod_list(&[pod("web", &latest, &running)]), &["-o", "json"])
            .exits(code)
            .json();
        assert_eq!(list_answers(&document), [answer], "{running}");
        let notes = document["images"][0]["notes"].to_string();
        assert_eq!(notes != "[]", !note.is_empty(), "{running}: {notes}");
        assert!(notes.contains(note), "{notes}");
    }
}

#[test]
fn a_digest_in_the_spec_gets_no_note_about_a_tag() {
    let env = TestEnv::start().with_one_platform();
    let running = format!("{}@{}", env.repository(), env.release_version("1.0.0", "1").digest);
    let unvoted = env.assemble_commit("2").digest;

    for name in [env.repository(), env.reference("latest")] {
        let pod = printed_pod(&format!("{name}@{unvoted}"), &running);
        let report = audit_stdin(&env, &pod.to_string(), &["-o", "json"]).exits(1).json();
        assert_eq!(list_answers(&report), ["refused"], "{name}");
        assert_eq!(report["images"][0]["notes"], json!([]), "{name}");
    }
}

#[test]
fn the_image_of_one_platform_is_judged_by_its_release_wherever_the_tag_is() {
    let env = TestEnv::start();
    let (old, new) = (env.approved_candidate("git-1", "1"), env.approved_candidate("git-2", "2"));
    env.assemble_candidate("git-3", "3");
    let part = |tag: &str| format!("{}@{}", env.repository(), env.tag_digest(tag).unwrap());
    let latest = env.reference("latest");
    let answer = |image: &str, running: &str| {
        let run = audit_stdin(&env, &pod_list(&[pod("web", image, running)]), &["-o", "json"]);
        let image = run.json()["images"][0].clone();
        (image["answer"].as_str().unwrap().to_owned(), image)
    };
    env.quorate(&["promote", &old.reference, "--tag", "latest"]).exits(0);
    let running = part("git-1-amd64");
    assert_eq!(answer(&latest, &running).0, "met");
    env.quorate(&["promote", &new.reference, "--tag", "latest"]).exits(0);
    let (word, image) = answer(&latest, &running);
    assert_eq!((word.as_str(), &image["digest"]), ("met", &old.digest.as_str().into()), "{image:#}");
    assert!(image["notes"][0].as_str().unwrap().contains(&new.digest), "{image:#}");
    // Its release has no quorum.
    assert_eq!(answer(&latest, &part("git-3-amd64")).0, "refused");
    // No tag names a release of it.
    let alone = env.push("alone-amd64", "amd64", "alone");
    let (word, image) = answer(&latest, &format!("{}@{}", env.repository(), alone.manifest_digest));
    assert!(
        word == "undecided" && image["detail"].as_str().unwrap().contains("no tag names an index"),
        "{image:#}"
    );

    // A manifest that names such an image is refused, with the name to use.
    let (word, image) = answer(&running, "");
    let index = format!("name the index, `{}@{}`", env.repository(), old.digest);
    assert!(word == "refused" && image["detail"].as_str().unwrap().contains(&index), "{image:#}");
    let index = format!("name the index that contains it: `{}@{}`", env.repository(), old.digest);
    env.quorate(&["verify", &running]).exits(1).fails_with(&index);
}

#[test]
fn objects_of_other_programs_are_named_and_not_refused() {
    let env = TestEnv::start();
    let good = env.approved_candidate("git-1", "1");
    let web = format!("kind: Pod\nspec: {{containers: [{{image: '{}'}}]}}\n", good.reference);
    let pooler =
        "apiVersion: postgresql.cnpg.io/v1\nkind: Pooler\nmetadata: {name: db}\nspec: {template: {spec: ";
    let workflow = "apiVersion: argoproj.io/v1alpha1\nkind: CronWorkflow\nspec: {workflowSpec: {templates: [{container: {image: a}}]}}\n";
    for containers in ["{containers: []}", "{containers: [{name: pgbouncer, resources: {}}]}"] {
        let both = format!("{web}---\n{pooler}{containers}}}}}\n");
        let run = audit_stdin(&env, &both, &["--pin"]).exits(0);
        assert!(run.stdout.contains(&good.digest), "{}", run.stdout);
        assert!(run.stderr.contains("not checked: Pooler (1)"), "{}", run.stderr);
    }
    // One that has an image is checked.
    let own =
        format!("{pooler}{{containers: [{{name: pgbouncer, image: 'quay.io/acme/pgbouncer:1'}}]}}}}}}\n");
    let run = audit_stdin(&env, &own, &[]).exits(1);
    assert!(run.stdout.contains("✗ no rule   quay.io/acme/pgbouncer:1"), "{}", run.stdout);

    let kinds = format!(
        "{workflow}---\n{workflow}---\nkind: Service\n---\napiVersion: rbac.authorization.k8s.io/v1\nkind: Role\n"
    );
    let run = audit_stdin(&env, &kinds, &["--report", "report.html"]).exits(0);
    assert!(run.stdout.contains("not checked: CronWorkflow (2)."), "{}", run.stdout);
    assert!(run.stderr.contains("no object was checked"), "{}", run.stderr);
    assert!(fs::read_to_string(env.path("report.html")).unwrap().contains("CronWorkflow (2)"));
    let document = audit_stdin(&env, &kinds, &["-o", "json"]).exits(0).json();
    assert_eq!(document["unchecked"], json!([{ "kind": "CronWorkflow", "objects": 2 }]));
    // A Deployment without containers is a patch, and no answer is found for it.
    audit_stdin(
        &env,
        "apiVersion: apps/v1\nkind: Deployment\nspec: {template: {spec: {containers: []}}}",
        &[],
    )
    .exits(2);
}

#[test]
fn a_hundred_images_without_a_rule_are_grouped() {
    let env = TestEnv::start();
    let image = |number: usize| match number {
        0 => "registry.k8s.io/pause:3".to_owned(),
        1..60 => format!("quay.io/tools/tool-{number}:1"),
        // The policy has a rule for an image of this owner.
        _ => format!("{}/acme/other-{number}:1", env.host()),
    };
    let pods: Vec<Value> = (0..100).map(|number| pod(&format!("p{number}"), &image(number), "")).collect();
    let run = audit_stdin(&env, &pod_list(&pods), &[]).exits(1);
    assert_eq!(run.stdout.matches("neither the policy nor an exemption").count(), 1, "{}", run.stdout);
    for group in ["quay.io/tools/* (59 images)", "registry.k8s.io/pause:3", "/acme/* (40 images)"] {
        assert!(
            run.stdout.split_whitespace().collect::<Vec<_>>().join(" ").contains(group),
            "{group}: {}",
            run.stdout
        );
    }
    let draft = audit_stdin(&env, &pod_list(&pods), &["--exempt"]).exits(0).stdout;
    assert_eq!(draft.matches("[[exempt]]").count(), 42, "{draft}");
    assert!(draft.contains("\"quay.io/tools/*\"") && !draft.contains("/acme/*"), "{draft}");
    env.write("cluster.toml", &draft);
    audit_stdin(&env, &pod_list(&pods), &["--cluster", "cluster.toml"]).exits(0);

    let of_team = |number| pod(&format!("p{number}"), &format!("quay.io/team-{number}/app:1"), "");
    let run = audit_stdin(&env, &pod_list(&(0..100).map(of_team).collect::<Vec<_>>()), &[]).exits(1);
    assert!(run.stdout.contains("quay.io/* (100 images)"), "{}", run.stdout);
}

#[test]
fn a_manifest_cannot_claim_a_running_image() {
    let env = TestEnv::start();
    let (good, short) = (env.assemble_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    env.attest_all(&good, &TWO_BUILDERS);
    let running = format!("{}@{}", env.repository(), good.digest);
    let answer = |pod: &Value| {
        let run = audit_stdin(&env, &pod_list(std::slice::from_ref(pod)), &["-o", "json"]);
        list_answers(&run.json())[0].to_owned()
    };
    // `kubectl apply` ignores `status`, and starts the image that is named.
    let web = pod("web", &short.reference, &running);
    assert_eq!(answer(&web), "refused");
    assert_eq!(answer(&pod("web", &good.reference, &running)), "met");
    // It also creates a Pod with the fields that a cluster adds.
    for image in [short.reference.clone(), format!("{}@{}", env.repository(), short.digest)] {
        assert_eq!(answer(&printed_pod(&image, &running)), "refused", "{image}");
    }
    let mut deployment = pod("web", &short.reference, &running);
    deployment["kind"] = "Deployment".into();
    deployment["spec"] = json!({ "template": { "spec": deployment["spec"] } });
    assert_eq!(answer(&deployment), "refused");
}

#[test]
fn only_a_pod_in_the_cluster_may_outlive_its_tag() {
    let env = TestEnv::start().with_one_platform();
    let running = format!("{}@{}", env.repository(), env.approved_version("1.0.0", "1").digest);
    let gone = env.reference("gone");

    let printed = printed_pod(&gone, &running);
    let pinned = printed_pod(&format!("{gone}@sha256:{}", "0".repeat(64)), &running);
    for manifest in [&printed, &pod("web", &gone, &running), &pinned] {
        let run = audit_stdin(&env, &manifest.to_string(), &["-o", "json"]);
        assert_eq!((run.code == 0, list_answers(&run.json())), (false, vec!["undecided"]), "{manifest}");
    }

    write_kubeconfig(&env);
    serve_pod(&env, &printed);
    let report = env.quorate(&["audit", "--kubeconfig=config", "-o", "json"]).exits(0).json();
    assert_eq!(report["images"][0]["notes"], json!(["its tag is gone: the next Pod may not start"]));
}

#[test]
fn a_running_image_must_fit_the_version_in_its_tag() {
    let env = TestEnv::start().with_one_platform();
    let old = env.release_version("1.4.1", "1");
    env.release_version("1.4.2", "2");
    let unvoted = env.assemble_commit("3").digest;
    env.move_tag_by_hand("stable", &unvoted);
    write_kubeconfig(&env);
    let audit = |tag: &str, digest: &str| {
        env.bed.registry.clear_faults();
        serve_pod(&env, &printed_pod(&env.reference(tag), &format!("{}@{digest}", env.repository())));
        env.quorate(&["audit", "--kubeconfig=config", "--leave-out=kube-system"])
    };

    for running in [&old.digest, &old.images[0].manifest_digest] {
        for (tag, code) in [("1.4.1", 0), ("1.4", 0), ("latest", 0), ("stable", 0), ("1.4.2", 1), ("1.5", 1)]
        {
            assert_eq!(audit(tag, running).exits(code).stdout.contains("tag-version"), code == 1, "{tag}");
        }
    }
    audit(&format!("latest@{unvoted}"), &old.digest).exits(1);
    audit("1.4.2", &old.digest).shows(snapbox::str![[r#"
--- stdout
checked the running Pods of context `live`
✗ 1 image: 1 refused

shop
  Pod web
    ✗ refused   server1.example/acme/app:1.4.2

server1.example/acme/app:1.4.2
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
  tag-version: `1.4.2` needs a release of the version in its name, and the votes
  state 1.4.1 (version 1.4.1)
  its tag names sha256:bbbbbbbbbbbb… now: the next Pod runs that image
--- stderr
note: skipping the Pods in `kube-system` because of `--leave-out`
error: 1 of 1 images did not pass

hint: these commands show the votes of a refused image, and the next step:
quorate verify server1.example/acme/app:1.4.2@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
quorate status server1.example/acme/app
--- exit code 1

"#]]);
}

#[test]
fn exempt_images_pass() {
    let env = TestEnv::start();
    let short = env.assemble_candidate("git-1", "1");
    let pods = pod_list(&[pod("web", "nginx:1.27", ""), pod("db", "quay.io/acme/db", "")]);
    audit_stdin(&env, &pods, &[]).exits(1).shows(snapbox::str![[r#"
--- stdout
checked the manifests from standard input
✗ 2 images: 2 no rule

shop
  Pod db
    ✗ no rule   quay.io/acme/db:latest
  Pod web
    ✗ no rule   docker.io/library/nginx:1.27

docker.io/library/nginx:1.27
  neither the policy nor an exemption of the cluster matches it

quay.io/acme/db:latest
  neither the policy nor an exemption of the cluster matches it
--- stderr
error: 2 of 2 images did not pass

hint: with the same input, this command prints an exemption for each repository without a rule:
quorate audit - --exempt
--- exit code 1

"#]]);
    let draft = audit_stdin(&env, &pods, &["--exempt"]).exits(0).stdout;
    assert!(draft.contains("repository = \"docker.io/library/nginx\"\nreason = \"runs in shop\""), "{draft}");
    env.write("cluster.toml", &draft);
    let document = audit_stdin(&env, &pods, &["--cluster", "cluster.toml", "-o", "json"]).exits(0).json();
    assert_eq!(list_answers(&document), ["exempt", "exempt"]);
    let more =
        audit_stdin(&env, &pods, &["--cluster", "cluster.toml", "--exempt", "-o", "json"]).exits(0).json();
    assert_eq!(more["exempt"], json!([]));

    // A temporary exemption for one image that the policy covers.
    let glass = |until: &str| {
        format!(
            "version = 1\n[[exempt]]\nrepository = \"{}\"\ndigest = \"{}\"\nreason = \"outage\"\nuntil = {until}\n",
            env.repository(),
            short.digest
        )
    };
    for (until, code, answer) in
        [("2999-01-01T00:00:00Z", 0, "exempt"), ("2020-01-01T00:00:00Z", 1, "refused")]
    {
        env.write("cluster.toml", glass(until));
        let pods = pod_list(&[pod("web", &short.reference, "")]);
        let document =
            audit_stdin(&env, &pods, &["--cluster", "cluster.toml", "-o", "json"]).exits(code).json();
        assert_eq!(list_answers(&document), [answer]);
    }
    env.write(
        "cluster.toml",
        format!("version = 1\n[[exempt]]\nrepository = \"{}\"\nreason = \"x\"", env.repository()),
    );
    audit_stdin(&env, &pods, &["--cluster", "cluster.toml"])
        .exits(2)
        .fails_with("needs `digest` and `until`");
}

#[test]
fn manifests_are_pinned_to_judged_digests() {
    let env = TestEnv::start();
    let (good, short) = (env.assemble_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    env.attest_all(&good, &TWO_BUILDERS);
    let manifest = |image: &str| {
        format!(
            "# ours\nkind: Pod\nmetadata: {{name: web}}\nspec:\n  containers:\n  - image: \"{image}\"  # moves\n"
        )
    };
    let pinned = manifest(&format!("{}@{}", good.reference, good.digest));
    fs::create_dir(env.path("deploy")).unwrap();
    env.write("deploy/good.yaml", manifest(&good.reference));
    env.write("deploy/short.yml", manifest(&short.reference));
    env.write("deploy/values.yaml", "image: {tag: 1}\n");
    let run = env.quorate(&["audit", "deploy", "--pin"]).exits(1);
    assert!(run.stderr.contains("skipping `deploy/values.yaml`"), "{}", run.stderr);
    assert_eq!(fs::read_to_string(env.path("deploy/good.yaml")).unwrap(), pinned);
    assert_eq!(fs::read_to_string(env.path("deploy/short.yml")).unwrap(), manifest(&short.reference));
    // A second run changes nothing.
    env.quorate(&["audit", "deploy/good.yaml", "--pin"]).exits(0);
    assert_eq!(fs::read_to_string(env.path("deploy/good.yaml")).unwrap(), pinned);

    assert_eq!(audit_stdin(&env, &manifest(&good.reference), &["--pin"]).exits(0).stdout, pinned);
    // If one image is refused, nothing is printed, so `kubectl apply` gets no objects.
    let both = format!("{}---\n{}", manifest(&good.reference), manifest(&short.reference));
    let run = audit_stdin(&env, &both, &["--pin"]).exits(1).shows(snapbox::str![[r#"
--- stderr
note: refused: server1.example/acme/app:git-2: 2 votes are missing on each platform: github, garnix or basement
error: 1 of 2 images did not pass

hint: these commands show the votes of a refused image, and the next step:
quorate verify server1.example/acme/app:git-2
quorate status server1.example/acme/app
--- exit code 1

"#]]);
    assert_eq!(run.stdout, "");
}

#[test]
fn every_manifest_that_kubectl_applies_is_judged() {
    let env = TestEnv::start();
    let (good, short) = (env.assemble_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    env.attest_all(&good, &TWO_BUILDERS);
    fs::create_dir_all(env.path("deploy/.more")).unwrap();
    let manifest = |image: &str| format!("kind: Pod\nspec: {{containers: [{{image: '{image}'}}]}}\n");
    env.write("deploy/web.yaml", manifest(&good.reference));
    // Files of other tools, without Kubernetes objects.
    env.write("deploy/tsconfig.json", "/* Options */\n{ \"files\": [\"a.ts\"] } // all\n");
    env.write("deploy/.gitlab-ci.yml", "a: &a {image: b}\njob:\n  image: c\n  <<: *a\n");
    env.write("deploy/tasks.json", "// See\n{ \"tasks\": [{ \"group\": { \"kind\": \"build\" } }] }\n");
    env.write("deploy/texts_de.yml", b"title: \"Gr\xfc\xdfe!\"\n");
    let run = env.quorate(&["audit", "deploy"]).exits(0);
    for name in ["tsconfig.json", ".gitlab-ci.yml", "tasks.json", "texts_de.yml"] {
        assert!(run.stderr.contains(&format!("note: skipping `deploy/{name}`")), "{}", run.stderr);
    }
    for name in [".web.yaml", ".yaml", ".more/web.json", "notes.yml"] {
        let name = format!("deploy/{name}");
        let notes = if name.contains("notes") { "---\nnotes: ask first\n" } else { "" };
        for (release, code) in [(&good, 0), (&short, 1)] {
            env.write(&name, manifest(&release.reference) + notes);
            let run = env.quorate(&["audit", "deploy"]).exits(code);
            assert_eq!(run.stderr.contains("document 2 of"), !notes.is_empty(), "{}", run.stderr);
        }
        fs::remove_file(env.path(&name)).unwrap();
    }
    // `kubectl` applies the objects before a syntax error.
    env.write("deploy/web.yaml", manifest(&short.reference) + "---\n[\n");
    let run = env.quorate(&["audit", "deploy"]).exits(2);
    assert!(run.stderr.contains("cannot read the objects of `deploy/web.yaml`"), "{}", run.stderr);
}

#[test]
fn incomplete_objects_are_never_approved() {
    let env = TestEnv::start();
    fs::create_dir_all(env.path("base")).unwrap();
    fs::create_dir_all(env.path("chart/templates")).unwrap();
    env.write("base/kustomization.yaml", "resources: [web.yaml]");
    env.write("base/web.yaml", "kind: Pod");
    env.write("chart/Chart.yaml", "name: web");
    for (input, code, says) in [
        ("", 2, "the input has no objects"),
        ("{\"kind\":\"List\",\"items\":[]}", 2, "the input has no objects"),
        ("image: {tag: 1}", 2, "has no `kind`"),
        ("kind: Pod\n{{- if .Values.pod }}\nspec: {}\n{{- end }}\n", 2, "helm template"),
        ("kind: Pod\nkind: Pod\n", 2, "appears twice"),
        ("kind: [", 2, "cannot read the objects of `-`"),
        // The output of Helm is no template, although it has braces.
        ("# Source: web/a.yaml\nkind: A\nkind: '{{ a }}'", 2, "kubectl patch --local"),
        ("# Source: web/a.yaml\nimage: '{{ a }}'", 2, "correct the chart"),
        // `kubectl` begins a new line at this invisible character.
        ("kind: Pod # a\u{2028}spec: {}", 2, "line 1: `kubectl` begins a new line"),
        // A patch does not contain its image.
        (
            "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\nspec: {replicas: 3}",
            2,
            "1 of 1 images",
        ),
        ("kind: Pod\nspec: {containers: [{image: 'app:${TAG}'}]}", 2, "1 of 1 images"),
        ("services:\n  web:\n    image: nginx\n", 2, "this is a Compose file"),
    ] {
        audit_stdin(&env, input, &[]).exits(code).fails_with(says);
    }
    // The image stands there as it is written.
    let address = "https://ghcr.io/acme/app:1";
    audit_stdin(&env, &pod_list(&[pod("web", address, "")]), &[]).exits(2).shows(snapbox::str![[r#"
--- stdout
checked the manifests from standard input
✗ 1 image: 1 undecided

shop
  Pod web
    ? undecided https://ghcr.io/acme/app:1

https://ghcr.io/acme/app:1
  the name of an image has no `https://`: delete it
--- stderr
error: 1 of 1 images did not pass

hint: the output has the error of each image; the other results are valid
--- exit code 2

"#]]);
    env.quorate(&["audit", "base"]).exits(2).fails_with("kustomize build base | quorate audit -");
    env.quorate(&["audit", "chart"]).exits(2).fails_with("helm template chart | quorate audit -");
    let run = audit_stdin(&env, "kind: Service\nmetadata: {name: web}", &[]).exits(0);
    assert!(run.stderr.contains("no object uses an image"), "{}", run.stderr);
}

#[test]
fn only_helms_report_of_a_download_is_skipped() {
    let env = TestEnv::start();
    let report = "Pulled: registry.example/charts/web:1.4.2\nDigest: sha256:0123\n";
    let pod = "kind: Pod\nspec: {containers: [{name: app, image: nginx}]}\n";

    for input in [
        format!("{report}---\n{pod}"),
        format!("---\n{report}\n---\n{pod}"),
        format!("\u{feff}{report}---\n{pod}").replace('\n', "\r\n"),
    ] {
        audit_stdin(&env, &input, &[])
            .exits(1)
            .notes("skipping document 1")
            .notes("1 of 1 images did not pass");
        env.write("web.yaml", &input);
        env.quorate(&["audit", "web.yaml"]).exits(1).notes("1 of 1 images did not pass");
    }

    // `kubectl` reads UTF-16, so such a file in a folder is never skipped.
    std::fs::create_dir(env.path("saved")).unwrap();
    let utf_16 = encode_as_powershell(&format!("{report}---\n{pod}"));
    env.write("saved/web.yaml", &utf_16);
    env.quorate(&["audit", "saved"]).exits(1).notes("1 of 1 images did not pass");
    env.quorate(&["audit", "--pin", "saved"]).exits(2).notes("it is UTF-16LE");
    env.write("saved/web.yaml", [&utf_16[..], b"a"].concat());
    env.quorate(&["audit", "saved"]).exits(2).notes("is not valid UTF-16LE");

    for (input, number) in [
        (report.to_owned(), 1),
        (format!("{report}---\n# empty\n"), 1),
        (format!("{report}image: nginx\n---\n{pod}"), 1),
        (format!("Pulled: a\n---\n{pod}"), 1),
        (format!("Pulled: a\nDigest:\n  image: nginx\n---\n{pod}"), 1),
        (format!("{pod}---\n{report}"), 2),
        (format!("{report}---\n{report}---\n{pod}"), 2),
        (format!("{report}---\n{pod}---\nimage: nginx"), 3),
    ] {
        audit_stdin(&env, &input, &[]).exits(2).fails_with(&format!("document {number} contains an object"));
    }
}

#[test]
fn objects_and_images_each_have_the_whole_limit() {
    let env = TestEnv::start();
    let repeat = |alias: &str, count: usize| vec![alias; count].join(",");
    // Each list has 1,000 Pods with four images.
    let input = |lists: usize| {
        format!(
            "kind: List\npod: &pod {{kind: Pod, spec: {{containers: [{}]}}}}\n\
             list: &list {{kind: List, items: [{}]}}\nitems: [{}]",
            repeat("{image: a}", 4),
            repeat("*pod", 1000),
            repeat("*list", lists)
        )
    };

    audit_stdin(&env, &input(75), &["--exempt"]).exits(0);
    audit_stdin(&env, &input(76), &["--exempt"])
        .exits(2)
        .fails_with("more than 300000")
        .fails_with("in parts");
}

#[test]
fn untrusted_text_is_escaped() {
    let env = TestEnv::start();
    let hostile = "web\u{1b}[2J<script>|`x`\n::error::";
    let mut one = pod(hostile, "nginx", "");
    one["metadata"]["namespace"] = hostile.into();
    let run = audit_stdin(&env, &pod_list(&[one]), &["--report", "report.html"]).exits(1);
    assert!(!run.stdout.contains('\u{1b}') && !run.stdout.contains("\n::error"), "{}", run.stdout);
    let page = fs::read_to_string(env.path("report.html")).unwrap();
    assert!(page.contains("&lt;script&gt;") && !page.contains("<script"), "{page}");
}

/// `tests/peers/admission/cluster.rs` has logins that work.
#[test]
fn a_login_that_fails_names_the_cause_and_no_secret() {
    let env = TestEnv::start();
    let audit = |user: &str, more: &[&str]| {
        let config = format!(
            "current-context: a\ncontexts: [{{ name: a, context: {{ cluster: b, user: c }} }}]\n\
             clusters: [{{ name: b, cluster: {{ server: 'https://{}' }} }}]\nusers: [{{ name: c, user: {user} }}]",
            env.host()
        );
        env.write("config", config);
        let run = env.quorate_with(&[&["audit"], more].concat(), &[("KUBECONFIG", "absent:config")]);
        assert!(!run.stderr.contains("hunter2"), "{}", run.stderr);
        run
    };
    let plugin =
        |command: &str| format!("{{ exec: {{ apiVersion: client.authentication.k8s.io/v1, {command} }} }}");
    env.quorate(&["audit"]).exits(2).shows(snapbox::str![[r#"
--- stderr
error: there is no login for Kubernetes: no kubeconfig, and no service account of a Pod

hint: set KUBECONFIG to the path of a kubeconfig
hint: to check manifests instead of a cluster, name their files, or `-` for a pipe
--- exit code 2

"#]]);
    audit("{}", &["--kubeconfig", "absent"]).exits(2).fails_with("the file of `--kubeconfig`");
    audit("{}", &["--context", "other"]).exits(2).fails_with("no context `other`");
    audit("{}", &["--namespace", "shop*"]).exits(2).fails_with("is not the name of a namespace");
    audit("{}", &["--events", "web.yaml"]).exits(2).fails_with("--events");
    audit("{}", &["--pin"]).exits(2).fails_with("FILE");
    audit("{ username: bot, password: hunter2 }", &[]).exits(2).fails_with("| quorate audit -");
    audit(&plugin("command: ./absent, installHint: ask the platform team"), &[])
        .exits(2)
        .fails_with("ask the platform team");
    audit(&plugin("command: sh, args: [-c, 'echo expired >&2; exit 1']"), &[]).exits(3).notes("expired");
    audit(&plugin("command: sh, args: [-c, 'echo hunter2']"), &[])
        .exits(3)
        .fails_with("printed no `ExecCredential`");
    // The registry of the test is not an API server.
    audit("{ token: hunter2 }", &[]).exits(3).fails_with("cannot list the Pods of https://");
}

#[test]
fn the_first_line_names_the_input() {
    let env = TestEnv::start();
    write_kubeconfig(&env);
    let mut web = pod("web", &env.approved_candidate("git-1", "1").reference, "");
    web["metadata"]["uid"] = "6f2a".into();
    serve_pod(&env, &web);

    env.quorate(&["audit", "--kubeconfig=config"]).exits(0).shows(snapbox::str![[r#"
--- stdout
checked the running Pods of context `live`
✓ 1 image: 1 approved

shop
  Pod web
    ✓ approved  server1.example/acme/app:git-1
--- exit code 0

"#]]);
    for option in ["--output=json", "--exempt"] {
        let run = env.quorate(&["audit", "--kubeconfig=config", option]).exits(0);
        assert_eq!(run.stderr, "note: checked the running Pods of context `live`\n");
    }

    let files = ["a.json", "b.json", "c.json"];
    for file in files {
        env.write(file, web.to_string());
    }
    let run = audit_stdin(&env, &web.to_string(), &files).exits(0);
    assert_eq!(
        run.stdout.lines().next(),
        Some("checked the manifests from standard input, `a.json`, `b.json`, and 1 more")
    );
}

#[test]
fn a_failed_or_malformed_list_of_pods_is_not_an_empty_list() {
    let env = TestEnv::start();
    write_kubeconfig(&env);
    let audit = |fault: Fault| {
        env.bed.registry.clear_faults();
        env.bed.registry.add_fault(fault.path("/api/v1/pods"));
        env.quorate(&["audit", "--kubeconfig", "config"])
    };
    audit(Fault::status(500)).exits(3).fails_with("status 500");
    audit(Fault::status(200)).exits(3).fails_with("malformed");
}

#[test]
fn a_note_explains_images_that_only_replica_sets_use() {
    let env = TestEnv::start();
    let has_note = |kinds: &[&str]| {
        let spec = json!({ "template": pod("web", "nginx:1.25", "") });
        let items = kinds.iter().map(|kind| json!({ "apiVersion": "apps/v1", "kind": kind, "spec": spec }));
        let list = json!({ "kind": "List", "items": items.collect::<Vec<_>>() });
        audit_stdin(&env, &list.to_string(), &[]).exits(1).stderr.contains("scaled to zero")
    };
    assert!(has_note(&["ReplicaSet"]));
    assert!(!has_note(&["ReplicaSet", "Deployment"]));
}

#[test]
fn the_hint_for_an_unreadable_image_is_kept() {
    let env = TestEnv::start();
    let image = env.approved_candidate("git-1", "1").reference;
    let pods = pod_list(&[pod("a", &image, "")]);

    audit_stdin(&env, &pods, &["--tls", &env.host()]).exits(3).notes(&format!("--plain-http {}", env.host()));
    audit_stdin(&env, &pods, &[]).exits(0);
}

#[test]
fn a_new_tag_before_an_old_digest_is_refused_until_it_is_pinned_again() {
    let env = TestEnv::start();
    let [old, new] = ["1.4.1", "1.5.0"].map(|version| {
        let release = env.assemble_candidate(&format!("git-v{version}"), version);
        for builder in TWO_BUILDERS {
            env.attest_platforms(&release, builder, &["--ref", &format!("refs/tags/v{version}")]).exits(0);
        }
        env.quorate(&["promote", &release.reference, "--tag", version]).exits(0);
        release
    });
    let image = env.reference("1.5.0");
    let manifest = |pin: &str| {
        format!("kind: Pod\nmetadata: {{name: web}}\nspec: {{containers: [{{image: '{image}{pin}'}}]}}")
    };

    env.write("web.yaml", manifest(&format!("@{}", old.digest)));
    env.quorate(&["audit", "web.yaml", "--pin"]).exits(1).shows(snapbox::str![[r#"
--- stdout
checked the manifests from `web.yaml`
✗ 1 image: 1 refused

no namespace
  Pod web
    ✗ refused   server1.example/acme/app:1.5.0@sha256:aaaaaaaaaaaa…

server1.example/acme/app:1.5.0@sha256:aaaaaaaaaaaa…
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
  tag-version: `1.5.0` needs a release of the version in its name, and the votes
  state 1.4.1 (version 1.4.1)
--- stderr
error: 1 of 1 images did not pass

hint: the pinned digest is not release `1.5.0`. If you have changed the tag of a pinned image, delete its digest, and pin it again with `--pin`
--- exit code 1

"#]]);
    let document = env.quorate(&["audit", "web.yaml", "-o", "json"]).exits(1).json();
    assert_eq!(document["images"][0]["image"], format!("{}@{}", env.repository(), old.digest));

    env.write("web.yaml", manifest(""));
    env.quorate(&["audit", "web.yaml", "--pin"]).exits(0);
    assert_eq!(fs::read_to_string(env.path("web.yaml")).unwrap(), manifest(&format!("@{}", new.digest)));
}

#[test]
#[ignore = "slow"]
fn slow_a_pause_of_one_minute_is_outlasted() {
    let env = TestEnv::start();
    let image = env.approved_candidate("git-1", "1").reference;
    let pause = CannedResponse::status(429).header("Retry-After", "60");
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(pause)).path("/referrers/").times(1));

    audit_stdin(&env, &pod_list(&[pod("web", &image, "")]), &[]).exits(0);
}

#[test]
fn a_report_without_a_checked_image_has_no_mark_of_success() {
    let env = TestEnv::start();
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: web}\n";
    audit_stdin(&env, release, &["--report", "report.html"]).exits(0).shows(snapbox::str![[r#"
--- stdout
checked the manifests from standard input
· no image was checked

not checked: HelmRelease (1). Other programs can run images for these objects:
check the Pods that they create
--- stderr
note: no object was checked
--- exit code 0

"#]]);

    let page = fs::read_to_string(env.path("report.html")).unwrap();
    assert!(!page.contains('✓') && !page.contains("result good"), "{page}");
}

#[test]
fn leave_out_only_skips_the_manifests_that_state_this_namespace() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let manifests = |metadata: &str| {
        format!(
            "kind: Pod\nmetadata: {{{metadata}}}\nspec: {{containers: [{{image: 'quay.io/acme/dns:1'}}]}}\n---\n\
             kind: Pod\nmetadata: {{name: web}}\nspec: {{containers: [{{image: '{}'}}]}}\n",
            release.reference
        )
    };
    let audit = |input: &str| audit_stdin(&env, input, &["--leave-out", "kube-system", "--pin"]);

    let system = manifests("name: dns, namespace: kube-system");
    let pinned = format!("{}@{}", release.reference, release.digest);
    let run = audit(&system).exits(0).notes("skipping 1 object because of `--leave-out`");
    assert_eq!(run.stdout, system.replace(&release.reference, &pinned));

    audit(&manifests("name: dns, namespace: shop")).exits(1);
    audit(&manifests("name: dns")).exits(1);
    audit_stdin(&env, &system, &[]).exits(1);
    audit_stdin(&env, &system, &["--leave-out", "kube-*"]).exits(2);
}

#[test]
fn the_name_of_a_file_cannot_imitate_a_line() {
    let env = TestEnv::start();
    let name = "a\u{1b}[2J\nwarning: b";
    let account = r#"{"apiVersion":"v1","kind":"ServiceAccount","metadata":{"name":"web"}}"#;
    let write = |folder: &str, file: &str, content: &str| {
        fs::create_dir_all(env.path(folder)).unwrap();
        env.write(&format!("{folder}/{file}"), content);
    };
    write("skipped", "account.json", account);
    write("skipped", "plain é.yaml", "a: b");
    write("skipped", &format!("{name}.yaml"), "a: b");
    write("broken", &format!("{name}.yaml"), "kind: [");
    write(&format!("chart/{name}"), "Chart.yaml", "");

    for (folder, code) in [("skipped", 0), ("broken", 2), ("chart", 2)] {
        let run = env.quorate(&["audit", folder]).exits(code).notes(&format!("`{folder}/a[2J warning: b"));
        assert!(!run.stderr.contains('\u{1b}') && !run.stderr.contains("\nwarning:"), "{}", run.stderr);
    }
    env.quorate(&["audit", "skipped"]).notes("skipping `skipped/plain é.yaml`");
}
