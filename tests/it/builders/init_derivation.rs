//! Workflows and flakes as projects write them, and the settings that `init` derives from them.

use std::collections::BTreeMap;

use proptest::prelude::*;
use quorate_init::{
    BuildMethod, DerivedSetting, DockerfileBuild, ExistingCiJobs, Forge, GitTagFormat, PushingLineKind,
    find_flake_images,
};
use quorate_types::oci::NixSystem;

const WORKFLOW: &str = ".github/workflows/ship.yml";
const IMAGE: &str = "ghcr.io/acme/app";

/// A project on github.com with git tags such as `v1.4.2`.
struct Checkout(ExistingCiJobs);

impl Checkout {
    fn with_files(files: &[(&str, &str)]) -> Self {
        let texts = files.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned())).collect();
        let old = ExistingCiJobs::from_ci_files(
            texts,
            &"https://github.com/Acme/app".parse().unwrap(),
            &GitTagFormat::default(),
            None,
        );
        assert_eq!(old.unreadable_files, []);
        Self(old)
    }

    /// A workflow for git tags with one job. Its steps begin on line 6.
    fn with_steps(steps: &str) -> Self {
        Self::with_line_ends(steps, "\n")
    }

    fn with_line_ends(steps: &str, line_end: &str) -> Self {
        let steps: Vec<String> = steps.lines().map(|line| format!("      {line}\n")).collect();
        let head = "on: { push: { tags: ['v*'] } }\njobs:\n  image:\n    runs-on: ubuntu-24.04\n    steps:\n";
        Self::with_files(&[(WORKFLOW, &format!("{head}{}", steps.concat()).replace('\n', line_end))])
    }

    fn list_lines(&self) -> Vec<(usize, PushingLineKind)> {
        let lines = self.0.select_release_jobs(Some(&IMAGE.parse().unwrap())).list_pushing_lines();
        lines.into_iter().map(|(line, kind)| (line.number, kind)).collect()
    }

    /// The suffixes of the systems, and `?` if they have a doubt.
    fn describe_platforms(&self) -> String {
        let DerivedSetting { value, doubt, .. } = self.0.select_release_jobs(None).derive_systems(&[]);
        let suffixes: Vec<&str> = value.iter().map(NixSystem::tag_suffix).collect();
        suffixes.join(",") + if doubt.is_some() { "?" } else { "" }
    }

    fn derive_tag_prefix(&self) -> String {
        self.0.select_release_jobs(None).derive_tag_prefix().value
    }

    fn derive_image(&self) -> String {
        let home = "https://github.com/Acme/app".parse().unwrap();
        self.0.derive_image(Forge::GitHub, &home).unwrap().value.to_string()
    }

    /// The build in a checkout that has every Dockerfile, and this flake. The error has the possible builds.
    fn derive_build(&self, flake: &str) -> Result<DerivedSetting<BuildMethod>, Vec<String>> {
        let images = find_flake_images(&BTreeMap::from([("flake.nix".to_owned(), flake.to_owned())]));
        let at_top = Vec::from_iter(DockerfileBuild::new("Dockerfile", "."));
        self.0
            .select_release_jobs(None)
            .derive_build(&images, &at_top, |path| path.ends_with("Dockerfile").then(String::new))
            .map_err(|unclear| {
                unclear.choices.iter().map(|choice| choice.build.value.to_option().1).collect()
            })
    }
}

#[test]
fn commands_that_push_a_release_tag_are_listed() {
    for command in [
        "docker push IMAGE",
        "sudo docker image push --quiet \"IMAGE:$GITHUB_REF_NAME\"",
        "docker build --push . --tag IMAGE:latest",
        "docker buildx build -o type=image,name=IMAGE:latest,push=true .",
        "docker manifest push --purge IMAGE:latest 2>&1",
        "docker buildx imagetools create -t IMAGE:${GITHUB_REF#refs/tags/v} IMAGE@sha256:1",
        "for tag in edge latest; do podman push app docker://IMAGE:$tag; done",
        "V=${GITHUB_REF##*/}; retry 3 buildah manifest push --all list docker://IMAGE:${V%.*}",
        "nix run nixpkgs#skopeo -- copy --dest-creds a:b docker-archive:result docker://IMAGE:latest",
        "nix run .#image.copyTo -- docker://ghcr.io/${GITHUB_REPOSITORY@L}:latest",
        "crane tag IMAGE:abc latest",
        "regctl image copy IMAGE:abc IMAGE:latest",
        "/kaniko/executor --destination=IMAGE:latest",
        "digest=$(ko build --bare ./cmd/app --tags latest)",
        "ko build --insecure-registry --bare ./cmd/app --tags latest",
    ] {
        let checkout =
            Checkout::with_steps(&format!("- run: |\n\n    true\n    {}", command.replace("IMAGE", IMAGE)));
        assert_eq!(checkout.list_lines(), [(9, PushingLineKind::ReleaseTag)], "{command}");
    }
}

#[test]
fn other_lines_are_not_listed() {
    let steps = "\
- name: Get the latest release notes
  run: npm install -g npm@latest # docker push IMAGE:latest
- run: |
    echo \"docker push IMAGE:latest\"
    cat <<EOF
    docker push IMAGE:latest
    EOF
    docker pull IMAGE:latest && docker buildx imagetools inspect IMAGE:latest
    docker build -t IMAGE:latest .
    docker push IMAGE:$GITHUB_SHA && docker push IMAGE:$GITHUB_REF_NAME-amd64
    docker push localhost:5000/app:latest
    skopeo copy docker://IMAGE:latest docker-daemon:app:latest
    docker buildx imagetools create \\
      --tag IMAGE:latest \\
      IMAGE:latest-amd64
    docker push IMAGE:$(cat VERSION)
- uses: docker/build-push-action@v6
  with: { load: true, tags: 'IMAGE:latest' }
- if: github.event_name == 'pull_request'
  run: docker push IMAGE:latest";
    for line_end in ["\n", "\r\n", "\r"] {
        let lines = Checkout::with_line_ends(&steps.replace("IMAGE", IMAGE), line_end).list_lines();
        assert_eq!(
            lines,
            [(19, PushingLineKind::ReleaseTag), (21, PushingLineKind::UnknownTag)],
            "{line_end:?}"
        );
    }
}

#[test]
fn the_rules_of_the_metadata_action_are_listed() {
    let steps = "\
- id: meta
  uses: docker/metadata-action@v5
  with:
    images: ghcr.io/${{ github.repository }}
    tags: |
      type=sha
      type=semver,pattern=v{{version}}
      type=semver,pattern=v{{major}}
      type=raw,value=edge
- uses: docker/build-push-action@v6
  with:
    push: ${{ github.event_name != 'pull_request' }}
    tags: ${{ steps.meta.outputs.tags }}";
    let checkout = Checkout::with_steps(steps);
    let versions = [(12, PushingLineKind::ReleaseTag), (13, PushingLineKind::ReleaseTag)];
    assert_eq!(checkout.list_lines(), [&[(7, PushingLineKind::ReleaseTag)], &versions[..]].concat());
    assert_eq!((checkout.derive_image(), checkout.derive_tag_prefix()), (IMAGE.to_owned(), "v".to_owned()));
    let without_latest = steps.replace("value=edge", "value=edge\n    flavor: latest=false");
    assert_eq!(Checkout::with_steps(&without_latest).list_lines(), versions);
    assert_eq!(Checkout::with_steps(&steps.replace("push: $", "load: $")).list_lines(), []);
}

#[test]
fn platforms_are_narrowed_only_on_clear_evidence() {
    let action = "- uses: docker/build-push-action@v6\n  with:\n    push: true\n    platforms:";
    for (steps, platforms) in [
        ("- run: docker build -t a/b . && docker push a/b", "amd64"),
        (&format!("{action} linux/arm64"), "arm64"),
        (&format!("{action} |\n      linux/amd64\n      linux/arm/v7"), "amd64,armv7"),
        (
            &format!("{action} ${{{{ env.ALL }}}}\n  env: {{ ALL: 'linux/amd64, linux/arm64/v8' }}"),
            "amd64,arm64",
        ),
        (&format!("{action} ${{{{ vars.PLATFORMS }}}}"), "amd64,arm64?"),
        (&format!("{action} linux/amd64,windows/amd64"), "amd64?"),
        ("- run: docker build -t a/b . && docker manifest push a/b", "amd64,arm64?"),
        ("- uses: docker/setup-qemu-action@v3\n- run: docker build --push -t a/b $OPTIONS .", "amd64,arm64?"),
        (
            "- uses: docker/setup-qemu-action@v3\n- run: docker build --push -t a/b --platform amd64 .",
            "amd64",
        ),
        ("- uses: docker/bake-action@v6\n  with: { push: true }", "amd64,arm64?"),
        ("- run: skopeo copy docker-archive:result docker://a/b:1", "amd64,arm64?"),
        ("- run: make push-image", "amd64,arm64?"),
        ("- run: nix build .#oci .#oci-cross-aarch64-linux && crane push result a/b", "amd64,arm64"),
        // A job that pushes nothing is a test.
        ("- run: docker build .", "amd64,arm64"),
    ] {
        assert_eq!(Checkout::with_steps(steps).describe_platforms(), platforms, "{steps}");
    }
}

#[test]
fn a_release_is_told_from_tests_and_nightly_builds() {
    let job = |event: &str, platforms: &str| {
        format!(
            "on: {event}\njobs:\n  a:\n    steps:\n      - run: docker buildx build --push --platform {platforms} -t acme/app:edge ."
        )
    };
    let (review, nightly) = (job("[pull_request]", "s390x"), job("{ push: { branches: [main] } }", "amd64"));
    let release = job("{ release: { types: [published] } }", "amd64,arm64");
    let files =
        [(".github/workflows/a.yml", &*review), (".github/workflows/b.yml", &nightly), (WORKFLOW, &release)];
    assert_eq!(Checkout::with_files(&files).describe_platforms(), "amd64,arm64");
    assert_eq!(Checkout::with_files(&files[..2]).describe_platforms(), "amd64");
    assert_eq!(Checkout::with_files(&files).derive_image(), "docker.io/acme/app");
    assert!(Checkout::with_files(&files[..1]).0.is_empty());
}

#[test]
fn values_pass_through_calls_matrices_and_outputs() {
    let caller = "\
on: { push: { tags: ['v*'] } }
jobs:
  images:
    uses: ./.github/workflows/images.yml
    with: { systems: \"['x86_64-linux', 'riscv64-linux']\", image: quay.io/acme/app }";
    let called = "\
on: workflow_call
jobs:
  name:
    outputs:
      tag: ${{ steps.name.outputs.tag }}
    steps:
      - id: name
        run: echo \"tag=${GITHUB_REF#refs/tags/}\" >> \"$GITHUB_OUTPUT\"
  each:
    strategy:
      matrix:
        system: ${{ fromJson(inputs.systems) }}
    steps:
      - run: nix build .#packages.${{ matrix.system }}.docker .#packages.${{ matrix.system }}.push-docker
  all:
    needs: [name, each]
    steps:
      - run: docker manifest push ${{ inputs.image }}:${{ needs.name.outputs.tag }}";
    let checkout = Checkout::with_files(&[(WORKFLOW, caller), (".github/workflows/images.yml", called)]);
    assert_eq!(checkout.describe_platforms(), "amd64,riscv64");
    assert_eq!(
        (checkout.derive_image(), checkout.derive_tag_prefix()),
        ("quay.io/acme/app".to_owned(), "v".to_owned())
    );
    assert_eq!(checkout.derive_build("").unwrap().value.flake_outputs().unwrap().to_option_value(), "docker");
    assert_eq!(checkout.list_lines(), [(18, PushingLineKind::ReleaseTag)]);
}

#[test]
fn jobs_of_gitlab_inherit_scripts_and_variables() {
    let pipeline = "\
variables: { IMAGE: ghcr.io/acme/app }
.login: &login [docker login]
.image:
  script:
    - *login
    - docker buildx build --push --platform linux/$ARCH -t $IMAGE:$TAG .
release:
  extends: .image
  variables: { TAG: $CI_COMMIT_TAG }
  parallel: { matrix: [{ ARCH: [amd64, s390x] }] }
  rules: [{ if: $CI_COMMIT_TAG }]
review:
  extends: .image
  variables: { ARCH: arm64 }
  only: [merge_requests]";
    let checkout = Checkout::with_files(&[(".gitlab-ci.yml", pipeline)]);
    assert_eq!(
        (checkout.describe_platforms(), checkout.derive_tag_prefix()),
        ("amd64,s390x".to_owned(), "v".to_owned())
    );
    assert_eq!(checkout.list_lines(), [(6, PushingLineKind::ReleaseTag)]);
}

/// The lines of the build script that differ between projects.
fn list_script_settings(build: &BuildMethod) -> Vec<String> {
    let BuildMethod::Dockerfile(build) = build else { panic!("{build:?}") };
    let is_setting = |line: &&str| {
        ["dockerfile=", "context=", "set --", "    --opt \"build-arg:A", "    --opt \"build-arg:V"]
            .iter()
            .any(|start| line.starts_with(start))
    };
    build.render_script(&GitTagFormat::default()).lines().filter(is_setting).map(str::to_owned).collect()
}

#[test]
fn the_build_is_the_build_of_the_old_jobs() {
    let build = "- run: docker build --push -t a/b -f ./web/Dockerfile --target run --build-arg A=1 --build-arg V=$GITHUB_SHA --build-arg N=$GITHUB_RUN_ID web/";
    let DerivedSetting { value, source, doubt } = Checkout::with_steps(build).derive_build("").unwrap();
    let source = source.to_string();
    let settings = [
        "dockerfile=web/Dockerfile",
        "context=web",
        r"set -- --opt target=run \",
        r#"    --opt "build-arg:A=1" \"#,
        r#"    --opt "build-arg:V=${commit}""#,
    ];
    assert_eq!(list_script_settings(&value), settings);
    assert_eq!(source, format!("from {WORKFLOW}:6"));
    assert!(doubt.unwrap().contains("labels: N"));

    // Text of a workflow never becomes code in the script.
    for hostile in ["-f '$(id)/Dockerfile' .", "--target 'a;id' .", "'`id`'"] {
        let derived =
            Checkout::with_steps(&format!("- run: docker build --push {hostile}")).derive_build("").unwrap();
        assert_eq!(
            list_script_settings(&derived.value),
            ["dockerfile=Dockerfile", "context=.", "set --"],
            "{hostile}"
        );
        assert!(derived.doubt.is_some(), "{hostile}");
    }
    let two = Checkout::with_steps("- run: docker build --push a\n- run: docker build --push b");
    assert_eq!(two.derive_build("").unwrap_err(), ["a/Dockerfile", "b/Dockerfile"]);
    let script = Checkout::with_steps("- run: nix run .#publish-images");
    assert_eq!(
        script.derive_build("a-image = 1; b-image = 2;").unwrap_err(),
        ["a-image", "b-image", "Dockerfile"]
    );
    assert_eq!(script.list_lines(), [(6, PushingLineKind::UnknownTag)]);
}

#[test]
fn hostile_files_are_bounded() {
    let aliases = (1..40).map(|level| format!("a{level}: &a{level} [*a{0}, *a{0}]\n", level - 1));
    let bomb = format!("a0: &a0 x\n{}", aliases.collect::<Vec<_>>().concat());
    for text in [bomb, "[".repeat(10_000), "a: [".to_owned()] {
        let home = "https://github.com/acme/app".parse().unwrap();
        let old = ExistingCiJobs::from_ci_files(
            BTreeMap::from([(WORKFLOW.to_owned(), text)]),
            &home,
            &GitTagFormat::default(),
            None,
        );
        assert_eq!(old.unreadable_files.len(), 1);
    }
    let script =
        format!("A=a; A=b; {} B={}; docker push a/b:$A", "A=$A$A; ".repeat(5000), "${A:-".repeat(5000));
    Checkout::with_steps(&format!("- run: {script}"));
    let calls_itself =
        format!("on: push\njobs:\n  a: {{ uses: ./{WORKFLOW} }}\n  b: {{ uses: ./{WORKFLOW} }}");
    assert!(Checkout::with_files(&[(WORKFLOW, &calls_itself)]).0.is_empty());
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_script_causes_a_panic(
        script in r#"(\PC|docker push |docker build |nix build |A=|\$A|\$\{A[#%/:]|\$\{\{|\$\(echo |<<|[ "'\\(){};#\n])*"#
    ) {
        let checkout = Checkout::with_steps(&format!("- run: {}", serde_json::Value::from(script)));
        checkout.list_lines();
        checkout.describe_platforms();
    }
}

fn find_names(files: &[(&str, &str)]) -> Vec<String> {
    let files = files.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned())).collect();
    find_flake_images(&files)
        .iter()
        .map(|image| format!("{} {}", image.package.as_str(), image.line))
        .collect()
}

#[test]
fn an_image_is_found_in_each_usual_form() {
    let found = |flake| find_names(&[("flake.nix", flake)]);
    for flake in [
        "packages.x86_64-linux.app-image = x;\npackages.aarch64-linux.app-image = x;",
        "  app-image = pkgs.dockerTools.buildImage { name = \"app\"; };\n  # other-image = 1;",
        "{ app-image = 1; }",
        "packages.x86_64-linux = { app-image = 1; app-image-debug = buildImage { }; default = app-image; };",
        "perSystem = _: { quorate.images = { images.app = { packages = [ app ]; }; }; };",
    ] {
        assert!(found(flake).contains(&"app-image flake.nix:1".to_owned()), "{flake}");
    }
    for flake in ["", "\"${name}-image\" = 1;", "image = 1;", "# app-image = 1"] {
        assert_eq!(found(flake), [""; 0], "{flake}");
    }
}

#[test]
fn an_image_can_have_any_name() {
    let flake = r#"{ outputs = { self, nixpkgs }: eachSystem (system: let
        inherit (n2c.packages.${system}.nix2container) buildImage;
        wrap = program: buildImage { name = "a;b"; };
        site = with pkgs; dockerTools.streamLayeredImage { fromImage = buildImage { }; };
      in {
        packages.${system} = {
          app = stdenv.mkDerivation { script = ''fake = buildImage; ''${x} ${"}"}''; };
          inherit site;
          "oci" = wrap app;
          worker = pkgs.callPackage ./nix/container.nix { };
          upload = writeShellScript "upload" site;
        };
        checks.boots = buildImage { };
      }); }"#;
    let files = [
        ("flake.nix", flake),
        ("nix/container.nix", "{ dockerTools }: dockerTools.buildLayeredImage { name = \"w\"; }"),
        ("nix/part.nix", "{ perSystem = _: { packages.docker = dockerTools.buildImage { }; }; }"),
        ("nix/test.nix", "{ nodes.machine.imageFile = dockerTools.buildImage { }; }"),
    ];
    let expected = ["site flake.nix:8", "oci flake.nix:9", "worker flake.nix:10", "docker nix/part.nix:1"];
    assert_eq!(find_names(&files), expected);
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_flake_causes_a_panic(text in r#"(\PC|let |in |inherit |buildImage|''|\$\{|[="';:{}\\#\n])*"#) {
        find_names(&[("flake.nix", &text)]);
    }
}
