# Evaluates the NixOS module with a stand-in for nixpkgs. `settings` are the values of its options.
settings:
let
  lib = {
    types = {
      package = _: true;
      str = builtins.isString;
      path = value: builtins.substring 0 1 (toString value) == "/";
      strMatching = pattern: value: builtins.isString value && builtins.match pattern value != null;
      nullOr = accepts: value: value == null || accepts value;
      listOf = builtins.all;
    };
    mkOption = option: option;
    mkEnableOption = _: {
      type = builtins.isBool;
      default = false;
    };
    literalExpression = text: text;
    mkIf = condition: value: if condition then value else { };
    optional = condition: value: if condition then [ value ] else [ ];
    optionalAttrs = condition: set: if condition then set else { };
  };

  fill =
    name: option:
    let
      value = settings.${name} or option.default;
    in
    if option.type value then value else throw "the option ${name} has a value of another type";

  module = import ../../../nix/rebuilder-module.nix { quorate.packages.x86_64-linux.default = "/store/quorate"; } {
    inherit lib;
    config = {
      services.quorate-rebuilder = builtins.mapAttrs fill module.options.services.quorate-rebuilder;
    };
    pkgs = {
      stdenv.hostPlatform.system = "x86_64-linux";
      bash = "bash";
      bubblewrap = "bubblewrap";
      git = "git";
      gnupg = "gnupg";
      nix = "nix";
      openssh = "openssh";
      util-linux = "util-linux";
    };
    # The arguments stay a list, so that a test can run them.
    utils.escapeSystemdExecArgs = arguments: arguments;
  };
in
module.config
