# Finds the images among the `packages` of a flake. It only reads their names, and builds nothing. The result is three
# step outputs. The variable SYSTEMS contains a JSON list with a `system` in each entry.
packages:
let
  inherit (builtins)
    attrNames
    concatMap
    concatStringsSep
    filter
    fromJSON
    getEnv
    head
    listToAttrs
    match
    toJSON
    ;
  imageNames = system: filter (name: match ".+-image" name != null) (attrNames (packages.${system} or { }));
  jobs = concatMap (
    job:
    map (
      package:
      job
      // {
        inherit package;
        image = head (match "(.+)-image" package);
      }
    ) (imageNames job.system)
  ) (fromJSON (getEnv "SYSTEMS"));
  builds = filter (job: job.outputs != "") (
    map (
      job:
      job
      // {
        outputs = concatStringsSep " " (map (name: ".#packages.${job.system}.${name}") (imageNames job.system));
      }
    ) (fromJSON (getEnv "SYSTEMS"))
  );
  images = attrNames (
    listToAttrs (
      map (job: {
        name = job.image;
        value = null;
      }) jobs
    )
  );
in
"jobs=${toJSON jobs}\nbuilds=${toJSON builds}\nimages=${toJSON images}\n"
