# A flake-parts module that provides images, plans for their indexes, and recipes to release them. docs/reference/nix-module.md lists
# every option.
{ quorate, nix2container }:
{
  self,
  config,
  lib,
  flake-parts-lib,
  withSystem,
  ...
}:
let
  inherit (lib) mkOption types;
  pure = import ./lib.nix;
  cfg = config.quorate.images;
  systems = pure.checkSystems cfg.linuxSystems;

  repositories = lib.mapAttrs (
    _: image:
    pure.repository {
      inherit (image) name registry;
      defaultRegistry = cfg.registry;
    }
  );

  option =
    type: default: description:
    mkOption { inherit type default description; };

  imageOptions =
    { name, config, ... }:
    {
      options = {
        name = option types.str name "The last part of the repository name.";
        registry = option (types.nullOr types.str) null "The registry of this image, instead of `quorate.images.registry`.";
        packages = option (types.listOf types.package) [ ] "The packages of the image, one layer each. Their files are linked at the root of the image.";
        entrypoint = option (types.listOf types.str) [ ] "The entrypoint of the image.";
        cmd = option (types.listOf types.str) [ ] "The default arguments of the entrypoint.";
        env = option (types.listOf types.str) [ ] "Environment variables, as `NAME=value`. `SSL_CERT_FILE` is added if it is missing.";
        workingDir = option types.str "/workspace" "The working directory of the container.";
        user = option (types.nullOr types.str) null "The user that runs the container.";
        labels = option (types.attrsOf types.str) { } "The labels of this image. They override `quorate.images.labels`.";
        tag = option types.str "latest" "The tag for local use (`copyToPodman`). Nothing is pushed under this tag.";
        extraLayers = option (types.listOf types.unspecified) [ ] "Additional layers, made by `buildLayer`.";
        fromImage = option types.unspecified null "The base image, made by `pullImage`.";
        skipCommonLayer = option types.bool (config.fromImage != null) "Whether to leave out `commonPackages`.";
      };
    };

  seedOptions =
    { name, ... }:
    {
      options = {
        name = option types.str name "The last part of the repository name.";
        registry = option (types.nullOr types.str) null "The registry of this image, instead of `quorate.images.registry`.";
        of = option (types.listOf types.package) [ ] "The packages, checks or shells to build inside the seed.";
        packages = option (types.nullOr (types.listOf types.package)) null "The tools of the seed. `null` selects Nix, git, a shell and quorate.";
        sources = option (types.nullOr (
          types.listOf types.unspecified
        )) null "The sources for the evaluation of the flake. `null` selects all direct and indirect inputs.";
        nixConf = option types.lines "" "Additional lines for `nix.conf`.";
        labels = option (types.attrsOf types.str) { } "The labels of this image. They override `quorate.images.labels`.";
        tag = option types.str "latest" "The tag for local use (`copyToPodman`). Nothing is pushed under this tag.";
      };
    };

  # The images and seeds. Each has its own repository.
  released = config: pure.together { inherit (config.quorate.images) images seeds; };

  labels =
    own:
    pure.imageLabels {
      revision = if cfg.addRevisionLabel then self.rev or self.dirtyRev or null else null;
      inherit (cfg) labels;
      inherit own;
    };

  # A tree of real folders with a link to each file of a package. nix2container moves this tree to `/`, and the package
  # stays in the store, where its wrappers look for it.
  #
  # A link to a folder would replace the folder of an earlier layer, so the first three levels have none. Deeper links
  # stay, because they can form cycles, as in `node_modules`.
  linkAtRoot =
    pkgs: package:
    pkgs.runCommand "root-links" { inherit package; } ''
      link_files() { cp --recursive --symbolic-link --no-preserve=mode --no-target-directory "$1" "$2"; }
      mkdir "$out"
      if [ -d "$package" ]; then link_files "$(realpath "$package")" "$out"; fi
      rm -rf "$out/nix-support"
      for level in 1 2 3; do
        find "$out" -mindepth $level -maxdepth $level -type l -xtype d -print0 >links
        while IFS= read -r -d "" link; do
          folder=$(realpath "$link")
          if [[ $folder == "$NIX_STORE"/* ]]; then
            rm "$link"
            link_files "$folder" "$link"
          fi
        done <links
      done
    '';

  # The flakes of quorate and nix2container have packages for the usual systems only.
  programFor =
    pkgs: system:
    quorate.packages.${system}.default or (pkgs.callPackage ./package.nix {
      inherit (import ./rust.nix pkgs) rustPlatform;
      sourceCommit = quorate.rev or "";
    });
  nix2containerFor =
    pkgs: system:
    (cfg.nix2containerInput.packages.${system} or (import cfg.nix2containerInput { inherit pkgs; }))
    .nix2container;

  # The root file system of a seed: its tools and the Nix settings. A container has no build users, and cannot create a
  # sandbox.
  seedRoot =
    pkgs: seed: tools:
    let
      settings =
        pkgs.runCommand "seed-settings"
          {
            conf = ''
              experimental-features = nix-command flakes
              build-users-group =
              sandbox = false
              ${seed.nixConf}
            '';
            passwd = "root:x:0:0::/root:/bin/sh\n";
          }
          ''
            mkdir -p $out/etc/nix $out/root $out/tmp
            printf %s "$conf" >$out/etc/nix/nix.conf
            printf %s "$passwd" >$out/etc/passwd
            # The checkout belongs to a user outside the container.
            printf '[safe]\n\tdirectory = *\n' >$out/root/.gitconfig
          '';
    in
    {
      copyToRoot = [
        (pkgs.buildEnv {
          name = "seed-tools";
          paths = tools;
          pathsToLink = [ "/bin" ];
          ignoreCollisions = true;
        })
        settings
      ];
      perms = [
        {
          path = settings;
          regex = "/tmp$";
          mode = "1777";
        }
      ];
    };

  seedTools =
    pkgs: seed:
    if seed.packages != null then
      seed.packages
    else
      [
        pkgs.bashInteractive
        pkgs.cacert
        pkgs.coreutils
        pkgs.gitMinimal
        pkgs.gnutar
        pkgs.gzip
        pkgs.nix
        (programFor pkgs pkgs.stdenv.hostPlatform.system)
      ];

  # A derivation with the references of `inputs`, except for the `unwanted` and `closed` paths. The licences of `closed`
  # paths forbid redistribution, so the build fails if a remaining path needs one of them.
  without =
    pkgs: inputs:
    { unwanted, closed }:
    pkgs.runCommand "seed-inputs"
      {
        __structuredAttrs = true;
        exportReferencesGraph.graph = [ inputs ];
        inherit unwanted closed;
        inputs = "${inputs}";
        nativeBuildInputs = [ pkgs.jq ];
      }
      ''
        jq -r '
          . as $all | (.unwanted + .closed + [.inputs]) as $no
          | (.graph[] | select(.path != $all.inputs and (.path | IN(($all.closed + $all.unwanted)[]) | not))
            | .path as $path | .references[] | select(IN($all.closed[]))
            | error("\($path) needs \(.), whose licence forbids redistribution")),
            (.graph[] | select(.path == $all.inputs) | .references[]
            | . as $path | select($no | all(startswith($path) | not)))
        ' "$NIX_ATTRS_JSON_FILE" >"$out"
      '';

  build =
    system:
    withSystem system (
      { config, pkgs, ... }:
      let
        inherit (config.quorate.images) commonPackages images seeds;
        inherit (nix2containerFor pkgs system) buildImage buildLayer;
        common = lib.optional (commonPackages != [ ]) (buildLayer {
          copyToRoot = linkAtRoot pkgs (
            pkgs.buildEnv {
              name = "common-env";
              paths = commonPackages;
              ignoreCollisions = true;
            }
          );
        });
      in
      lib.mapAttrs (
        _: seed:
        let
          tools = seedTools pkgs seed;
          make = {
            inherit buildLayer;
            without = without pkgs;
          };
        in
        buildImage {
          inherit (seed) name tag;
          inherit (seedRoot pkgs seed tools) copyToRoot perms;
          layers = pure.seedLayers make {
            flake = self;
            inherit tools;
            sources = if seed.sources == null then pure.sources self else seed.sources;
            builds = seed.of;
          };
          config = pure.imageConfig {
            entrypoint = [ ];
            cmd = [ "/bin/bash" ];
            env = [
              "HOME=/root"
              "NIX_PAGER=cat"
              "PATH=/bin"
              "USER=root"
            ];
            workingDir = "/workspace";
            user = null;
            labels = labels seed.labels;
            certificates = "${pkgs.cacert}/etc/ssl/certs/ca-bundle.crt";
          };
          initializeNixDatabase = true;
        }
      ) seeds
      // lib.mapAttrs (
        _: image:
        let
          base = lib.optionals (!image.skipCommonLayer) common;
          packages = pure.ownPackages {
            inherit (image) name packages;
            common = lib.optionals (base != [ ]) commonPackages;
          };
        in
        buildImage (
          {
            inherit (image) name tag;
            layers = pure.foldImageLayers buildLayer base (map (linkAtRoot pkgs) packages) ++ image.extraLayers;
            config = pure.imageConfig {
              inherit (image)
                entrypoint
                cmd
                env
                workingDir
                user
                ;
              labels = labels image.labels;
              certificates = "${pkgs.cacert}/etc/ssl/certs/ca-bundle.crt";
            };
          }
          // lib.optionalAttrs (image.fromImage != null) { inherit (image) fromImage; }
        )
      ) images
    );
in
{
  options.quorate.images = {
    enable = option types.bool false "Whether to build images.";
    linuxSystems = option (types.listOf types.str) (
      if cfg.linuxSystem == null then [ "x86_64-linux" ] else [ cfg.linuxSystem ]
    ) "The systems that images are built for.";
    linuxSystem = option (types.nullOr types.str) null "The older form of `linuxSystems`, for one system.";
    registry = option (types.nullOr types.str) null "The registry and path that images are pushed to, such as `ghcr.io/acme`.";
    labels = option (types.attrsOf types.str) { } "The labels of all images.";
    addRevisionLabel =
      option types.bool true
        "Whether to label images with the commit of the flake (`org.opencontainers.image.revision`).";
    authMode = option (types.enum [
      "ghcr"
      "gcp"
      "op"
      "raw"
    ]) "ghcr" "How the recipes log in to the registry.";
    policy = option types.str pure.defaultPolicy "The path of the policy on the default branch, relative to the justfile.";
    auth.op.usernameRef = option (types.nullOr types.str) null "The 1Password reference of the user name, `op://VAULT/ITEM/FIELD`.";
    auth.op.passwordRef = option (types.nullOr types.str) null "The 1Password reference of the password, `op://VAULT/ITEM/FIELD`.";
    nix2containerInput = option types.unspecified nix2container "The nix2container flake that builds the images.";
  };

  options.perSystem = flake-parts-lib.mkPerSystemOption (
    {
      config,
      options,
      pkgs,
      system,
      ...
    }:
    let
      justfile = pure.justfile {
        repositories = repositories (released config);
        inherit systems;
        inherit (cfg) policy registry;
        credentials = pure.credentials {
          mode = cfg.authMode;
          inherit (cfg.auth.op) usernameRef passwordRef;
        };
        program = "${programFor pkgs system}/bin/quorate";
      };
    in
    {
      options.quorate.images = {
        commonPackages = option (types.listOf types.package) [ ] "The packages in one layer that all images share.";
        images = option (types.attrsOf (types.submodule imageOptions)) { } "The images, by name.";
        seeds = option (types.attrsOf (types.submodule seedOptions)) { } "The seeds, by name. A seed is an image that builds run in.";
      };
      config = lib.mkIf cfg.enable (
        {
          packages = {
            images-just = pkgs.writeText "images.just" justfile;
          }
          // lib.optionalAttrs (lib.elem system systems) (pure.imagePackages (build system));
          # On systems without images, each seed is a development shell.
          devShells = lib.optionalAttrs (!lib.elem system systems) (
            lib.mapAttrs (
              _: seed:
              lib.mkDefault (
                pkgs.mkShell {
                  inputsFrom = seed.of;
                  packages = if seed.packages == null then [ ] else seed.packages;
                }
              )
            ) config.quorate.images.seeds
          );
        }
        // lib.optionalAttrs (options ? just-flake) {
          just-flake.features.images = {
            enable = true;
            inherit justfile;
          };
        }
      );
    }
  );

  config = lib.mkIf cfg.enable {
    flake = rec {
      imagesBySystem = lib.genAttrs systems build;
      images = pure.flatten { inherit systems imagesBySystem; };
      imageManifests = pure.plans {
        inherit systems;
        repositories = lib.genAttrs systems (
          system: withSystem system ({ config, ... }: repositories (released config))
        );
      };
    };
  };
}
