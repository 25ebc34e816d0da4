//! `node`, with the arguments that containerd uses.

#![cfg(unix)]

use std::fs;
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use jiff::Timestamp;
use quorate_bed::{Fault, FaultAction, Registry, RegistryOptions, Tuf, client};
use quorate_cluster::kept::KeptVotes;
use quorate_support::waiting::wait_for_expiry;
use quorate_support::{AMD64, ARM64, OTHER_NAR_HASH, ProgramOutput, TestEnv, quorate_program};
use quorate_types::oci::media_type;

const TWO_BUILDERS: [&str; 2] = ["github", "garnix"];
const ENFORCE: &str = "version = 1\nnode = \"enforce\"\n[[exempt]]\nrepository = \"registry.k8s.io/*\"\n\
                       reason = \"what every node needs\"\n";

/// A node with the policy and trusted root of a test environment, and with further settings.
struct Node {
    env: TestEnv,
    log: UnixDatagram,
}

impl Node {
    fn new() -> Self {
        let env = TestEnv::start();
        env.install_node_settings();
        let log = UnixDatagram::bind(env.path("log")).unwrap();
        log.set_read_timeout(Some(Duration::from_millis(200))).unwrap();
        Self { env, log }
    }

    fn write(&self, name: &str, text: &str) {
        self.env.write(&format!("etc/{name}"), text);
    }

    fn pull_with(&self, image: &str, digest: &str, more: &[(&str, &str)]) -> ProgramOutput {
        let media_type = "application/vnd.oci.descriptor.v1+json";
        let arguments = ["-name", image, "-digest", digest, "-stdin-media-type", media_type];
        let mut command = self.env.command(&arguments);
        command.env_remove("QUORATE_POLICY").env_remove("QUORATE_TRUSTED_ROOT");
        command.env_remove("HOME").env_remove("DOCKER_CONFIG");
        command.envs([("QUORATE_SETTINGS", "etc"), ("QUORATE_KEEP", "var"), ("QUORATE_LOG", "log")]);
        let run = ProgramOutput::from_command(command.envs(more.iter().copied()));
        // Kubernetes shows this output in the events of a Pod.
        assert_eq!(run.stdout.lines().count(), 1, "{}", run.stdout);
        run
    }

    /// When the registry last returned all votes on the only stored image.
    fn last_fetch_time(&self) -> Timestamp {
        let mut files = fs::read_dir(self.env.path("var/heard")).unwrap().map(|entry| entry.unwrap().path());
        let file = files.find(|file| file.extension().is_some_and(|end| end == "kept")).unwrap();
        KeptVotes::parse(&fs::read(file).unwrap()).unwrap().header.answered
    }

    /// Asserts whether the image may be pulled, and why.
    #[track_caller]
    fn assert_pull(&self, image: &str, digest: &str, allowed: bool, why: &str) {
        let run = self.pull_with(image, digest, &[]);
        assert_eq!(run.code == 0, allowed, "{image}: {} {}", run.stdout, run.stderr);
        assert!(run.stdout.contains(why), "{image}: {}", run.stdout);
    }

    fn next_syslog_line(&self) -> Option<String> {
        let mut line = vec![0; 4096];
        let length = self.log.recv(&mut line).ok()?;
        line.truncate(length);
        Some(String::from_utf8(line).unwrap())
    }
}

#[test]
fn a_node_pulls_only_approved_images() {
    let node = Node::new();
    let (good, short) =
        (node.env.assemble_candidate("git-1", "1"), node.env.assemble_candidate("git-2", "2"));
    node.env.attest_all(&good, &TWO_BUILDERS);
    // Without `cluster.toml` nothing is refused. The log shows what would be.
    node.assert_pull(&good.reference, &good.digest, true, "approved");
    assert_eq!(node.next_syslog_line(), None);
    node.assert_pull(&short.reference, &short.digest, true, "allowed (mode `warn`): 2 votes are missing");
    let logged = node.next_syslog_line().unwrap();
    assert!(logged.starts_with("<28>quorate[") && logged.contains(&short.reference), "{logged}");

    node.write("cluster.toml", ENFORCE);
    let whole = format!("{}@{}", node.env.repository(), good.digest);
    let pause = ("registry.k8s.io/pause:3.10", good.digest.as_str());
    for (image, digest, allowed, why) in [
        (good.reference.as_str(), good.digest.as_str(), true, "approved"),
        (&whole, &good.digest, true, "approved"),
        // The digest counts, whatever the tag names.
        (&good.reference, &short.digest, false, "2 votes are missing on each platform"),
        (pause.0, pause.1, true, "exempt: what every node needs"),
        ("docker.io/library/nginx:1.27", &good.digest, false, "neither the policy nor an exemption"),
        (&good.reference, "sha512:00", false, "the digest of the image is invalid"),
        ("", &good.digest, false, "names no image"),
    ] {
        node.assert_pull(image, digest, allowed, why);
    }
    let image = format!("{}@{}", short.reference, short.digest);
    let run = node.env.quorate_with(
        &["node", "verify", &image, "-o", "json"],
        &[("QUORATE_SETTINGS", "etc"), ("QUORATE_KEEP", "var")],
    );
    assert_eq!(run.exits(1).json()["answer"], "refused");
}

#[test]
fn a_former_variable_refuses_images_only_in_enforce_mode() {
    let node = Node::new();
    let good = node.env.approved_candidate("git-1", "1");
    let pull = |value| node.pull_with(&good.reference, &good.digest, &[("QUORATE_EVIDENCE_FROM", value)]);
    let cause = "QUORATE_EVIDENCE_FROM is now called QUORATE_VOTES_FROM";

    assert!(pull("ghcr.io/acme/votes").exits(0).stdout.contains(cause));
    assert!(node.next_syslog_line().unwrap().contains(cause));

    node.write("cluster.toml", ENFORCE);
    assert!(pull("ghcr.io/acme/votes").exits(2).stdout.contains(cause));
    assert!(pull("").exits(0).stdout.contains("approved"));
}

#[test]
fn unreadable_settings_refuse_images_only_in_enforce_mode() {
    let node = Node::new();
    let good = node.env.approved_candidate("git-1", "1");
    let policy = fs::read_to_string(node.env.path("etc/quorate.toml")).unwrap();
    let ask = |allowed, why| node.assert_pull(&good.reference, &good.digest, allowed, why);
    node.write("quorate.toml", "version = 2");
    ask(true, "is refused");
    node.write("cluster.toml", ENFORCE);
    ask(false, "is refused");
    node.write("quorate.toml", &policy);
    ask(true, "approved");
    // If `cluster.toml` cannot be read, the mode is unknown, so images are refused.
    node.write("cluster.toml", "version = 1\nnode = ");
    ask(false, "the cluster's file `etc/cluster.toml` is refused");
    fs::remove_file(node.env.path("etc/cluster.toml")).unwrap();
    std::os::unix::fs::symlink("nowhere", node.env.path("etc/cluster.toml")).unwrap();
    ask(false, "cannot read the cluster's file `etc/cluster.toml`");
    fs::remove_file(node.env.path("etc/cluster.toml")).unwrap();
    fs::remove_file(node.env.path("etc/quorate.toml")).unwrap();
    ask(true, "cannot read the policy `etc/quorate.toml`");
    let run = node.pull_with(&good.reference, &good.digest, &[("QUORATE_TIMEOUT", "soon")]);
    assert!(run.code == 2 && run.stdout.contains("'soon'"), "{}", run.stdout);
}

#[test]
fn stored_votes_are_used_while_the_registry_is_down() {
    let node = Node::new();
    node.write("cluster.toml", ENFORCE);
    let (good, new) = (node.env.approved_candidate("git-1", "1"), node.env.approved_candidate("git-2", "2"));
    node.assert_pull(&good.reference, &good.digest, true, "approved");
    node.env.bed.registry.add_fault(Fault::status(503));
    node.assert_pull(&good.reference, &good.digest, true, "so cached votes decided");
    assert!(node.next_syslog_line().unwrap().contains("so cached votes decided"));
    node.assert_pull(&new.reference, &new.digest, false, "; next: try again");
    node.env.bed.registry.clear_faults();
    node.env.bed.registry.add_fault(Fault::status(401));
    node.assert_pull(&good.reference, &good.digest, true, "registry-denied");
    node.assert_pull(&new.reference, &new.digest, false, "registry-denied");
    node.env.bed.registry.clear_faults();
    // If a registry does not answer, the node answers in time.
    node.env.bed.registry.add_fault(Fault::new(FaultAction::Hang));
    let run = node.pull_with(&new.reference, &new.digest, &[("QUORATE_TIMEOUT", "2s")]);
    assert!(run.code == 3 && run.stdout.contains("has not answered in time"), "{}", run.stdout);
}

#[test]
fn an_exempt_image_needs_no_trusted_root() {
    let node = Node::new();
    node.write("cluster.toml", ENFORCE);
    let good = node.env.approved_candidate("git-1", "1");

    let tuf = Tuf::start(&node.env.bed.trusted_root());
    node.write("tuf-root.json", &String::from_utf8(tuf.first_root()).unwrap());
    fs::remove_file(node.env.path("etc/trusted_root.json")).unwrap();
    tuf.add_fault(Fault::status(403));
    let url = tuf.url();
    let pull = |image: &str| {
        node.pull_with(
            image,
            &good.digest,
            &[("QUORATE_TUF_URL", &url), ("QUORATE_TUF_ROOT", "etc/tuf-root.json")],
        )
    };

    assert_eq!(pull("registry.k8s.io/pause:3.10").exits(0).stdout, "exempt: what every node needs\n");
    assert_eq!(tuf.request_count(), 0);
    assert!(pull(&good.reference).exits(3).stdout.contains("cannot get the trusted root"));
}

#[test]
fn a_node_remembers_a_dissent() {
    let node = Node::new();
    node.write("cluster.toml", ENFORCE);
    let good = node.env.approved_candidate("git-1", "1");
    let referrers = format!("/v2/acme/app/referrers/{}", good.images[0].manifest_digest);
    let before = client::get(&node.env.host(), &referrers, None).unwrap().body;
    node.env
        .attest(
            &good,
            "basement",
            AMD64.1,
            &["--record-dissent", "--nar-hash", OTHER_NAR_HASH, "--sequence", "1"],
        )
        .exits(0);
    node.assert_pull(&good.reference, &good.digest, false, "a builder dissents: basement");
    node.env.bed.registry.add_fault(Fault::new(FaultAction::Replace(before)).path(&referrers));
    node.assert_pull(&good.reference, &good.digest, false, "a builder dissents: basement");
}

#[test]
fn a_withheld_vote_is_not_an_outage() {
    let node = Node::new();
    node.write("cluster.toml", ENFORCE);
    let policy = node.env.policy_text(2).replacen("quorum = 2", "quorum = 2\nhear_all = true", 1);
    node.write("quorate.toml", &policy);
    let release = node.env.assemble_candidate("git-1", "1");
    node.env.attest_all(&release, &TWO_BUILDERS);
    let last = node.env.attest(&release, "basement", AMD64.1, &["-o", "json"]).exits(0).json();
    node.env.attest(&release, "basement", ARM64.1, &[]).exits(0);
    node.assert_pull(&release.reference, &release.digest, true, "approved");
    // Stored votes do not replace the answer of a registry that is up.
    let carrier = format!("/manifests/{}", last["attached"]["manifest"].as_str().unwrap());
    node.env.bed.registry.add_fault(Fault::status(404).path(&carrier));
    node.assert_pull(&release.reference, &release.digest, false, "a vote cannot be read");
}

/// A pull-through cache has the images. Their votes are in the repository that the rule lists in `names`.
#[test]
fn a_node_behind_a_cache_reads_new_dissents() {
    let node = Node::new();
    node.write("cluster.toml", ENFORCE);
    let env = &node.env;
    let good = env.approved_candidate("git-1", "1");
    let cache = Registry::start(RegistryOptions { referrers: false, ..Default::default() });
    for image in &good.images {
        image.push(&cache.host(), "cache/app", &image.manifest_digest).unwrap();
    }
    let index = client::get_manifest(&env.host(), "acme/app", "git-1").unwrap().body;
    client::put_manifest(&cache.host(), "cache/app", "git-1", media_type::INDEX, &index).unwrap();
    let (own, cached) = (env.repository(), format!("{}/cache/app", cache.host()));
    let rule = format!("repository = \"{cached}\"\nnames = [\"{own}\"]");
    node.write("quorate.toml", &env.policy_text(2).replacen(&format!("repository = \"{own}\""), &rule, 1));
    let pull = |allowed, why| node.assert_pull(&format!("{cached}:git-1"), &good.digest, allowed, why);
    pull(true, "approved");
    env.bed.registry.add_fault(Fault::status(503));
    pull(true, "so cached votes decided");
    env.bed.registry.clear_faults();
    // The votes of one platform are not a complete read, so `stale` applies.
    env.bed.registry.add_fault(Fault::status(503).path(&good.images[1].manifest_digest));
    pull(true, "so cached votes decided");
    node.write("cluster.toml", &format!("stale = \"1s\"\n{ENFORCE}"));
    wait_for_expiry("the kept votes", (node.last_fetch_time() + Duration::from_secs(2)).try_into().unwrap());
    pull(false, "registry-server-error");
    // A dissent counts, even if the votes of the other platform cannot be read.
    node.write("cluster.toml", ENFORCE);
    env.bed.registry.clear_faults();
    env.attest(
        &good,
        "basement",
        AMD64.1,
        &["--record-dissent", "--nar-hash", OTHER_NAR_HASH, "--sequence", "1"],
    )
    .exits(0);
    env.bed.registry.add_fault(Fault::status(503).path(&good.images[1].manifest_digest));
    let last_complete_read = node.last_fetch_time();
    pull(false, "a builder dissents: basement");
    // If the dissent is waived later, `stale` still counts from that time.
    assert_eq!(node.last_fetch_time(), last_complete_read);
}

#[test]
fn the_printed_command_of_a_refusal_runs() {
    let node = Node::new();
    node.write("cluster.toml", ENFORCE);
    let short = node.env.assemble_candidate("git-1", "1");
    let with_tag = format!("{}@{}", short.reference, short.digest);
    let without_tag = format!("{}@{}", node.env.repository(), short.digest);
    let checkout = node.env.clone_project();

    for (name, expected) in
        [(&short.reference, &with_tag), (&with_tag, &with_tag), (&without_tag, &without_tag)]
    {
        let line = node.pull_with(name, &short.digest, &[]).exits(1).stdout;
        let command = line.split('`').find_map(|part| part.strip_prefix("quorate verify ")).unwrap();
        assert_eq!(command, format!("{expected} --fetch-policy"));
        let mut verify = node.env.example_command(&format!("quorate verify {command}"));
        ProgramOutput::from_command(verify.current_dir(&checkout)).exits(1);
    }
}

/// Writes `dump.toml` with further options for images, and puts `quorate` into the folder `verifiers`.
fn write_containerd_config(env: &TestEnv, image_options: &str, bin_dir: &str) {
    fs::create_dir_all(env.path("verifiers")).unwrap();
    if !env.path("verifiers/10-quorate").exists() {
        std::os::unix::fs::symlink(quorate_program(), env.path("verifiers/10-quorate")).unwrap();
    }

    let dump = format!(
        "disabled_plugins = []\n[plugins.'io.containerd.cri.v1.images']\nuse_local_image_pull = false\n\
         max_concurrent_downloads = 3\ndisable_snapshot_annotations = true\ndiscard_unpacked_layers = false\n\
         image_pull_with_sync_fs = false\n{image_options}\n[plugins.'io.containerd.image-verifier.v1.bindir']\n\
         bin_dir = '{bin_dir}'\nmax_verifiers = 10\nper_verifier_timeout = '10m'\n"
    );
    env.write("dump.toml", dump);
}

#[test]
fn the_check_names_the_pause_image_before_the_node_enforces() {
    let node = Node::new();
    let check = |image: &str| {
        let options = format!("registry.config_path = 'certs.d'\npinned_images.sandbox = '{image}'");
        write_containerd_config(&node.env, &options, "verifiers");
        node.env.quorate(&["node", "check", "dump.toml", "--settings", "etc", "--output", "json"])
    };

    node.write("cluster.toml", &ENFORCE.replace("enforce", "warn"));
    assert_eq!(check("registry.k8s.io/pause:3.10").exits(0).stderr, "");
    assert_eq!(
        check("cloud.test/pause:3.6").exits(0).stderr,
        "note: the pause image cloud.test/pause:3.6 has no rule and no exemption. Exempt it before you set \
         `node = \"enforce\"`, or a new node can start no Pod\n"
    );

    node.write("cluster.toml", ENFORCE);
    assert_eq!(check("cloud.test/pause:3.6").exits(1).json()["problems"][0]["code"], "sandbox-refused");
}

#[test]
fn the_check_needs_a_mode_a_folder_for_verifiers_and_a_valid_trusted_root() {
    let node = Node::new();
    let check = |bin_dir: &str| {
        write_containerd_config(&node.env, "registry.config_path = 'certs.d'", bin_dir);
        let mut command =
            node.env.command(&["node", "check", "dump.toml", "--settings=etc", "--output=json"]);
        ProgramOutput::from_command(command.env_remove("QUORATE_TRUSTED_ROOT"))
    };

    check("verifiers").exits(2).notes("no cluster file states `node`").notes("etc/cluster.toml");
    node.write("cluster.toml", "version = 1\nmode = \"enforce\"\n");
    check("verifiers").exits(2).notes("above the first table");
    node.write("cluster.toml", "version = 1\nnode = \"warn\"\n");
    check("verifiers").exits(0);
    assert_eq!(check("").exits(1).json()["problems"][0]["code"], "verifiers-off");
    node.write("trusted_root.json", "<html>");
    check("verifiers").exits(2).notes("etc/trusted_root.json");
}

#[test]
fn the_check_finds_a_registry_that_only_a_mirror_can_reach() {
    let Node { env, .. } = &Node::new();
    env.write("etc/cluster.toml", "version = 1\nnode = 'warn'\n");
    write_containerd_config(env, "registry.config_path = 'certs.d'", "verifiers");
    let check = || env.quorate(&["node", "check", "dump.toml", "--settings", "etc", "--output", "json"]);
    env.bed.registry.clear_requests();
    assert_eq!(check().exits(0).stderr, "");
    assert!(env.bed.registry.requests().is_empty());

    fs::create_dir_all(env.path("certs.d/_default")).unwrap();
    env.write("certs.d/_default/hosts.toml", "[host.'https://mirror.example']\n");
    check().exits(0).notes("not from a mirror in `certs.d/_default/hosts.toml`");
    env.bed.registry.add_fault(Fault::new(FaultAction::Reset));
    assert_eq!(check().exits(1).json()["problems"][0]["code"], "host-unreachable");
}
