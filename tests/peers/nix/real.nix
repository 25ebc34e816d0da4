# The functions of nix2container and nixpkgs that the module calls, implemented so that they build real images. The
# tests have no nixpkgs, so these use nix2container's program and this machine's shell, jq and musl-gcc. `tools` is
# their PATH.
{ system, tools }:
let
  run =
    name: attributes: script:
    derivation (
      {
        inherit name system;
        builder = "/bin/bash";
        PATH = tools;
        # The shell must exit last. Nix kills a builder that has closed its outputs, and some programs close them before
        # they exit.
        args = [
          "-euc"
          "${script}\nexit"
        ];
      }
      // attributes
    );
  # With structured attributes, Nix does not pass the attributes as variables.
  runCommand =
    name: attributes: script:
    if attributes ? __structuredAttrs then
      run name attributes "PATH=${tools}; . ./.attrs.sh; out=\${outputs[out]}; ${script}"
    else
      run name attributes script;
  file = name: text: builtins.toFile name (builtins.unsafeDiscardStringContext text);

  # The closure with the references of each path, in the format that nix2container reads.
  closure =
    paths: ignore:
    runCommand "closure.json"
      {
        __structuredAttrs = true;
        exportReferencesGraph.graph = paths;
      }
      ''
        jq --arg ignore '${toString ignore}' \
          '.graph | map(select(.path | inside($ignore) | not)) | sort_by(.path)' \
          .attrs.json >"$out"
      '';
  buildLayer =
    {
      copyToRoot ? [ ],
      deps ? [ ],
      ignore ? [ ],
      layers ? [ ],
      maxLayers ? 1,
      perms ? [ ],
    }:
    let
      roots = if builtins.isList copyToRoot then copyToRoot else [ copyToRoot ];
      rewrites = map (path: {
        inherit path;
        regex = "^${path}";
        repl = "";
      }) roots;
    in
    run "layers.json" {
      rewrites = builtins.toJSON rewrites;
      perms = builtins.toJSON perms;
      passAsFile = [
        "rewrites"
        "perms"
      ];
    } ''
      nix2container layers-from-reproducible-storepaths $out ${closure (roots ++ deps) ignore} \
        --max-layers ${toString maxLayers} --rewrites $rewritesPath --perms $permsPath ${toString layers}
    '';

  # The Nix database, with all store paths of the layers.
  database =
    layers:
    run "database" { } ''
      mkdir -p $out/nix/var/nix
      jq -r '.[] | [.path, .narHash, .narSize, "", (.references | length)] + .references | .[]' \
        ${closure layers layers} | NIX_STORE_DIR=$NIX_STORE NIX_STATE_DIR=$out/nix/var/nix nix-store --load-db
    '';
in
{
  nix2container = {
    inherit buildLayer;
    buildImage =
      {
        name,
        tag ? null,
        config,
        layers ? [ ],
        copyToRoot ? [ ],
        perms ? [ ],
        initializeNixDatabase ? false,
      }:
      let
        configuration = run "config.json" { text = builtins.toJSON config; } ''printf %s "$text" >$out'';
        # The image contains the store paths that its configuration names.
        named = buildLayer {
          copyToRoot = copyToRoot ++ (if initializeNixDatabase then [ (database layers) ] else [ ]);
          inherit perms;
          deps = [ configuration ];
          ignore = configuration;
          inherit layers;
        };
      in
      run "image-${name}.json" { } ''
        nix2container image $out ${configuration} ${toString layers} ${named} \
          --arch ${if system == "aarch64-linux" then "arm64" else "amd64"}
      '';
  };

  pkgs = {
    cacert = run "cacert" { } ''
      mkdir -p $out/etc/ssl/certs
      echo none >$out/etc/ssl/certs/ca-bundle.crt
    '';
    # Like `buildEnv` of nixpkgs, it links a whole folder if only one package has it. The first package with a file
    # provides it.
    buildEnv =
      {
        name,
        paths,
        pathsToLink ? [ "/" ],
        ...
      }:
      run name { } ''
        shopt -s nullglob dotglob
        merge() {
          local source=$1 place=$2 earlier entry
          if [ ! -e "$place" ]; then ln -s "$source" "$place"; return; fi
          if [ ! -d "$source" ] || [ ! -d "$place" ]; then return; fi
          if [ -L "$place" ]; then
            earlier=$(readlink "$place")
            rm "$place" && mkdir "$place"
            merge "$earlier" "$place"
          fi
          for entry in "$source"/*; do merge "$entry" "$place/''${entry##*/}"; done
        }
        for below in ${toString pathsToLink}; do
          below=''${below%/}
          mkdir -p "$out$below"
          for path in ${toString paths}; do merge "$path$below" "$out$below"; done
        done
      '';
    inherit runCommand;
    jq = "/usr";
    # This machine's Nix with its libraries. A small launcher starts it with them.
    nix = run "nix" { } ''
      mkdir -p $out/bin $out/lib
      # If Nix has a loader of its own, ldd also names the machine's loader, as the second path of that line.
      cp -L "$(command -v nix)" $(ldd "$(command -v nix)" | grep -o '^[^/]*/[^ ]*' | grep -o '/.*') $out/lib
      loader="$(cd $out/lib && echo ld-linux*)"
      musl-gcc -static -DLOADER="\"$loader\"" ${./start.c} -o $out/bin/nix
      # Nix runs this program to find out whether another machine takes the build.
      cp $out/bin/nix $out/bin/build-remote
      ln -s nix $out/lib/build-remote
    '';
    # A program without dependencies.
    program =
      name: code:
      run name { source = file "${name}.c" code; } ''
        mkdir -p $out/bin
        musl-gcc -static -x c $source -o $out/bin/${name}
      '';
    # The shell of this machine with its libraries, as `bin/sh`.
    shell = run "shell" { } ''
      mkdir -p $out/bin $out/lib
      cp -L /bin/sh $(ldd /bin/sh | grep -o '/[^ ]*') $out/lib
      musl-gcc -static -DLOADER="\"$(cd $out/lib && echo ld-linux*)\"" ${./start.c} -o $out/bin/sh
    '';
    # A program as `wrapProgram` leaves it: a script that starts the real program by its store path.
    wrap =
      shell: name: program:
      run name { } ''
        mkdir -p $out/bin
        cp ${program}/bin/${name} $out/bin/.${name}-wrapped
        printf '#!%s\nexec %s "$@"\n' ${shell}/bin/sh $out/bin/.${name}-wrapped >$out/bin/${name}
        chmod +x $out/bin/${name}
      '';
    # A package with one file.
    text =
      name: text:
      run "text" { inherit text; } ''
        mkdir -p "$(dirname $out/${name})"
        echo "$text" >$out/${name}
      '';
  };
}
