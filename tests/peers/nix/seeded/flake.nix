# The flake that is built in a seed. `app` needs its source and a library that only the test's machine can build.
{
  inputs.tools = {
    url = "path:@TOOLS@";
    flake = false;
  };
  outputs =
    { self, tools }:
    let
      # As with `stdenv.mkDerivation`, a second derivation holds all inputs of the build.
      make =
        arguments:
        let
          given = {
            system = "@SYSTEM@";
            builder = "${tools}/maker";
          }
          // arguments;
        in
        derivation given
        // {
          inputDerivation = derivation (
            given
            // {
              name = "${given.name}-inputs";
              args = [ "variables" ];
            }
          );
        };
      library = make {
        name = "library";
        parts = "@LIBRARY@";
      };
    in
    {
      packages."@SYSTEM@".app = make {
        name = "app";
        src = ./app.txt;
        parts = [
          library
          ./app.txt
        ];
      };
    };
}
