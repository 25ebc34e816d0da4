# Stand-in for nix2container. Its outputs are only needed to build an image.
{
  outputs = { self }: { };
}
