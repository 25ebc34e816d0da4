# Stand-in for nix2container, for the systems that its flake lacks.
{ pkgs }:
{
  nix2container = {
    buildLayer = layer: layer;
    buildImage = image: image // { isImported = true; };
  };
}
