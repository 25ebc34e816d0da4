{
  lib,
  stdenv,
  # From rust.nix, because the default of nixpkgs can be too old.
  rustPlatform,
  installShellFiles,
  # For `quorate --version`: the source has no `.git`.
  sourceCommit ? "",
}:
rustPlatform.buildRustPackage {
  pname = "quorate";
  inherit ((builtins.fromTOML (builtins.readFile ../Cargo.toml)).workspace.package) version;
  src = lib.cleanSource ../.;
  cargoLock.lockFile = ../Cargo.lock;
  env.QUORATE_VERSION_COMMIT = sourceCommit;
  cargoBuildFlags = [ "--package=quorate" ];
  # Another version of zstd may change the digests of images, so the crate must compile its own. By default, nixpkgs 26.11
  # makes it look for the zstd of the system. Earlier versions ignore this attribute.
  dontCargoUseSystemLibs = true;
  # The tests are a check of the flake, so an installation does not wait for them.
  doCheck = false;
  nativeBuildInputs = [ installShellFiles ];
  # The program generates its man pages and completions, so it must run on the build platform.
  postInstall = lib.optionalString (stdenv.buildPlatform.canExecute stdenv.hostPlatform) ''
    $out/bin/quorate man $out/share/man/man1
    installShellCompletion --cmd quorate \
      --bash <($out/bin/quorate completions bash) \
      --fish <($out/bin/quorate completions fish) \
      --zsh <($out/bin/quorate completions zsh)
  '';
  meta = {
    description = "Promote container releases by a quorum of independent builders";
    license = lib.licenses.asl20;
    mainProgram = "quorate";
  };
}
