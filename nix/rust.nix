# Selects the compiler, clippy and rustfmt of nixpkgs for the `rust-version` of Cargo.toml.
#
# nixpkgs can have a new Rust under a name such as `rustPackages_1_100` before that version becomes the default.
# It removes the name when a later version replaces it.
pkgs:
let
  manifest = builtins.fromTOML (builtins.readFile ../Cargo.toml);
  version = builtins.splitVersion manifest.workspace.package.rust-version;
in
pkgs."rustPackages_${builtins.elemAt version 0}_${builtins.elemAt version 1}" or pkgs.rustPackages
