# In the place of nix2container, for systems that its flake does not have.
{ pkgs }:
{
  nix2container = {
    buildLayer = layer: layer;
    buildImage = image: image // { isImported = true; };
  };
}
