# Stand-in for nixpkgs. It has the attributes that flake.nix reads, and it cannot build anything.
#
# A test can add the file `rust-sets.json`, a list of names such as `rustPackages_1_100`, for more versions of Rust.
{
  outputs =
    { self }:
    let
      lib = {
        cleanSource = path: path;
        filterAttrs =
          keep: set:
          removeAttrs set (builtins.filter (name: !keep name set.${name}) (builtins.attrNames set));
        genAttrs =
          names: value:
          builtins.listToAttrs (
            map (name: {
              inherit name;
              value = value name;
            }) names
          );
        licenses.asl20 = "Apache-2.0";
        trivial.release = "26.11";
        optional = condition: value: if condition then [ value ] else [ ];
        optionalString = condition: text: if condition then text else "";
      };
      otherRustSets =
        if builtins.pathExists ./rust-sets.json then
          builtins.fromJSON (builtins.readFile ./rust-sets.json)
        else
          [ ];
      for =
        system:
        let
          make =
            arguments:
            derivation {
              name = "${arguments.pname or arguments.name}-${arguments.version or "0"}";
              inherit system;
              builder = "/bin/sh";
            }
            // {
              inherit arguments;
              inherit (arguments) meta;
              overrideAttrs = change: make (arguments // change arguments);
            };
          tool =
            name:
            make {
              inherit name;
              meta = { };
            };
          rustSet = name: {
            # With nixpkgs 26.11, the crate zstd-sys would otherwise fail to find pkg-config.
            rustPlatform.buildRustPackage =
              arguments:
              assert arguments.dontCargoUseSystemLibs or false;
              make (arguments // { rustSet = name; });
            clippy = tool "clippy" // { rustSet = name; };
            rustfmt = tool "rustfmt" // { rustSet = name; };
          };
          rustSets = lib.genAttrs ([ "rustPackages" ] ++ otherRustSets) rustSet;
          packageArguments = {
            inherit lib;
            inherit (rustSets.rustPackages) rustPlatform;
            stdenv = {
              buildPlatform.canExecute = host: host == system;
              hostPlatform = system;
            };
            installShellFiles = tool "install-shell-files";
          };
        in
        rustSets
        // {
          inherit (rustSets.rustPackages) clippy rustfmt;
          callPackage = path: overrides: import path (packageArguments // overrides);
          mkShell = arguments: tool "shell" // { inherit arguments; };
          writeText = name: _: tool name;
          git = tool "git";
          just = tool "just";
          skopeo = tool "skopeo";
        };
    in
    {
      inherit lib;
      legacyPackages = lib.genAttrs [ "x86_64-linux" "aarch64-linux" "aarch64-darwin" ] for // {
        x86_64-darwin = throw "Nixpkgs 26.11 has dropped support for x86_64-darwin.";
      };
    };
}
