# The pure functions of the flake module. They take plain values and need no nixpkgs, so tests can evaluate this file
# directly.
let
  inherit (builtins)
    attrNames
    concatMap
    concatStringsSep
    elem
    filter
    foldl'
    hasAttr
    head
    length
    listToAttrs
    mapAttrs
    match
    replaceStrings
    split
    ;

  # The tag suffix of each system, as in crates/types/src/oci/platform.rs. Any other system is an error.
  suffixes = {
    x86_64-linux = "amd64";
    aarch64-linux = "arm64";
    armv7l-linux = "armv7";
    armv6l-linux = "armv6";
    i686-linux = "386";
    riscv64-linux = "riscv64";
    powerpc64le-linux = "ppc64le";
    s390x-linux = "s390x";
    loongarch64-linux = "loong64";
  };

  refuse = why: throw "quorate.images: ${why}";

  # Quotes any text as one shell word in a recipe of just.
  quote = text: "'" + replaceStrings [ "'" "{{" ] [ "'\\''" "{{{{" ] text + "'";

  duplicates = list: filter (one: length (filter (other: other == one) list) > 1) list;
in
rec {
  inherit suffixes;

  # The file that `quorate promote` reads if no option names a policy.
  defaultPolicy = "quorate.toml";

  # The tag suffix of a system.
  suffix =
    system:
    suffixes.${system}
      or (refuse "`${system}` is not a system of container images; use one of ${concatStringsSep ", " (attrNames suffixes)}");

  # Returns the systems unchanged. Fails if the list is empty, or if a system is unknown or repeated.
  checkSystems =
    systems:
    if systems == [ ] then
      refuse "`linuxSystems` is empty"
    else if duplicates systems != [ ] then
      refuse "`linuxSystems` names `${head (duplicates systems)}` twice"
    else
      filter (system: suffix system != "") systems;

  # The full repository name of an image. The image's own registry overrides the default registry.
  repository =
    {
      name,
      registry ? null,
      defaultRegistry ? null,
    }:
    let
      host = if registry != null then registry else defaultRegistry;
    in
    if host == null then
      refuse "the image `${name}` has no registry: set `quorate.images.registry`, or `registry` of the image"
    else if match "[a-z0-9]+([._-]+[a-z0-9]+)*" name == null then
      refuse "`${name}` is not a valid image name: use lower-case letters and digits, separated by `.`, `_` or `-`"
    else
      "${host}/${name}";

  # The plan for `quorate assemble --plan`.
  plan =
    { repository, systems }:
    {
      version = 1;
      inherit repository;
      images = map (system: {
        inherit system;
        suffix = suffix system;
      }) (checkSystems systems);
    };

  # { SYSTEM = { NAME = repository; }; } -> { NAME = plan; }
  plans =
    { systems, repositories }:
    mapAttrs (
      name: _:
      let
        having = filter (system: hasAttr name repositories.${system}) systems;
        named = map (system: repositories.${system}.${name}) having;
      in
      if filter (other: other != head named) named != [ ] then
        refuse "`${name}` has different repositories on different systems: ${concatStringsSep ", " named}"
      else
        plan {
          repository = head named;
          systems = having;
        }
    ) (foldl' (all: system: all // repositories.${system}) { } systems);

  # { SYSTEM = { NAME = image; }; } -> { NAME = image; }: images of the first system keep their names.
  # Images of other systems get a suffix, as in `NAME-aarch64`.
  flatten =
    { systems, imagesBySystem }:
    let
      first = head systems;
      named =
        system: name: if system == first then name else "${name}-${head (split "-" system)}";
      all = concatMap (
        system:
        map (name: {
          name = named system name;
          value = imagesBySystem.${system}.${name};
        }) (attrNames imagesBySystem.${system})
      ) systems;
      repeatedNames = duplicates (map (image: image.name) all);
    in
    if repeatedNames != [ ] then
      refuse "two images would be `images.${head repeatedNames}`; give one another name"
    else
      listToAttrs all;

  # { NAME = image; } -> { NAME-image = image; }: images as packages, by the names that CI jobs build.
  imagePackages =
    images:
    listToAttrs (
      map (name: {
        name = "${name}-image";
        value = images.${name};
      }) (attrNames images)
    );

  # One layer for each package, without the store paths of earlier layers.
  foldImageLayers =
    buildLayer: base: packages:
    layered buildLayer base (map (copyToRoot: { inherit copyToRoot; }) packages);

  # The layers of a seed: its tools, the sources for the evaluation of the flake, and the dependencies of `builds`. The
  # build results and the flake itself are left out, so that changes to them change no layer. `without` removes paths
  # from the references of a derivation.
  seedLayers =
    { buildLayer, without }:
    {
      flake,
      tools,
      sources,
      builds,
    }:
    let
      buildOutputs = concatMap outputs builds;
      list = value: if builtins.isList value then value else [ value ];
      # The sources that come with the checkout. Fetched sources stay in the seed.
      localSources = build: filter (source: source != null && !(source ? outputHash)) (list (build.src or [ ]) ++ list (build.srcs or [ ]));
      dependencyLayer =
        build:
        let
          rest = without (inputs build) {
            unwanted = [ (text (root flake)) ] ++ map text (localSources build) ++ buildOutputs;
            closed = concatMap outputs (filter forbidden (ingredients build));
          };
        in
        {
          deps = [ rest ];
          ignore = rest;
          maxLayers = if length builds > 100 then 1 else 100 / length builds;
        };
    in
    layered buildLayer [ ] (
      [ { deps = tools; } ] ++ (if sources == [ ] then [ ] else [ { deps = sources; } ]) ++ map dependencyLayer builds
    );

  # Builds a list of layers. Each layer leaves out the store paths of earlier layers.
  layered =
    buildLayer:
    foldl' (
      layers: layer:
      layers
      ++ [
        # The image lists all layers. Nested layers would repeat them, and double the list with each layer.
        (buildLayer (layer // { inherit layers; }) // { nestedLayers = [ ]; })
      ]
    );

  # A derivation that refers to all dependencies of a build. `inputDerivation` of nixpkgs lacks the dependencies in `env`.
  inputs =
    build:
    if build ? imageTag then
      refuse "`${build.name}` is an image, and refers to all its contents: list its packages in `of` instead"
    else
    derivation (
      removeAttrs build.drvAttrs [
        "allowedReferences"
        "allowedRequisites"
        "disallowedReferences"
        "disallowedRequisites"
        "outputChecks"
        "outputHash"
        "outputHashAlgo"
        "outputHashMode"
      ]
      // (build.inputDerivation
        or (refuse "`${build.name}` has no `inputDerivation`: a seed only supports packages that `stdenv.mkDerivation` makes")
      ).drvAttrs
      # `inputDerivation` only records shell variables, and nested lists do not become variables.
      // (if build.drvAttrs.__structuredAttrs or false then { all = builtins.toJSON build.drvAttrs; } else { })
    );

  # A path as a string without context, so that using it builds nothing.
  text = path: builtins.unsafeDiscardStringContext "${path}";
  outputs = package: map (output: text package.${output}) (package.outputs or [ "out" ]);

  # The direct and indirect build inputs of a package.
  ingredients =
    build:
    let
      named =
        package:
        map
          (package: {
            key = text package;
            inherit package;
          })
          (
            filter (input: input ? outPath) (
              concatMap (list: package.${list} or [ ]) [
                "buildInputs"
                "nativeBuildInputs"
                "propagatedBuildInputs"
                "propagatedNativeBuildInputs"
              ]
            )
          );
    in
    map (found: found.package) (
      builtins.genericClosure {
        startSet = named build;
        operator = found: named found.package;
      }
    );

  # Whether the licence in `meta` forbids redistribution of a package.
  forbidden =
    package:
    let
      licenses = package.meta.license or [ ];
      closed =
        license:
        if license ? licenses then
          (if license.operator or "AND" == "OR" then builtins.all else builtins.any) closed license.licenses
        else if license ? license then
          closed license.license
        else
          !(license.redistributable or license.free or true);
    in
    builtins.any closed (if builtins.isList licenses then licenses else [ licenses ]);

  # The root of a flake's source tree. The flake may be in a subfolder.
  root = flake: (flake.sourceInfo or flake).outPath;

  # The sources of all direct and indirect inputs of a flake, without duplicates. An input may be the flake itself.
  sources =
    flake:
    let
      collect =
        above: flake:
        concatMap (
          input:
          let
            path = text (root input);
          in
          if elem path above then
            [ ]
          else
            [
              {
                name = baseNameOf path;
                value = root input;
              }
            ]
            ++ collect (above ++ [ path ]) input
        ) (builtins.attrValues (flake.inputs or { }));
    in
    builtins.attrValues (listToAttrs (collect [ (text (root flake)) ] flake));

  # Merges images and seeds. Fails if an image and a seed have the same name.
  together =
    { images, seeds }:
    let
      both = filter (name: hasAttr name images) (attrNames seeds);
    in
    if both == [ ] then
      images // seeds
    else
      refuse "`${head both}` is an image and a seed; give one another name";

  # Returns the packages of an image. Fails if the common layer also has one of them.
  ownPackages =
    {
      name,
      common,
      packages,
    }:
    let
      shared = filter (package: elem (toString package) (map toString common)) packages;
    in
    if shared == [ ] then
      packages
    else
      refuse "`${name}` has packages that are in `commonPackages` already: ${
        concatStringsSep ", " (map (package: package.name or (toString package)) shared)
      }; list each package only once";

  # The image configuration (image-spec, `config.md`). Empty fields are left out.
  imageConfig =
    {
      entrypoint,
      cmd,
      env,
      workingDir,
      user,
      labels,
      certificates,
    }:
    let
      hasCertificates = filter (pair: match "SSL_CERT_FILE=.*" pair != null) env != [ ];
      given = {
        Entrypoint = entrypoint;
        Cmd = cmd;
        Env = env ++ (if hasCertificates then [ ] else [ "SSL_CERT_FILE=${certificates}" ]);
        WorkingDir = workingDir;
        User = user;
        Labels = labels;
      };
      set = filter (key: !(elem given.${key} [ null [ ] "" { } ])) (attrNames given);
    in
    listToAttrs (
      map (name: {
        inherit name;
        value = given.${name};
      }) set
    );

  # The labels of an image. Its own labels override the common labels, and both override the revision.
  imageLabels =
    {
      revision,
      labels,
      own,
    }:
    (if revision == null then { } else { "org.opencontainers.image.revision" = revision; })
    // labels
    // own;

  # The options that pass the registry login to quorate.
  credentials =
    {
      mode,
      usernameRef ? null,
      passwordRef ? null,
    }:
    {
      # quorate uses `GITHUB_TOKEN` for ghcr.io without an option.
      ghcr = [ ];
      gcp = [
        "--creds"
        "gcp"
      ];
      op =
        if usernameRef == null || passwordRef == null then
          refuse "`authMode = \"op\"` needs `auth.op.usernameRef` and `auth.op.passwordRef`"
        else
          [
            "--creds"
            "${usernameRef},${passwordRef}"
          ];
      # The caller of the recipe sets the variable. Other users of the machine could read an argument.
      raw = [
        "--creds-env"
        "CREDS"
      ];
    }
    .${mode} or (refuse "`authMode` is ghcr, gcp, op or raw, not `${mode}`");

  # The recipes, for just. `repositories` is { NAME = repository; }, `program` the path of quorate.
  # `registry` is the default registry. User input reaches the shell only through variables, never as script text.
  justfile =
    {
      repositories,
      systems,
      credentials,
      policy,
      program,
      registry ? null,
    }:
    let
      names = attrNames repositories;
      quorate = verb: concatStringsSep " " (map quote ([ program ] ++ [ verb ] ++ credentials));
      recipe =
        doc: header: lines:
        concatStringsSep "\n" (
          [
            "# ${doc}"
            "${header}:"
            "    #!/usr/bin/env bash"
            "    set -euo pipefail"
          ]
          ++ map (line: "    ${line}") lines
        );
      find = [
        "case \"$name\" in"
      ]
      ++ map (name: "  ${quote name}) repository=${quote repositories.${name}} ;;") names
      ++ [
        "  *) echo \"error: there is no image $name\" >&2; exit 2 ;;"
        "esac"
      ];
      # The checkout of a release has an old policy, so the recipes read the default branch.
      ifOtherPolicy = text: if policy == defaultPolicy then "" else text;
      judge = verb: "unset QUORATE_POLICY; ${quorate verb} --fetch-policy${ifOtherPolicy " --policy ${quote policy}"}";
      # The options of the caller override these variables.
      attest = ifOtherPolicy "QUORATE_POLICY=${quote policy} QUORATE_FETCH_POLICY=true " + quorate "attest";

      # The modes `raw` and `op` have one login for any host. With several hosts, it is that of the default registry.
      host = path: head (split "/" path);
      hosts = map (name: host repositories.${name}) names;
      hasOneLogin = credentials != [ ] && !(elem "gcp" credentials);
      lacksLogin =
        name:
        hasOneLogin
        && builtins.any (other: other != head hosts) hosts
        && (registry == null || host repositories.${name} != host registry);
      pushWithOthers =
        name:
        if lacksLogin name then
          "echo ${quote "error: ${name} is not pushed, because the login may be for another registry. Run `just image-push ${name}` with the login for ${host repositories.${name}}"} >&2; failed=1"
        else
          "{{quote(just_executable())}} -f {{quote(justfile())}} image-push ${quote name} \"$tag\" || failed=1";

      # Nix splits an attribute path at each dot outside quotes.
      attribute = "\\\"$name\\\"";
      candidate = [ "tag=\${tag:-git-$(git rev-parse --verify HEAD)}" ];
      build = system: "nix build \".#imagesBySystem.${system}.${attribute}\" --out-link \"result-${system}\"";
      each = line: concatMap (system: [ (build system) ] ++ line system) (checkSystems systems);
    in
    concatStringsSep "\n\n" [
      (recipe "Build an image for every system, as result-SYSTEM" "image-build $name" (
        find ++ each (_: [ ])
      ))
      (recipe "Print the digests that the image will have after a push" "image-digest $name" (
        find
        # This contacts no registry, and needs no login.
        ++ each (system: [ "${quote program} push --dry-run \"result-${system}\" \"$repository\"" ])
      ))
      (recipe "Push an image for every system, as TAG-ARCHITECTURE. The default TAG is git-COMMIT"
        "image-push $name $tag=\"\""
        (
          find
          ++ candidate
          ++ each (system: [
            "${quorate "push"} --platform ${system} --suffix arch \"result-${system}\" \"$repository:$tag\""
          ])
        )
      )
      (recipe "Push all images, and continue after a failure" "image-push-all $tag=\"\"" (
        [ "failed=0" ]
        ++ map pushWithOthers names
        ++ [ "exit \"$failed\"" ]
      ))
      (recipe "Assemble the images of all systems into one index" "image-assemble $name $tag=\"\"" (
        find
        ++ candidate
        ++ [
          "plan=$(mktemp)"
          "trap 'rm -f \"$plan\"' EXIT"
          "nix eval --json \".#imageManifests.${attribute}\" > \"$plan\""
          "${quorate "assemble"} \"$repository:$tag\" --plan \"$plan\""
        ]
      ))
      (recipe "Attest the image of one system. QUORATE_BUILDER and QUORATE_KEY select the builder. OPTIONS, such as --ref, go to attest"
        "image-attest $name $system $tag=\"\" *$options"
        (
          find
          ++ [
            # No tag begins with a dash.
            "if [[ $tag == -* ]]; then options=\"$tag $options\" tag=; fi"
            "read -ra more <<<\"$options\""
          ]
          ++ candidate
          ++ [
            "nix build \".#imagesBySystem.$system.${attribute}\" --out-link \"result-$system\""
            # The target equals the target in the vote of a CI job that builds the package.
            "${attest} \"$repository:$tag\" --platform \"$system\" --target \"$name-image\" --result \"result-$system\" \${more[@]+\"\${more[@]}\"}"
          ]
        )
      )
      (recipe "Move the tag TO to the candidate, if the candidate has a quorum. With an empty TO, the tag rules of the policy apply"
        "image-promote $name $to=\"latest\" $tag=\"\""
        (find ++ candidate ++ [ "${judge "promote"} \"$repository:$tag\" \${to:+--tag \"$to\"}" ])
      )
      (recipe "Verify a release" "image-verify $name $tag=\"latest\"" (
        find ++ [ "${judge "verify"} \"$repository:$tag\"" ]
      ))
    ]
    + "\n";
}
