{
  outputs = { nixpkgs, ... }: let
    pkgs = nixpkgs.legacyPackages.x86_64-linux;
  in {
    # The image of the release.
    packages.x86_64-linux.image = pkgs.dockerTools.buildLayeredImage {
      name = "app";
      config.Cmd = [ "${pkgs.hello}/bin/hello" ];
    };
  };
}
