//! Generates the stored data of a release, with the program of the current commit.

use std::fmt::Write as _;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Stdio;
use std::thread::sleep;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate_bed::image::{Image, minimal_elf};
use quorate_bed::issuer::github_job;
use quorate_bed::{
    Fault, FaultAction, Fulcio, Issuer, RekorV1, RekorV2, Tsa, Tuf, Witness, client, keyless_root,
    trusted_root,
};
use quorate_support::webhook_client::{client_trusting, pod_with_image};
use quorate_support::webhook_process::WebhookProcess;
use quorate_support::{COMMIT, GITHUB_ISSUER, MAIN_REF, SOURCE, clean_command};
use serde_json::{Value, json};

use super::workspace::{Workspace, copy_recursively};
use super::{answers, cache_entries, rebuild};

const APP: &str = "registry.example/acme/app";
const TOOL: &str = "registry.example/acme/tool";
const WEB: &str = "registry.example/acme/web";
/// The name under which an API server reaches the webhook.
const WEBHOOK_NAME: &str = "quorate.quorate.svc";
/// The git ref and the sequence of each release of `acme/web`.
const WEB_RELEASES: [(&str, u64); 5] = [
    ("refs/tags/v1.4.0", 100),
    ("refs/tags/v1.5.0", 200),
    ("refs/tags/v1.4.1", 300),
    ("refs/tags/v1.4.2", 150),
    (MAIN_REF, 400),
];
/// The files and folders of the workspace that are stored.
const STORED_FILES: [&str; 29] = [
    "trusted_root.json",
    "tuf_root.json",
    "garnix.key",
    "garnix.key.pub",
    "basement.key",
    "basement.key.pub",
    "gate.key",
    "gate.key.pub",
    "descriptors",
    "digests",
    "metadata.json",
    "bundles",
    "pack.json",
    "page.html",
    "journal.jsonl",
    "releases.key",
    "releases.tlog",
    "anchored.toml",
    "contract.toml",
    "log",
    "log_root.json",
    "monitor.json",
    "monitor-searched.json",
    "searched_root.json",
    "monitor-partial.json",
    "partial_root.json",
    "signed.json",
    "node",
    "webhook",
];

/// Options of `attest`. `about` describes the build, and each other field selects the signing services.
struct Options {
    about: String,
    /// Rekor v2 and a timestamp authority.
    newer: String,
    /// Rekor v1, whose entries have their own time.
    older: String,
    /// Like `newer`, with the identity token of a job instead of a key.
    certified: String,
}

/// Replaces the generated files of a release. Files that are written by hand, such as policies, stay.
pub(crate) fn generate_stored_files(release: &Path) {
    let made_separately = ["acme", "answers", "rebuild", "source.bundle", "work.json", cache_entries::FOLDER];
    for name in STORED_FILES.iter().chain(&made_separately) {
        let path = release.join(name);
        let _ = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    }
    let (log, older, tsa, issuer) =
        (RekorV2::start(), RekorV1::start(), Tsa::start(), Issuer::start(GITHUB_ISSUER));
    let fulcio = Fulcio::start(&[&issuer]);
    let newer = format!("--rekor-url {} --tsa-url {}", log.url(), tsa.url());
    let options = Options {
        about: format!("--commit {COMMIT} --source-uri {SOURCE} --ref {MAIN_REF} --target app --no-infer"),
        older: format!("--rekor-url {} --rekor-version 1", older.url()),
        certified: format!("{newer} --identity-token job.token --fulcio-url {}", fulcio.url()),
        newer,
    };
    let root = keyless_root(&[&log], &[&older], &[&tsa], &[&fulcio]);
    let workspace = Workspace::open(release, true);
    fs::write(workspace.path("tuf_root.json"), Tuf::start(&root).first_root()).unwrap();
    fs::write(workspace.path("trusted_root.json"), serde_json::to_string_pretty(&root).unwrap() + "\n")
        .unwrap();
    let job = github_job("acme/app", "build.yml", MAIN_REF, COMMIT);
    fs::write(workspace.path("job.token"), issuer.token(&job)).unwrap();
    for key in ["garnix", "basement", "gate"] {
        run(&workspace, &format!("key generate {key}.key"));
    }
    encrypt_key(&workspace.path("basement.key"));

    release_app(&workspace, &options);
    workspace.save_layout("acme/app", &release.join("acme/app"));
    for name in STORED_FILES.iter().filter(|name| workspace.path(name).exists()) {
        copy_recursively(&workspace.path(name), &release.join(name));
    }
    let workspace = Workspace::open(release, false);
    release_tool(&workspace, &options);
    workspace.save_layout("acme/tool", &release.join("acme/tool"));
    copy_recursively(&workspace.path("journal.jsonl"), &release.join("journal.jsonl"));
    let workspace = Workspace::open(release, true);
    fs::write(workspace.path("log_root.json"), trusted_root(&[&log], &[&tsa]).to_string()).unwrap();
    release_web(&workspace, &options, &log);
    search_log(&workspace, &options, &tsa);
    read_part_of_log(&workspace, &options, &tsa);
    workspace.save_layout("acme/web", &release.join("acme/web"));
    for name in STORED_FILES.iter().filter(|name| workspace.path(name).exists()) {
        copy_recursively(&workspace.path(name), &release.join(name));
    }
    rebuild::make_files(release, &options.newer);
    cache_entries::make_files(release);

    fs::create_dir(release.join("answers")).unwrap();
    answers::ask_all(release, |name, answer| answers::store_answer(release, name, &answer));
}

fn run(workspace: &Workspace, words: &str) {
    workspace.run(words).exits(0);
}

/// Releases `acme/app` for two platforms, with each kind of vote, a record and an offline bundle. A builder disputes
/// the second release.
fn release_app(workspace: &Workspace, options: &Options) {
    let Options { about, newer, older, certified } = options;
    let (first, second) =
        (format!("{about} --sequence 1763700000"), format!("{about} --sequence 1763800000"));
    let garnix = format!("--builder garnix --key garnix.key {newer}");
    let more = "--built-at 2026-01-01T00:00:00Z --flake-lock plan.json --closure-manifest plan.json \
                --substituters https://cache.example --invocation https://ci.example/1";
    fs::create_dir(workspace.path("bundles")).unwrap();
    for (architecture, system) in [("amd64", "x86_64-linux"), ("arm64", "aarch64-linux")] {
        let (built, other) =
            (write_image(workspace, architecture, "hello"), write_image(workspace, architecture, "other"));
        let to = format!("{APP}:git-1 --suffix arch --descriptor descriptors --digests-dir digests");
        run(workspace, &format!("push {built} {to}"));
        run(workspace, &format!("push {other} {APP}:git-2 --suffix arch"));
        let image = format!("{APP}:git-1-{architecture} {first} --platform {system} --result {built}");
        let out = |builder: &str| format!("--vote-out bundles/{builder}-{architecture}.json");
        run(workspace, &format!("attest {image} --builder github {certified} {}", out("github")));
        run(workspace, &format!("attest {image} {garnix} {more} {}", out("garnix")));
        run(workspace, &format!("attest {image} --builder basement --key basement.key {older}"));
        let image = format!("{APP}:git-2-{architecture} {second} --platform {system} --result {other}");
        run(workspace, &format!("attest {image} {garnix}"));
    }
    run(workspace, &format!("assemble {APP}:git-1 --descriptor descriptors --metadata-file metadata.json"));
    run(workspace, &format!("assemble {APP}:git-2 --from-tags {APP}:git-2 --suffix amd64,arm64"));
    run(workspace, &format!("promote {APP}:git-1 --tag v1.0.0,stable --record --key gate.key {newer}"));
    run(workspace, &format!("pack {APP}:v1.0.0 --out pack.json --attach"));
    fs::write(workspace.path("empty.html"), format!("{}null</script>\n", answers::PAGE_TAG)).unwrap();
    run(
        workspace,
        &format!("pack {APP}:v1.0.0 --page empty.html --out page.html --current-url https://acme.example/"),
    );
    let image = format!("{APP}:git-2-amd64 {second} --platform x86_64-linux --result amd64-hello.tar");
    let basement = format!("--builder basement --key basement.key {newer}");
    run(workspace, &format!("attest {image} {basement} --record-dissent"));
}

/// Releases `acme/tool` for one platform, with votes under tags. The second promotion is killed.
fn release_tool(workspace: &Workspace, Options { about, newer, .. }: &Options) {
    for (release, sequence) in [("git-1", 1_763_700_000), ("git-2", 1_763_800_000)] {
        let built = write_image(workspace, "amd64", release);
        run(workspace, &format!("push {built} {TOOL}:{release}"));
        let image = format!("{TOOL}:{release} {about} --sequence {sequence}");
        for builder in ["garnix", "basement"] {
            let signed = format!("--builder {builder} --key {builder}.key {newer}");
            run(workspace, &format!("attest {image} --platform x86_64-linux --result {built} {signed}"));
        }
    }
    run(workspace, &format!("promote {TOOL}:git-1 --tag stable-a,stable-b"));
    promote_and_kill(
        workspace,
        &format!("promote {TOOL}:git-2 --tag stable-a,stable-b --journal journal.jsonl"),
    );
}

/// Pushes the releases of `acme/web`, with votes that a contract can count. The first two are promoted and logged.
///
/// It also writes the state of the monitor, and the votes that a webhook and a node keep.
fn release_web(workspace: &Workspace, Options { newer, .. }: &Options, log: &RekorV2) {
    let policy = fs::read_to_string(workspace.path("quorate.toml")).unwrap();
    let contract = workspace.run("anchor contract --of 1 -o json").exits(0).json();
    let contract = format!(
        "\n[[anchor]]\nkind = \"contract\"\naddress = {}\nchain = 1\nquorum = 1\n\
         rpc = [\"http://registry.example/chain\"]\nmax_age = \"1h\"\nimages = [{WEB:?}]\n",
        contract["address"]
    );
    fs::write(workspace.path("contract.toml"), format!("{policy}{contract}")).unwrap();
    let monitor = |more: &str| {
        let log = format!("--log-url {}={}/api/v2", log.origin(), log.url());
        let usual = "monitor --state monitor.json --trusted-root log_root.json --settle 1ms";
        run(workspace, &format!("{usual} {log} {more}"));
    };
    for (number, (git_ref, sequence)) in (1..).zip(WEB_RELEASES) {
        let version = git_ref.rsplit(['/', 'v']).next().unwrap();
        let (built, image) = (write_image(workspace, "amd64", version), format!("{WEB}:git-{number}"));
        run(workspace, &format!("push {built} {image}"));
        let signed = workspace.run(&format!(
            "attest {image} --policy contract.toml --commit {sequence:0>40} --sequence {sequence} \
             --source-uri {SOURCE} --ref {git_ref} --no-infer --platform x86_64-linux --result {built} \
             --builder garnix --key garnix.key {newer} -o json"
        ));
        fs::write(workspace.path("signed.json"), signed.exits(0).stdout).unwrap();
        match number {
            2 => monitor("--first"),
            3 => monitor(""),
            _ => {}
        }
    }
    run(workspace, &format!("promote {WEB}:git-1"));
    run(workspace, &format!("promote {WEB}:git-2"));
    let tile = format!("tile/entries/000.p/{}", log.size());
    save_log(&format!("{}/api/v2", log.url()), &["checkpoint", &tile], &workspace.path("log"));
    create_release_log(workspace, &policy);

    let image = format!("{WEB}:1.5.0");
    let digest = workspace.run(&format!("resolve {image} -o json")).exits(0).json();
    let digest = digest["image"]["digest"].as_str().unwrap();
    run(workspace, &format!("node verify {image}@{digest} --cluster cluster.toml --keep node"));
    run(workspace, "webhook certificate hook");
    let mut serve = workspace.command(
        "webhook serve --cluster cluster.toml --certificate hook/tls.crt --certificate-key hook/tls.key \
         --listen 127.0.0.1:0 --status 127.0.0.1:0 --keep webhook/heard",
    );
    let serving = WebhookProcess::spawn(&mut serve);
    let client = client_trusting(&workspace.path("hook/ca.crt"))
        .resolve(WEBHOOK_NAME, serving.reviews_address)
        .build()
        .unwrap();
    let request = json!({
        "uid": "1", "operation": "CREATE", "namespace": "shop", "object": pod_with_image(&format!("{image}@{digest}")),
        "kind": { "group": "", "version": "v1", "kind": "Pod" },
    });
    let review =
        json!({ "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request })
            .to_string();
    let url = format!("https://{WEBHOOK_NAME}:{}/validate", serving.reviews_address.port());
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    let answer = runtime.block_on(async { client.post(url).body(review).send().await.unwrap().text().await });
    let answer: Value = serde_json::from_str(&answer.unwrap()).unwrap();
    assert_eq!(answer["response"]["allowed"], true, "{answer}");
    for folder in ["node", "webhook"] {
        let _ = fs::remove_file(workspace.path(folder).join("heard/.lock"));
    }
}

/// Logs a vote that is attached to no image, as the thief of a key would.
fn log_stray_vote(workspace: &Workspace, Options { about, .. }: &Options, services: &str) {
    run(
        workspace,
        &format!(
            "attest {WEB}:git-2 {about} --sequence 1 --result amd64-1.5.0.tar --builder garnix --key garnix.key \
             --no-attach --vote-out stray.json {services}"
        ),
    );
}

/// The state of `monitor` after it has searched a Rekor v1, and found a vote.
fn search_log(workspace: &Workspace, options: &Options, tsa: &Tsa) {
    let log = RekorV1::start();
    fs::write(workspace.path("searched_root.json"), keyless_root(&[], &[&log], &[tsa], &[]).to_string())
        .unwrap();
    let (root, url) = ("--trusted-root searched_root.json", log.url());
    let monitor = format!(
        "monitor --state monitor-searched.json --policy policies/rebuild.toml {root} --settle 1ms --log-url {}={url}",
        log.name()
    );
    run(workspace, &format!("{monitor} --first"));
    log.add_foreign_entries(20_001);
    log_stray_vote(workspace, options, &format!("{root} --rekor-url {url} --rekor-version 1"));
    workspace.run(&monitor).exits(1);
    save_log(&url, &["api/v1/log"], &workspace.path("log/searched"));
}

/// The state of `monitor` after it has read all tiles of a Rekor v2 except the last, which contains a vote.
fn read_part_of_log(workspace: &Workspace, options: &Options, tsa: &Tsa) {
    const LAST_TILE: &str = "tile/entries/256.p/1";
    let log = RekorV2::start();
    fs::write(workspace.path("partial_root.json"), trusted_root(&[&log], &[tsa]).to_string()).unwrap();
    let (root, url) = ("--trusted-root partial_root.json", format!("{}/api/v2", log.url()));
    let monitor = format!("monitor --state monitor-partial.json {root} --log-url {}={url}", log.origin());
    run(workspace, &format!("{monitor} --first"));
    while log.size() < 256 * 256 {
        log.add(&format!("{{\"number\":{}}}", log.size()));
    }
    log_stray_vote(workspace, options, &format!("{root} --rekor-url {} --tsa-url {}", log.url(), tsa.url()));
    save_log(&url, &["checkpoint", LAST_TILE], &workspace.path("log/partial"));
    log.add_fault(Fault::status(403).path("tile/entries/256"));
    workspace.run(&monitor).exits(3);
}

/// Copies files from below the URL of a log.
fn save_log(url: &str, files: &[&str], folder: &Path) {
    for file in files {
        let url = format!("{url}/{file}");
        let (host, path) = url.trim_start_matches("http://").split_once('/').unwrap();
        let found = client::get(host, &format!("/{path}"), None).unwrap();
        assert_eq!(found.status, 200, "{file}");
        let to = folder.join(file);
        fs::create_dir_all(to.parent().unwrap()).unwrap();
        fs::write(to, found.body).unwrap();
    }
}

/// Creates a release log with one witness, and submits the two promoted releases.
fn create_release_log(workspace: &Workspace, policy: &str) {
    let mut file = workspace.run(&format!("anchor key {WEB} releases.key")).exits(0).stdout;
    let witness = Witness::start("witness.test");
    // Tags may lag behind a witnessed release for ten minutes. An older time ends this grace period.
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    witness.set_time(Some(now - 3_600));
    witness.add_log(file.trim_start_matches("log ").trim());
    writeln!(file, "witness one {} {}\nquorum one", witness.key(), witness.url()).unwrap();
    fs::write(workspace.path("releases.tlog"), file).unwrap();
    let anchor = format!("\n[[anchor]]\nlog = \"releases.tlog\"\nmax_age = \"5200w\"\nimages = [{WEB:?}]\n");
    fs::write(workspace.path("anchored.toml"), format!("{policy}{anchor}")).unwrap();
    run(
        workspace,
        &format!("anchor submit {WEB}:1.4.0 {WEB}:1.5.0 --key releases.key --policy anchored.toml"),
    );
}

/// Kills a promotion after it has written one tag, while the write of the other tag hangs.
fn promote_and_kill(workspace: &Workspace, words: &str) {
    workspace.registry.clear_requests();
    workspace.registry.add_fault(Fault::new(FaultAction::Hang).method("PUT").path("manifests/stable-b"));
    let mut child = workspace.command(words).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let asked =
        |tag: &str| workspace.registry.writes().into_iter().find(|request| request.path.ends_with(tag));
    while asked("stable-b").is_none() || asked("stable-a").and_then(|request| request.status).is_none() {
        assert!(child.try_wait().unwrap().is_none(), "the promotion ended before it was killed");
        sleep(Duration::from_millis(5));
    }
    child.kill().unwrap();
    child.wait().unwrap();
    workspace.registry.clear_faults();
}

/// Writes a docker archive for one platform, as dockerTools does. Returns its file name.
pub(crate) fn write_image(workspace: &Workspace, architecture: &str, message: &str) -> String {
    let program = minimal_elf(architecture);
    let files = [("app", program.as_slice(), 0o755), ("message", message.as_bytes(), 0o644)];
    let name = format!("{architecture}-{message}.tar");
    let image = Image::build("linux", architecture, None, &files);
    fs::write(workspace.path(&name), image.docker_archive()).unwrap();
    name
}

/// Encrypts a key with the command of `docs/reference/signing.md`.
fn encrypt_key(key: &Path) {
    let plain = key.with_extension("plain");
    fs::rename(key, &plain).unwrap();
    let mut openssl = clean_command("openssl");
    openssl
        .args(["pkcs8", "-topk8", "-passout", "pass:correct horse", "-in"])
        .arg(&plain)
        .arg("-out")
        .arg(key);
    assert!(openssl.status().unwrap().success());
    fs::set_permissions(key, fs::Permissions::from_mode(0o600)).unwrap();
}
