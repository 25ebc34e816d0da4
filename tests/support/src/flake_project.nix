# The functions with which the flakes of tests build images. There is no nixpkgs, so they use the programs of this machine.
system: rec {
  # A derivation. It adds its name to /machine/steps.
  stepWith =
    attributes: name: script:
    derivation (
      {
        inherit name system;
        builder = "/bin/bash";
        PATH = "/tools:/usr/bin:/bin";
        args = [
          "-euc"
          "echo $name >>/machine/steps\n${script}\nexit"
        ];
      }
      // attributes
    );
  step = stepWith { };

  architecture = if system == "aarch64-linux" then "arm64" else "amd64";

  # A docker archive of the files that `script` writes, like `buildImage` of dockerTools.
  buildImage =
    {
      script,
      created ? "1970-01-01T00:00:01Z",
    }:
    step "image" ''
      pack() { tar --sort=name --mtime=@1 --owner=0 --group=0 --numeric-owner "$@"; }
      mkdir root
      (cd root; ${script})
      pack -C root -cf layer.tar .
      printf '{"architecture":"${architecture}","os":"linux","created":"%s","rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' \
        "$(date -u -d ${created} +%FT%TZ)" "$(sha256sum <layer.tar | cut -c-64)" >config.json
      echo '[{"Config":"config.json","RepoTags":[],"Layers":["layer.tar"]}]' >manifest.json
      pack -cf $out config.json layer.tar manifest.json
    '';
  image = script: buildImage { inherit script; };

  # The image JSON of nix2container, with one layer for each package.
  imageJson =
    packages:
    let
      layer =
        package:
        step "layer.json" ''
          echo '[{"path":"${package}","references":[]}]' >closure.json
          nix2container layers-from-reproducible-storepaths $out closure.json
        '';
    in
    step "image.json" ''
      echo {} >config.json
      nix2container image $out config.json ${toString (map layer packages)} --arch ${architecture}
    '';
}
