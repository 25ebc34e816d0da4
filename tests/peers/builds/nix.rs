//! Evaluates the flake, its library and its module for flake-parts with Nix, and runs its recipes with just.
//!
//! `nix/` has stand-ins for nixpkgs, flake-parts and nix2container. Two tests build images with the real nix2container.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use libtest_mimic::Trial;
use quorate_bed::RegistryOptions;
use quorate_bed::image::{Image, minimal_elf};
use quorate_support::peers::project::{
    ARCHITECTURES, PeerProject, combined_output, quorate_command, run_successfully,
};
use quorate_support::peers::registries::{RealRegistry, RegistryAccess};
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, TestEnv, build_image, clean_command, run_git, variables_of};
use quorate_types::oci::NixSystem;
use serde_json::{Value, json};

/// The repository of this project.
const ROOT: &str = env!("CARGO_MANIFEST_DIR");
/// The settings for an image with two systems.
const APP: &str = r#"
    settings.quorate.images = {
      enable = true;
      registry = "ghcr.io/acme";
      linuxSystems = [ "x86_64-linux" "aarch64-linux" ];
    };
    perSystem = system: {
      quorate.images.commonPackages = [ "/store/bash" ];
      quorate.images.images.app.packages = [ "/store/app-${system}" ];
    };"#;

/// A test that gets the path of Nix.
type Test = fn(&Path);

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let tests: [(&str, Test); 15] = [
        ("the_tests_of_the_nix_library_pass", run_nix_tests),
        ("the_library_and_the_program_have_the_same_systems", check_systems),
        ("refusals_state_their_reason", check_refusals),
        ("a_plan_is_assembled", check_plan),
        ("the_outputs_of_the_flake", check_outputs),
        ("the_flake_takes_the_required_rust", check_rust),
        ("the_lock_file_pins_all_inputs", check_lock_file),
        ("options_have_the_defaults_of_the_documentation", check_defaults),
        ("images_for_every_system", check_images),
        ("a_stale_result_of_the_module_gets_no_dissent", check_stale_result),
        ("a_system_without_packages_in_the_inputs", check_rare_system),
        ("an_image_with_a_base_image", from_image),
        ("a_disabled_module_has_no_outputs", check_disabled_module),
        ("recipes_use_just_flake_if_it_is_imported", just_flake),
        ("the_flake_of_the_example", check_example),
    ];
    let mut trials: Vec<Trial> = tests
        .into_iter()
        .map(|(name, test)| peers.trial(&format!("nix::{name}"), [Peer::Nix], move |[nix]| test(nix)))
        .collect();
    let needs = [Peer::Nix, Peer::Just];
    trials.push(peers.trial("nix::recipes_run", needs, |[nix, just]| check_recipes(nix, just)));
    trials.push(peers.trial("nix::recipes_quote_their_arguments", needs, |[nix, just]| {
        check_recipe_quoting(nix, just);
    }));
    trials.push(peers.trial("nix::a_recipe_notices_a_withdrawal", needs, promote_in_old_checkout));
    trials.push(peers.trial("nix::a_login_goes_to_one_registry", needs, push_to_two_registries));
    trials.push(peers.trial("nix::a_recipe_builds_a_name_with_a_dot", needs, build_name_with_dot));
    let needs = [Peer::Nix, Peer::Nix2container, Peer::DockerRegistry, Peer::Buildah];
    trials.push(peers.trial("nix::an_image_is_built_pushed_and_run", needs, run_built_image));
    trials.push(peers.trial("nix::a_seed_builds_without_a_network", needs, build_in_seed));
    trials
}

/// The variables that give Nix its own store below `folder`, and no binary cache.
pub(crate) fn nix_variables(folder: &Path) -> [(&'static str, String); 5] {
    let below = |name: &str| folder.join(name).display().to_string();
    let config = "experimental-features = nix-command flakes\nbuild-users-group =\nsubstitute = false\n\
                  flake-registry =\n";
    [
        ("NIX_STORE_DIR", below("store")),
        ("NIX_STATE_DIR", below("var")),
        ("NIX_LOG_DIR", below("log")),
        ("NIX_CONF_DIR", below("conf")),
        ("NIX_CONFIG", config.to_owned()),
    ]
}

fn nix_command(nix: &Path, folder: &Path) -> Command {
    let mut command = clean_command(nix);
    command.env("HOME", folder).envs(nix_variables(folder)).stdin(Stdio::null());
    command
}

/// Evaluates an expression to JSON.
fn evaluate(program: &Path, expression: &str) -> Output {
    let folder = tempfile::tempdir().unwrap();
    let mut command = nix_command(program, folder.path());
    command.args(["eval", "--store", "dummy://", "--impure", "--json", "--expr", expression]);
    command.output().unwrap()
}

fn evaluate_json(program: &Path, expression: &str) -> Value {
    let output = evaluate(program, expression);
    assert!(output.status.success(), "{expression}\n{}", combined_output(&output));
    serde_json::from_slice(&output.stdout).unwrap()
}

fn evaluate_lib(program: &Path, expression: &str) -> Value {
    evaluate_json(program, &format!("with import {ROOT}/nix/lib.nix; {expression}"))
}

fn evaluate_module(program: &Path, settings: &str, expression: &str) -> Value {
    evaluate_json(program, &with_module(settings, expression))
}

fn with_module(settings: &str, expression: &str) -> String {
    format!("with import {ROOT}/tests/peers/nix/module.nix {{ {settings} }}; {expression}")
}

fn run_nix_tests(program: &Path) {
    let tests = evaluate_json(program, &format!("import {ROOT}/nix/tests.nix"));
    let tests = tests.as_object().unwrap();
    assert!(tests.len() > 10);
    for (name, test) in tests {
        assert_eq!(test["expr"], test["expected"], "{name}");
    }
}

fn check_systems(program: &Path) {
    let suffixes = evaluate_lib(program, "suffixes");
    let suffixes = suffixes.as_object().unwrap();
    for (system, suffix) in suffixes {
        let found = NixSystem::from_suffix(suffix.as_str().unwrap()).unwrap();
        assert_eq!(found.as_str(), system);
    }
    let unknown = "none".parse::<NixSystem>().unwrap_err().to_string();
    let (_, known) = unknown.split_once("use one of ").unwrap();
    let known: BTreeSet<&str> = known.split(", ").collect();
    assert_eq!(known, suffixes.keys().map(String::as_str).collect());
}

fn check_refusals(program: &Path) {
    let lib = |expression: &str| format!("with import {ROOT}/nix/lib.nix; {expression}");
    let app = |settings: &str, perhaps: &str| {
        let settings = APP
            .replace("registry = \"ghcr.io/acme\";", settings)
            .replace("quorate.images.images.app.packages", perhaps);
        with_module(&settings, "flake")
    };
    for (expression, says) in [
        (lib("suffix \"x86_64-darwin\""), "`x86_64-darwin` is not a system of container images"),
        (lib("checkSystems [ ]"), "`linuxSystems` is empty"),
        (lib("credentials { mode = \"op\"; }"), "`authMode = \"op\"` needs `auth.op.usernameRef`"),
        (app("", "quorate.images.images.app.packages"), "the image `app` has no registry"),
        (
            app("registry = \"ghcr.io/acme\";", "quorate.images.images.\"A b\".packages"),
            "`A b` is not a valid image name",
        ),
        (
            APP.replace("/store/app-${system}", "/store/bash"),
            "`app` has packages that are in `commonPackages` already: /store/bash",
        ),
        (
            APP.replace("\"aarch64-linux\" ]", "\"aarch64-darwin\" ]"),
            "`aarch64-darwin` is not a system of container images",
        ),
    ] {
        let expression =
            if expression.starts_with("with") { expression } else { with_module(&expression, "flake") };
        let output = evaluate(program, &expression);
        assert!(!output.status.success(), "{expression}");
        assert!(
            combined_output(&output).contains(&format!("quorate.images: {says}")),
            "{expression}\n{}",
            combined_output(&output)
        );
    }
    // Without a mistake, the same settings are accepted.
    evaluate_module(program, APP, "flake");
}

/// `assemble --plan` accepts the module's plan, and checks the images against it.
fn check_plan(program: &Path) {
    let registry = quorate_bed::Registry::start(RegistryOptions::default());
    let settings = APP.replace("ghcr.io/acme", &registry.host());
    let plan = evaluate_module(program, &settings, "flake.imageManifests.app");
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("plan.json"), plan.to_string()).unwrap();
    let target = format!("{}/app:git-1", registry.host());
    let assemble = || {
        let mut command = quorate_command();
        command.args(["assemble", &target, "--plan", "plan.json", "--dry-run", "-o", "json"]);
        command.current_dir(folder.path()).env("HOME", folder.path()).output().unwrap()
    };
    let push = |tag: &str, architecture: &str| {
        let image =
            Image::build("linux", architecture, None, &[("bin/app", &minimal_elf(architecture), 0o755)]);
        image.push(&registry.host(), "app", tag).unwrap();
        image.manifest_digest
    };
    // First an image is missing. Then it has another architecture than the plan states.
    let amd64 = push("git-1-amd64", "amd64");
    let output = assemble();
    assert_eq!(output.status.code(), Some(2), "{}", combined_output(&output));
    assert!(combined_output(&output).contains("there is no image"), "{}", combined_output(&output));
    push("git-1-arm64", "amd64");
    let output = assemble();
    assert_eq!(output.status.code(), Some(1), "{}", combined_output(&output));
    assert!(combined_output(&output).contains("suffix-mismatch"), "{}", combined_output(&output));
    let arm64 = push("git-1-arm64", "arm64");
    registry.clear_requests();
    let output = assemble();
    assert_eq!(output.status.code(), Some(0), "{}", combined_output(&output));
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let digests: Vec<&Value> =
        report["manifests"].as_array().unwrap().iter().map(|image| &image["digest"]).collect();
    assert_eq!(digests, [&json!(amd64), &json!(arm64)]);
    assert!(registry.writes().is_empty());
}

/// Nix refuses a remote flake if it would have to change the lock file.
fn check_lock_file(program: &Path) {
    let folder = tempfile::tempdir().unwrap();
    let flake = folder.path().join("flake");
    fs::create_dir(&flake).unwrap();
    for name in ["flake.nix", "flake.lock"] {
        fs::copy(Path::new(ROOT).join(name), flake.join(name)).unwrap();
    }

    let mut command = nix_command(program, folder.path());
    command.args(["flake", "metadata", "--offline", "--no-update-lock-file"]);
    run_successfully(command.arg(format!("path:{}", flake.display())));
}

/// A copy of the flake, with stand-ins for its inputs. A copy keeps the folder `target` out of the Nix store.
struct FlakeCopy {
    nix: PathBuf,
    folder: tempfile::TempDir,
}

impl FlakeCopy {
    const INPUTS: [&str; 2] = ["nixpkgs", "nix2container"];

    fn new(nix: &Path) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let flake = folder.path().join("flake");
        fs::create_dir(&flake).unwrap();
        let files = ["flake.nix", "nix", "Cargo.toml", "Cargo.lock"].map(|name| format!("{ROOT}/{name}"));
        run_successfully(clean_command("cp").arg("-r").args(files).arg(&flake));
        let inputs = Self::INPUTS.map(|name| format!("{ROOT}/tests/peers/nix/{name}"));
        run_successfully(clean_command("cp").arg("-r").args(inputs).arg(folder.path()));
        Self { nix: nix.to_owned(), folder }
    }

    /// The flake reference of `flake` or of an input.
    fn reference(&self, name: &str) -> String {
        format!("path:{}", self.folder.path().join(name).display())
    }

    fn write(&self, path: &str, content: &str) {
        fs::write(self.folder.path().join(path), content).unwrap();
    }

    fn run(&self, arguments: &[&str]) -> Vec<u8> {
        let mut command = nix_command(&self.nix, self.folder.path());
        command.args(arguments).arg("--no-write-lock-file");
        for input in Self::INPUTS {
            command.args(["--override-input", input, &self.reference(input)]);
        }
        run_successfully(&mut command)
    }

    /// Applies a Nix function to an output of the flake.
    fn evaluate(&self, attribute: &str, function: &str) -> Value {
        let output = format!("{}#{attribute}", self.reference("flake"));
        serde_json::from_slice(&self.run(&["eval", "--json", &output, "--apply", function])).unwrap()
    }
}

/// The compiler, clippy and rustfmt come from the set that `rust-version` selects, or else from the default set.
fn check_rust(program: &Path) {
    // The sets of a build's or a shell's compiler and tools.
    let of_tools = "builtins.catAttrs \"rustSet\"";
    let of_build = format!("build: {of_tools} ([ build.arguments ] ++ build.arguments.nativeBuildInputs)");
    let of_shell = format!("shell: {of_tools} shell.arguments.packages");

    let manifest = fs::read_to_string(Path::new(ROOT).join("Cargo.toml")).unwrap();
    let field = |version: &str| format!("rust-version = \"{version}\"");
    let current_field = field(env!("CARGO_PKG_RUST_VERSION"));
    assert!(manifest.contains(&current_field));

    for (required, other_sets, expected) in [
        ("1.100", json!(["rustPackages_1_99", "rustPackages_1_100"]), "rustPackages_1_100"),
        ("1.100", json!(["rustPackages_1_99"]), "rustPackages"),
        ("1.101.2", json!(["rustPackages_1_100", "rustPackages_1_101"]), "rustPackages_1_101"),
    ] {
        let flake = FlakeCopy::new(program);
        flake.write("flake/Cargo.toml", &manifest.replace(&current_field, &field(required)));
        flake.write("nixpkgs/rust-sets.json", &other_sets.to_string());

        for (output, function, count) in [
            ("packages.x86_64-linux.default", &of_build, 1),
            ("checks.x86_64-linux.clippy", &of_build, 2),
            ("checks.x86_64-linux.format", &of_build, 2),
            ("devShells.x86_64-linux.default", &of_shell, 2),
        ] {
            let sets = flake.evaluate(output, function);
            assert_eq!(sets, json!(vec![expected; count]), "{output}, Rust {required}, {other_sets}");
        }
    }
}

/// Checks the outputs of the flake, with stand-ins for its inputs.
fn check_outputs(program: &Path) {
    let flake = FlakeCopy::new(program);
    let eval = |attribute: &str, function: &str| flake.evaluate(attribute, function);
    flake.run(&["flake", "check", "--no-build", &flake.reference("flake")]);

    for system in ["x86_64-linux", "aarch64-linux", "aarch64-darwin"] {
        let package =
            eval(&format!("packages.{system}.default"), "p: [ p.name p.system p.arguments.doCheck ]");
        assert_eq!(package, json!([format!("quorate-{}", env!("CARGO_PKG_VERSION")), system, false]));
        let checks = eval(&format!("checks.{system}"), "builtins.mapAttrs (_: c: c.type)");
        let names: Vec<&String> = checks.as_object().unwrap().keys().collect();
        assert_eq!(names, ["clippy", "format", "lib", "package", "tests"]);
    }
    let systems = json!(["aarch64-darwin", "aarch64-linux", "x86_64-linux"]);
    assert_eq!(eval("packages", "builtins.attrNames"), systems, "nixpkgs 26.11 has no x86_64-darwin");
    let program = eval("apps.x86_64-linux.default", "app: app.program");
    assert!(program.as_str().unwrap().ends_with("/bin/quorate"), "{program}");
    let shell = eval("devShells.x86_64-linux.default", "shell: shell.type");
    assert_eq!(shell, "derivation");
    let overlay = "overlay: (overlay { callPackage = _: _: \"made\"; } { }).quorate";
    assert_eq!(eval("overlays.default", overlay), "made");
    assert_eq!(eval("flakeModules.default", "builtins.isFunction"), true);
}

fn check_defaults(program: &Path) {
    assert_eq!(
        evaluate_module(program, "", "options"),
        json!({
            "enable": false, "linuxSystem": null, "linuxSystems": ["x86_64-linux"], "registry": null,
            "labels": {}, "addRevisionLabel": true, "authMode": "ghcr", "policy": "quorate.toml",
            "auth": {"op": {"usernameRef": null, "passwordRef": null}},
        })
    );
    assert_eq!(
        evaluate_module(program, "perSystem = _: { quorate.images.images.app = { }; };", "perSystem"),
        json!({"commonPackages": [], "images": {"app": {
            "name": "app", "registry": null, "packages": [], "entrypoint": [], "cmd": [], "env": [],
            "workingDir": "/workspace", "user": null, "labels": {}, "tag": "latest", "extraLayers": [],
            "fromImage": null, "skipCommonLayer": false,
        }}, "seeds": {}})
    );
    assert_eq!(
        evaluate_module(program, "perSystem = _: { quorate.images.seeds.ci = { }; };", "perSystem.seeds.ci"),
        json!({
            "name": "ci", "registry": null, "of": [], "packages": null, "sources": null, "nixConf": "",
            "labels": {}, "tag": "latest",
        })
    );
    // The older option `linuxSystem` applies, unless `linuxSystems` is set.
    let older = "settings.quorate.images.linuxSystem = \"aarch64-linux\";";
    assert_eq!(evaluate_module(program, older, "options.linuxSystems"), json!(["aarch64-linux"]));
    let newer = "settings.quorate.images.linuxSystems = [ \"i686-linux\" ];";
    assert_eq!(
        evaluate_module(program, &format!("{older}{newer}"), "options.linuxSystems"),
        json!(["i686-linux"])
    );
}

fn check_images(program: &Path) {
    let seed = "settings.quorate.images.enable = true;
                perSystem = _: { quorate.images.seeds.ci.of = [ \"/store/app\" ]; };";
    let shell = json!({"ci": {"inputsFrom": ["/store/app"], "packages": []}});
    assert_eq!(
        evaluate_module(program, seed, "shells \"aarch64-linux\""),
        shell,
        "a system without images has no shell"
    );
    let flake = evaluate_module(program, &format!("{APP} self.rev = \"1234\";"), "flake");
    let image = |system: &str| {
        let common = json!({"copyToRoot": "links to /store/common-1"});
        json!({
            "name": "app",
            "tag": "latest",
            "system": system,
            "layers": [
                common,
                {"copyToRoot": format!("links to /store/app-{system}"), "layers": [common], "nestedLayers": []},
            ],
            "config": {
                "Env": ["SSL_CERT_FILE=/store/cacert/etc/ssl/certs/ca-bundle.crt"],
                "WorkingDir": "/workspace",
                "Labels": {"org.opencontainers.image.revision": "1234"},
            },
        })
    };
    let (amd64, arm64) = (image("x86_64-linux"), image("aarch64-linux"));
    assert_eq!(flake["images"], json!({"app": amd64, "app-aarch64": arm64}));
    assert_eq!(
        flake["imagesBySystem"],
        json!({"x86_64-linux": {"app": amd64}, "aarch64-linux": {"app": arm64}})
    );
    assert_eq!(
        flake["imageManifests"],
        json!({"app": {"version": 1, "repository": "ghcr.io/acme/app", "images": [
            {"system": "x86_64-linux", "suffix": "amd64"},
            {"system": "aarch64-linux", "suffix": "arm64"},
        ]}})
    );
    // The images are also packages, so that a job can build `packages.SYSTEM.NAME`. Other systems have no such package.
    let packages = "map (system: removeAttrs (packages system) [ \"images-just\" ]) \
                    [ \"x86_64-linux\" \"aarch64-linux\" \"aarch64-darwin\" ]";
    assert_eq!(
        evaluate_module(program, &format!("{APP} self.rev = \"1234\";"), packages),
        json!([{"app-image": amd64}, {"app-image": arm64}, {}])
    );
    // A new platform has no package until `linuxSystems` lists it.
    let one_system = APP.replace(" \"aarch64-linux\"", "");
    assert_eq!(
        evaluate_module(program, &format!("{one_system} self.rev = \"1234\";"), packages),
        json!([{"app-image": amd64}, {}, {}])
    );
    // The label shows uncommitted changes. Without a revision, there is no label.
    for (about, labels) in [
        ("self.dirtyRev = \"1234-dirty\";", json!({"org.opencontainers.image.revision": "1234-dirty"})),
        ("", Value::Null),
    ] {
        let config = evaluate_module(program, &format!("{APP}{about}"), "flake.images.app.config");
        assert_eq!(config["Labels"], labels);
    }
}

/// The labels that the module writes show `attest` that a result is not the build of the checked-out commit.
fn check_stale_result(program: &Path) {
    let env = TestEnv::start().with_rules("agree = \"image\"");
    let candidate = env.assemble_candidate("git-1", "hello").reference;
    run_git(env.folder(), &["init", "--quiet", "--initial-branch=main"]);
    let [old, head] = ["old", "new"].map(|message| {
        run_git(env.folder(), &["commit", "--quiet", "--allow-empty", "--message", message]);
        run_git(env.folder(), &["rev-parse", "HEAD"])
    });

    let dissent = |revision: String| {
        let image = build_image("amd64", "other");
        let mut config: Value = serde_json::from_slice(&image.config).unwrap();
        config["config"]["Labels"] =
            evaluate_module(program, &format!("{APP} {revision};"), "flake.images.app.config.Labels");
        env.write("result", image.with_config(config.to_string().into_bytes()).docker_archive());
        let builder = ["--builder=basement", "--key=basement.key", "--result=result", "--record-dissent"];
        env.quorate(&[&["attest", &candidate], &builder[..]].concat())
    };
    dissent(format!("self.rev = \"{old}\"")).exits(2).notes("is labelled with the commit");
    dissent(format!("self.dirtyRev = \"{head}-dirty\"")).exits(2).notes("had uncommitted changes");
    let signed = dissent(format!("self.rev = \"{head}\"")).exits(0);
    assert!(signed.stdout.starts_with("✓ dissent recorded"), "{}", signed.stdout);
}

/// The flakes of nix2container and quorate have no packages for i686.
fn check_rare_system(program: &Path) {
    let settings = APP.replace("\"aarch64-linux\" ]", "\"i686-linux\" ]");
    assert_eq!(evaluate_module(program, &settings, "flake.images.app-i686.isImported"), true);
    let recipes = evaluate_module(program, &settings, "(packages \"i686-linux\").images-just");
    assert!(recipes.as_str().unwrap().contains("/store/quorate-from-source/bin/quorate"), "{recipes}");
}

fn from_image(program: &Path) {
    let settings = APP.replace(
        "quorate.images.images.app.packages",
        "quorate.images.images.app.fromImage = \"/store/base\"; quorate.images.images.app.packages",
    );
    let image = evaluate_module(program, &settings, "flake.images.app");
    assert_eq!(image["fromImage"], "/store/base");
    // An image with a base gets no common layer.
    assert_eq!(
        image["layers"],
        json!([{"copyToRoot": "links to /store/app-x86_64-linux", "layers": [], "nestedLayers": []}])
    );
    assert_eq!(evaluate_module(program, APP, "flake.images.app ? fromImage"), false);
}

/// Builds an image with the real Nix, pushes it to a registry, and runs it with buildah.
struct RealNixBuild<'a> {
    project: PeerProject,
    registry: RealRegistry,
    nix: &'a Path,
    buildah: &'a Path,
    tools: OsString,
    system: String,
}

impl<'a> RealNixBuild<'a> {
    fn new([nix, nix2container, registry, buildah]: [&'a Path; 4]) -> Self {
        let registry = RealRegistry::start_distribution(registry, &RegistryAccess::Open);
        let path = std::env::var_os("PATH").unwrap();
        let folders = [nix2container.parent().unwrap().to_owned()];
        let tools = std::env::join_paths(folders.into_iter().chain(std::env::split_paths(&path))).unwrap();
        let system = format!("{}-linux", std::env::consts::ARCH);
        Self { project: PeerProject::logged_in_to(&registry), registry, nix, buildah, tools, system }
    }

    fn nix(&self) -> Command {
        let folder = self.project.path("nix");
        let [.., (name, config)] = nix_variables(&folder);
        let mut command = nix_command(self.nix, &folder);
        // The derivations use the tools of this machine.
        command.env(name, config + "sandbox = false\n").env("TOOLS", &self.tools);
        command
    }

    /// Builds an image of the module with these settings, and returns the image JSON of nix2container.
    fn build(&self, settings: &str, image: &str) -> Value {
        let file = self.project.path("image.nix");
        let expression = format!(
            "let\nsystem = \"{}\";\nreal = import {ROOT}/tests/peers/nix/real.nix {{ inherit system; tools = \
             builtins.getEnv \"TOOLS\"; }};\nmade = import {ROOT}/tests/peers/nix/module.nix {{ inherit real;\n\
             settings.quorate.images = {{ enable = true; registry = \"r.example\"; linuxSystems = [ system ]; \
             }};\n{settings} }};\nin made.flake.images.{image}\n",
            self.system
        );
        fs::write(&file, expression).unwrap();
        let result = self.project.path("result");
        let mut build = self.nix();
        run_successfully(
            build.args(["build", "--impure", "--file"]).arg(&file).arg("--out-link").arg(&result),
        );
        serde_json::from_slice(&fs::read(result).unwrap()).unwrap()
    }

    fn buildah(&self) -> Command {
        let project = &self.project;
        let mut command = clean_command(self.buildah);
        command.arg("--root").arg(project.path("storage")).arg("--runroot").arg(project.path("run"));
        command.args(["--storage-driver", "vfs"]).env("HOME", project.path(""));
        command.env("REGISTRY_AUTH_FILE", project.auth_file());
        command
    }

    /// Pushes the built image, and creates a container from the registry's copy.
    fn container(&self) -> String {
        let image = format!("{}:built", self.project.repository());
        let result = self.project.path("result").display().to_string();
        self.project.run(0, &["push", &result, &image, "--platform", &self.system]);
        let mut from = self.buildah();
        run_successfully(from.args(["from", "--tls-verify=false", "--pull-always", &image]));
        format!("{}-working-container", self.registry.host().split(':').next().unwrap())
    }

    /// Runs a command in a container without a network, and returns its output.
    fn run(&self, container: &str, options: &[&str], words: &[&str]) -> String {
        let buildah = self.buildah();
        let mut alone = clean_command("unshare");
        if !rustix::process::geteuid().is_root() {
            // Only root can create a network namespace. Another user is root in the user namespace of buildah.
            alone = self.buildah();
            alone.args(["unshare", "unshare"]);
        }
        alone.arg("--net").arg(buildah.get_program()).args(buildah.get_args());
        alone.envs(variables_of(&buildah));
        alone.args(["run", "--isolation", "chroot"]).args(options).args([container, "--"]).args(words);
        String::from_utf8(run_successfully(&mut alone)).unwrap()
    }
}

impl Drop for RealNixBuild<'_> {
    /// Store paths are read-only.
    fn drop(&mut self) {
        let _ = clean_command("chmod").args(["-R", "u+w"]).arg(self.project.path("")).status();
    }
}

/// The program is wrapped. In the common layer, only one package has `bin`, and only one has `etc`.
fn run_built_image(peers: [&Path; 4]) {
    let built = RealNixBuild::new(peers);
    let settings = r#"perSystem = _: with real.pkgs; {
      quorate.images.commonPackages = [ shell (text "etc/app/motd" "common") ];
      quorate.images.images.app = {
        entrypoint = [ "/bin/app" ];
        packages = [ (text "etc/app/own" "own") (wrap shell "app" (program "app" ''
          #include <stdio.h>
          int main(void) {
            char line[80] = "";
            FILE *motd = fopen("/etc/app/motd", "r");
            printf("hello, %s", motd && fgets(line, 80, motd) ? line : "nobody");
          }
        '')) ];
      };
    };"#;
    let image = built.build(settings, "app");
    assert_eq!(image["image-config"]["Entrypoint"], json!(["/bin/app"]));
    let container = built.container();
    assert_eq!(built.run(&container, &[], &["/bin/app"]), "hello, common\n");
    let script =
        "[ ! -L /bin ] && [ ! -L /etc/app ] && [ -L /bin/app ] && read -r own </etc/app/own && echo $own";
    assert_eq!(built.run(&container, &[], &["/bin/sh", "-c", script]), "own\n");
}

/// A seed has all inputs of a build except the source. So a change of the source does not change its layers.
fn build_in_seed(peers: [&Path; 4]) {
    let built = RealNixBuild::new(peers);
    let (project, system) = (&built.project, &built.system);
    let folder = |name: &str| project.path(name).display().to_string();
    for name in ["tools", "src"] {
        fs::create_dir(project.path(name)).unwrap();
    }
    let fixture = Path::new(ROOT).join("tests/peers/nix/seeded");
    let mut maker = clean_command("musl-gcc");
    run_successfully(
        maker.arg("-static").arg(fixture.join("maker.c")).arg("-o").arg(project.path("tools/maker")),
    );
    fs::write(project.path("library"), "a library, ").unwrap();
    let flake = fs::read_to_string(fixture.join("flake.nix")).unwrap();
    let flake = flake.replace("@SYSTEM@", system).replace("@TOOLS@", &folder("tools"));
    fs::write(project.path("src/flake.nix"), flake.replace("@LIBRARY@", &folder("library"))).unwrap();
    let source = format!("path:{}", folder("src"));
    let seed = |text: &str| {
        fs::write(project.path("src/app.txt"), text).unwrap();
        run_successfully(built.nix().args(["flake", "lock", &source]));
        let settings = format!(
            "self = builtins.getFlake \"{source}\";\nperSystem = _: {{ quorate.images.seeds.ci = {{\n\
             of = [ (builtins.getFlake \"{source}\").packages.${{system}}.app ];\n\
             packages = [ real.pkgs.nix ];\nnixConf = \"build-hook = /bin/build-remote\"; }}; }};"
        );
        let mut layers = built.build(&settings, "ci")["layers"].as_array().unwrap().clone();
        // The last layer has a database with the current time. The real nix2container writes no time there.
        layers.pop();
        layers
    };
    let before = seed("and an app");
    assert_eq!(before.len(), 3, "tools, sources, and what the build needs: {before:#?}");
    assert_eq!(seed("and another app"), before);

    let container = built.container();
    // The build must work without the original inputs.
    fs::remove_dir_all(project.path("tools")).unwrap();
    fs::remove_file(project.path("library")).unwrap();
    let store = format!("NIX_STORE_DIR={}", project.path("nix/store").display());
    let options = [
        "--volume",
        &format!("{}:/src", folder("src")),
        "--env",
        &store,
        "--env",
        "NIX_STATE_DIR=/nix/var/nix",
    ];
    let run = |words: &[&str]| built.run(&container, &options, words);
    run(&["/bin/nix", "build", "path:/src#app", "--out-link", "/tmp/result"]);
    let made = run(&["/bin/nix", "eval", "--impure", "--raw", "--expr", "builtins.readFile /tmp/result"]);
    assert_eq!(made, "a library, and another app");
}

fn check_disabled_module(program: &Path) {
    let settings = APP.replace("enable = true;", "");
    assert_eq!(
        evaluate_module(program, &settings, "{ inherit flake made; }"),
        json!({"flake": {}, "made": {}})
    );
}

fn just_flake(program: &Path) {
    let made = evaluate_module(program, &format!("{APP} justFlake = true;"), "made");
    assert_eq!(made["just-flake"]["features"]["images"]["enable"], true);
    assert_eq!(made["just-flake"]["features"]["images"]["justfile"], made["packages"]["images-just"]);
    assert!(evaluate_module(program, APP, "made").get("just-flake").is_none());
}

/// A folder with the recipes, and with stand-ins for Nix, git and quorate that record their arguments.
fn create_recipe_folder(program: &Path, settings: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let justfile = evaluate_module(program, settings, "made.packages.images-just");
    let quorate = folder.path().join("quorate");
    let justfile = justfile
        .as_str()
        .unwrap()
        .replace("/store/quorate-x86_64-linux/bin/quorate", quorate.to_str().unwrap());
    fs::write(folder.path().join("justfile"), justfile).unwrap();
    for (name, says) in [("nix", "{}"), ("git", "0123456789abcdef"), ("quorate", "")] {
        let script = format!(
            "#!/bin/sh\n{{ printf %s {name}; for word; do printf ' [%s]' \"$word\"; done; echo; }} >> calls\n\
             case \"$*\" in *fail*) exit 1;; esac\necho '{says}'\n"
        );
        fs::write(folder.path().join(name), script).unwrap();
        fs::set_permissions(folder.path().join(name), Permissions::from_mode(0o755)).unwrap();
    }
    folder
}

/// Runs a recipe. Returns whether it succeeded, and the commands that it called.
fn run_recipe(just: &Path, folder: &Path, words: &[&str]) -> (bool, Vec<String>) {
    let calls = folder.join("calls");
    let _ = fs::remove_file(&calls);
    let path = format!("{}:{}", folder.display(), std::env::var("PATH").unwrap());
    let output = clean_command(just).args(words).current_dir(folder).env("PATH", path).output().unwrap();
    let calls = fs::read_to_string(&calls).unwrap_or_default();
    let calls = calls.lines().map(|call| call.replace(&format!("{}/", folder.display()), "")).collect();
    (output.status.success(), calls)
}

fn verify_call(policy: &str, tag: &str) -> String {
    let path = if policy == "quorate.toml" { String::new() } else { format!(" [--policy] [{policy}]") };
    format!("quorate [verify] [--fetch-policy]{path} [ghcr.io/acme/app:{tag}]")
}

fn check_recipes(program: &Path, just: &Path) {
    let folder = create_recipe_folder(program, APP);
    let build = |system: &str| {
        format!("nix [build] [.#imagesBySystem.{system}.\"app\"] [--out-link] [result-{system}]")
    };
    let push = |system: &str, tag: &str| {
        format!(
            "quorate [push] [--platform] [{system}] [--suffix] [arch] [result-{system}] [ghcr.io/acme/app:{tag}]"
        )
    };
    let head = "git [rev-parse] [--verify] [HEAD]".to_owned();
    let candidate = "ghcr.io/acme/app:git-0123456789abcdef";
    let both =
        |of: &dyn Fn(&str) -> String| ARCHITECTURES.map(|(_, system)| [build(system), of(system)]).concat();
    for (words, calls) in [
        (vec!["image-build", "app"], ARCHITECTURES.map(|(_, system)| build(system)).to_vec()),
        (
            vec!["image-digest", "app"],
            both(&|system| format!("quorate [push] [--dry-run] [result-{system}] [ghcr.io/acme/app]")),
        ),
        (vec!["image-push", "app", "pr-7"], both(&|system| push(system, "pr-7"))),
        (
            vec!["image-push", "app"],
            [vec![head.clone()], both(&|system| push(system, "git-0123456789abcdef"))].concat(),
        ),
        (vec!["image-push-all", "pr-7"], both(&|system| push(system, "pr-7"))),
        (
            vec!["image-attest", "app", "aarch64-linux"],
            vec![
                head.clone(),
                build("aarch64-linux"),
                format!(
                    "quorate [attest] [{candidate}] [--platform] [aarch64-linux] [--target] [app-image] \
                     [--result] [result-aarch64-linux]"
                ),
            ],
        ),
        (
            vec!["image-attest", "app", "aarch64-linux", "--ref", "refs/tags/v*"],
            vec![
                head.clone(),
                build("aarch64-linux"),
                format!(
                    "quorate [attest] [{candidate}] [--platform] [aarch64-linux] [--target] [app-image] \
                     [--result] [result-aarch64-linux] [--ref] [refs/tags/v*]"
                ),
            ],
        ),
        (
            vec!["image-promote", "app", "1.4.2"],
            vec![head.clone(), format!("quorate [promote] [--fetch-policy] [{candidate}] [--tag] [1.4.2]")],
        ),
        (
            vec!["image-promote", "app", ""],
            vec![head.clone(), format!("quorate [promote] [--fetch-policy] [{candidate}]")],
        ),
        (vec!["image-verify", "app"], vec![verify_call("quorate.toml", "latest")]),
    ] {
        assert_eq!(run_recipe(just, folder.path(), &words), (true, calls), "{words:?}");
    }
    let (done, calls) = run_recipe(just, folder.path(), &["image-assemble", "app", "pr-7"]);
    assert!(done);
    assert_eq!(calls[0], "nix [eval] [--json] [.#imageManifests.\"app\"]");
    let (call, plan) = calls[1].rsplit_once(" [").unwrap();
    assert_eq!(call, "quorate [assemble] [ghcr.io/acme/app:pr-7] [--plan]");
    assert!(!Path::new(plan.trim_end_matches(']')).exists(), "the plan is left behind: {plan}");

    // The option `policy` reaches the command as one argument.
    let named = APP.replace("enable = true;", "enable = true; policy = \"ci/our policy's.toml\";");
    let folder = create_recipe_folder(program, &named);
    let calls = run_recipe(just, folder.path(), &["image-verify", "app"]).1;
    assert_eq!(calls, [verify_call("ci/our policy's.toml", "latest")]);
    let calls = run_recipe(just, folder.path(), &["image-promote", "app", "", "pr-7"]).1;
    assert_eq!(
        calls,
        ["quorate [promote] [--fetch-policy] [--policy] [ci/our policy's.toml] [ghcr.io/acme/app:pr-7]"]
    );

    // The login of each mode.
    for (mode, words) in [
        ("authMode = \"gcp\";", "[--creds] [gcp] "),
        ("authMode = \"raw\";", "[--creds-env] [CREDS] "),
        (
            "authMode = \"op\"; auth.op = { usernameRef = \"op://v/i/u\"; passwordRef = \"op://v/i/p\"; };",
            "[--creds] [op://v/i/u,op://v/i/p] ",
        ),
    ] {
        let settings = APP.replace("enable = true;", &format!("enable = true; {mode}"));
        let folder = create_recipe_folder(program, &settings);
        let calls = run_recipe(just, folder.path(), &["image-verify", "app"]).1;
        assert_eq!(
            calls,
            [verify_call("quorate.toml", "latest").replace("[verify] ", &format!("[verify] {words}"))]
        );
        // A dry run needs no login.
        let calls = run_recipe(just, folder.path(), &["image-digest", "app"]).1;
        assert_eq!(calls[1], "quorate [push] [--dry-run] [result-x86_64-linux] [ghcr.io/acme/app]");
    }
}

fn promote_in_old_checkout([program, just]: [&Path; 2]) {
    let env = TestEnv::start().with_one_platform();
    let release = env.approved_ref("refs/tags/v1.5.0", "20");

    let settings = APP.replace("ghcr.io", &env.host());
    let recipes = evaluate_module(program, &settings, "made.packages.images-just");
    env.write("justfile", recipes.as_str().unwrap().replace("/store/quorate-x86_64-linux/bin/", ""));
    let run = |line: &str| {
        let mut shell = env.example_command(line);
        shell.env("QUORATE_POLICY", "quorate.toml").env("QUORATE_TRUSTED_ROOT", "root.json");
        ProgramOutput::from_command(&mut shell)
    };
    let promote = format!("'{}' image-promote app latest git-20", just.display());
    let verify = format!("'{}' image-verify app git-20", just.display());

    run_git(env.folder(), &["init", "--quiet", "--initial-branch=main"]);
    run_git(env.folder(), &["add", "quorate.toml", "*.pub"]);
    run_git(env.folder(), &["commit", "--quiet", "--message", "Release"]);
    run(&format!("quorate policy withdraw {} >>quorate.toml", env.reference("git-20"))).exits(0);
    run_git(env.folder(), &["commit", "--quiet", "--all", "--message", "Withdraw"]);
    let forge = tempfile::tempdir().unwrap();
    run_git(forge.path(), &["init", "--quiet", "--bare", "--initial-branch=main"]);
    run_git(env.folder(), &["remote", "add", "origin", forge.path().to_str().unwrap()]);
    run_git(env.folder(), &["push", "--quiet", "origin", "main"]);
    run_git(env.folder(), &["checkout", "--quiet", "HEAD~"]);
    for recipe in [&promote, &verify] {
        let refusal = run(recipe).exits(1).stdout;
        assert!(refusal.contains("withdrawn"), "{refusal}");
    }
    assert_eq!(env.tag_digest("latest"), None);

    run_git(env.folder(), &["branch", "--force", "main", "HEAD"]);
    run_git(env.folder(), &["push", "--quiet", "--force", "origin", "main"]);
    run(&verify).exits(0);
    run(&promote).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(release.digest));
}

fn push_to_two_registries([program, just]: [&Path; 2]) {
    for (mode, registry, pushes_both) in
        [("raw", "r.example/acme", false), ("raw", "ghcr.io/other", true), ("gcp", "r.example/acme", true)]
    {
        let settings = APP.replace("enable = true;", &format!("enable = true; authMode = \"{mode}\";"));
        let web = format!("system: {{ quorate.images.images.web.registry = \"{registry}\";");
        let folder = create_recipe_folder(program, &settings.replace("system: {", &web));
        let has_pushed =
            |calls: &[String], image: &str| calls.iter().any(|call| call.ends_with(&format!("/{image}:a]")));

        let (succeeded, calls) = run_recipe(just, folder.path(), &["image-push-all", "a"]);
        assert_eq!(
            [has_pushed(&calls, "app"), has_pushed(&calls, "web"), succeeded],
            [true, pushes_both, pushes_both],
            "{mode} {registry}"
        );
        assert!(has_pushed(&run_recipe(just, folder.path(), &["image-push", "web", "a"]).1, "web"));
    }
}

/// The real Nix finds the attribute that the recipe passes to it.
fn build_name_with_dot([program, just]: [&Path; 2]) {
    let folder = create_recipe_folder(program, &APP.replace("images.app.", "images.\"my.app\"."));
    let calls = run_recipe(just, folder.path(), &["image-build", "my.app"]).1;
    let installable = calls[0].split(['[', ']']).nth(3).unwrap();

    let flake = folder.path().join("flake");
    fs::create_dir(&flake).unwrap();
    fs::write(
        flake.join("flake.nix"),
        r#"{ outputs = _: { imagesBySystem.x86_64-linux."my.app" = "found"; }; }"#,
    )
    .unwrap();
    let mut nix = nix_command(program, folder.path());
    assert_eq!(run_successfully(nix.args(["eval", "--raw", installable]).current_dir(flake)), b"found");
}

fn check_recipe_quoting(program: &Path, just: &Path) {
    let folder = create_recipe_folder(program, APP);
    let none: Vec<String> = Vec::new();
    for name in ["web", "", "app\"; touch made; \"", "$(touch made)", "a*", "app'"] {
        for recipe in ["image-build", "image-push", "image-verify"] {
            assert_eq!(
                run_recipe(just, folder.path(), &[recipe, name]),
                (false, none.clone()),
                "{recipe} {name:?}"
            );
        }
    }
    for tag in ["a b", "$(touch made)", "`touch made`", "'\"; touch made; #", "{{arch()}}"] {
        let called = run_recipe(just, folder.path(), &["image-verify", "app", tag]).1;
        assert_eq!(called, [verify_call("quorate.toml", tag)]);
    }
    assert!(!folder.path().join("made").exists());
    // If a command fails, the recipe fails.
    assert!(!run_recipe(just, folder.path(), &["image-verify", "app", "fail"]).0);
    assert!(!run_recipe(just, folder.path(), &["image-push-all", "fail"]).0);
}

/// Evaluates the flakes in `examples/jackpkgs` and `examples/nix-seed`.
fn check_example(program: &Path) {
    let example = format!("import {ROOT}/tests/peers/nix/example.nix {ROOT}/examples/jackpkgs/flake.nix");
    let all = evaluate_json(
        program,
        &format!(
            "with {example}; {{ names = builtins.attrNames flake.images; plans = flake.imageManifests; \
             image = flake.images.klotho-aarch64; recipes = made.packages.images-just; }}"
        ),
    );
    assert_eq!(all["names"], json!(["klotho", "klotho-aarch64", "poseidon", "poseidon-aarch64"]));
    assert_eq!(all["image"]["system"], "aarch64-linux");
    assert_eq!(all["image"]["config"]["Entrypoint"], json!(["/bin/klotho"]));
    let plan = json!({
        "version": 1,
        "repository": "us-east1-docker.pkg.dev/addendalabs/yard/poseidon",
        "images": [
            {"system": "x86_64-linux", "suffix": "amd64"},
            {"system": "aarch64-linux", "suffix": "arm64"},
        ],
    });
    assert_eq!(all["plans"]["poseidon"], plan);
    let recipes = all["recipes"].as_str().unwrap();
    assert!(recipes.contains("'promote' '--creds' 'gcp'"), "{recipes}");
    let policy = fs::read_to_string(format!("{ROOT}/examples/jackpkgs/quorate.toml")).unwrap();
    for name in ["klotho", "poseidon"] {
        let repository = format!("repository = {}\n", all["plans"][name]["repository"]);
        let rule = policy.split("[[image]]").find(|rule| rule.contains(&repository)).unwrap();
        assert!(rule.contains(&format!("targets = [\"{name}-image\"]")), "{rule}");
    }

    let seed = format!("import {ROOT}/tests/peers/nix/example.nix {ROOT}/examples/nix-seed/flake.nix");
    let made = "{ names = builtins.attrNames flake.images; plan = flake.imageManifests.nix-seed; }";
    let seed = evaluate_json(program, &format!("with {seed}; {made}"));
    assert_eq!(seed["names"], json!(["nix-seed", "nix-seed-aarch64"]));
    let policy = fs::read_to_string(format!("{ROOT}/examples/nix-seed/quorate.toml")).unwrap();
    assert!(policy.contains(&format!("repository = {}\n", seed["plan"]["repository"])));
}
