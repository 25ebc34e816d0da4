# For flake-parts: images, plans for their indexes, and recipes to release them. nix/README.md
# has every option.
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
        name = option types.str name "The last part of the repository's name.";
        registry = option (types.nullOr types.str) null "In the place of `quorate.images.registry`.";
        packages = option (types.listOf types.package) [ ] "Packages, one layer each. Their files are linked at the root of the image.";
        entrypoint = option (types.listOf types.str) [ ] "What is run.";
        cmd = option (types.listOf types.str) [ ] "Its arguments, unless others are given.";
        env = option (types.listOf types.str) [ ] "`NAME=value`; `SSL_CERT_FILE` is added.";
        workingDir = option types.str "/workspace" "Where it is run.";
        user = option (types.nullOr types.str) null "As whom.";
        labels = option (types.attrsOf types.str) { } "They go before those of all images.";
        tag = option types.str "latest" "The tag for local use (`copyToPodman`); no push takes it.";
        extraLayers = option (types.listOf types.unspecified) [ ] "Layers made by `buildLayer`.";
        fromImage = option types.unspecified null "An image to build upon, made by `pullImage`.";
        skipCommonLayer = option types.bool (config.fromImage != null) "Leave `commonPackages` out.";
      };
    };

  seedOptions =
    { name, ... }:
    {
      options = {
        name = option types.str name "The last part of the repository's name.";
        registry = option (types.nullOr types.str) null "In the place of `quorate.images.registry`.";
        of = option (types.listOf types.package) [ ] "What is built in it: packages, checks or shells.";
        packages = option (types.nullOr (types.listOf types.package)) null "Its tools; `null`: Nix, git, a shell and quorate.";
        sources = option (types.nullOr (
          types.listOf types.unspecified
        )) null "With what the flake is evaluated; `null`: its inputs, and theirs.";
        nixConf = option types.lines "" "More lines of `nix.conf`.";
        labels = option (types.attrsOf types.str) { } "They go before those of all images.";
        tag = option types.str "latest" "The tag for local use (`copyToPodman`); no push takes it.";
      };
    };

  # What has a repository of its own.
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
    quorate.packages.${system}.default
      or (pkgs.callPackage ./package.nix { sourceCommit = quorate.rev or ""; });
  nix2containerFor =
    pkgs: system:
    (cfg.nix2containerInput.packages.${system} or (import cfg.nix2containerInput { inherit pkgs; }))
    .nix2container;

  # What stands at the root of a seed: its tools, and how Nix is set. A container has neither users for builds nor the
  # right to a sandbox of its own.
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
            # Who owns a checkout is somebody outside.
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

  # A derivation that refers to what `inputs` does, without what is `unwanted`. Nothing that stays may need what is
  # `closed`: nobody may hand that on.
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
            | error("\($path) needs \(.), which nobody may hand on")),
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
    enable = option types.bool false "Whether to make images.";
    linuxSystems = option (types.listOf types.str) (
      if cfg.linuxSystem == null then [ "x86_64-linux" ] else [ cfg.linuxSystem ]
    ) "The systems that images are built for.";
    linuxSystem = option (types.nullOr types.str) null "One system: the older form of `linuxSystems`.";
    registry = option (types.nullOr types.str) null "Where images go, such as `ghcr.io/acme`.";
    labels = option (types.attrsOf types.str) { } "Labels of all images.";
    addRevisionLabel =
      option types.bool true
        "Label images with the commit of the flake (`org.opencontainers.image.revision`).";
    authMode = option (types.enum [
      "ghcr"
      "gcp"
      "op"
      "raw"
    ]) "ghcr" "How the recipes log in.";
    policy = option types.str "quorate.toml" "The policy, seen from the folder of the justfile.";
    auth.op.usernameRef = option (types.nullOr types.str) null "`op://VAULT/ITEM/FIELD`.";
    auth.op.passwordRef = option (types.nullOr types.str) null "`op://VAULT/ITEM/FIELD`.";
    nix2containerInput = option types.unspecified nix2container "The flake of nix2container.";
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
        inherit (cfg) policy;
        credentials = pure.credentials {
          mode = cfg.authMode;
          inherit (cfg.auth.op) usernameRef passwordRef;
        };
        program = "${programFor pkgs system}/bin/quorate";
      };
    in
    {
      options.quorate.images = {
        commonPackages = option (types.listOf types.package) [ ] "One layer, the same in all images.";
        images = option (types.attrsOf (types.submodule imageOptions)) { } "The images, by name.";
        seeds = option (types.attrsOf (types.submodule seedOptions)) { } "Images to build in, by name.";
      };
      config = lib.mkIf cfg.enable (
        {
          packages = {
            images-just = pkgs.writeText "images.just" justfile;
          }
          // lib.optionalAttrs (lib.elem system systems) (pure.imagePackages (build system));
          # Where there are no images, a seed is a shell.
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
