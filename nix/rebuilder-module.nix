# A NixOS module that runs `quorate rebuild` as a service.
{ quorate }:
{
  config,
  lib,
  pkgs,
  utils,
  ...
}:
let
  inherit (lib) types;
  cfg = config.services.quorate-rebuilder;
  name = "quorate-rebuilder";

  # A Nix path would copy the secret into the store, where every user can read it.
  secretFile = types.strMatching "/.+";
  hasLogin = cfg.registryAuthFile != null;
in
{
  options.services.quorate-rebuilder = {
    enable = lib.mkEnableOption "a second builder for quorate";
    package = lib.mkOption {
      type = types.package;
      default = quorate.packages.${pkgs.stdenv.hostPlatform.system}.default;
      defaultText = lib.literalExpression "quorate.packages.\${system}.default";
      description = "The package with the program `quorate`.";
    };
    policyFile = lib.mkOption {
      type = types.nullOr types.path;
      default = null;
      example = lib.literalExpression ''"''${./policy}/quorate.toml"'';
      description = "A reviewed copy of the policy, with its public keys in the same folder. Without it, `extraArgs` needs `--source`.";
    };
    keyFile = lib.mkOption {
      type = secretFile;
      example = "/etc/quorate/basement.key";
      description = "The private key of the builder. The service gets it as a systemd credential.";
    };
    registryAuthFile = lib.mkOption {
      type = types.nullOr secretFile;
      default = null;
      description = "The registry login that pushes votes, as a `config.json` of docker. It is a credential too.";
    };
    interval = lib.mkOption {
      type = types.str;
      default = "10m";
      description = "The time between two searches for releases.";
    };
    extraArgs = lib.mkOption {
      type = types.listOf types.str;
      default = [ ];
      example = [
        "ghcr.io/acme/app"
        "--source"
        "https://github.com/acme/app"
        "--package"
        "image"
      ];
      description = "Further arguments of `quorate rebuild`.";
    };
  };

  config = lib.mkIf cfg.enable {
    # A flake may run programs as this user, so it has no other task and no further group.
    # With `DynamicUser`, the state folder would be mounted `noexec`, and could not contain a Nix store.
    users.groups.${name} = { };
    users.users.${name} = {
      isSystemUser = true;
      group = name;
      home = "/var/lib/${name}";
    };

    systemd.services.${name} = {
      description = "Rebuild releases, and vote for identical images";
      wantedBy = [ "multi-user.target" ];
      wants = [ "network-online.target" ];
      after = [ "network-online.target" ];
      path = [
        pkgs.bash
        pkgs.bubblewrap
        pkgs.git
        pkgs.gnupg
        # The Nix of the machine may be Lix, with which `rebuild` builds for no vote.
        pkgs.nix
        pkgs.openssh
        pkgs.util-linux
      ];
      environment = {
        QUORATE_KEY = "%d/key";
        QUORATE_REBUILD_STATE = "%S/${name}/state";
      }
      // lib.optionalAttrs hasLogin { REGISTRY_AUTH_FILE = "%d/auth.json"; };
      serviceConfig = {
        ExecStart = utils.escapeSystemdExecArgs (
          [
            "${cfg.package}/bin/quorate"
            "rebuild"
            "--every"
            cfg.interval
          ]
          ++ lib.optional (cfg.policyFile != null) "--policy=${cfg.policyFile}"
          ++ cfg.extraArgs
        );
        LoadCredential = [ "key:${cfg.keyFile}" ] ++ lib.optional hasLogin "auth.json:${cfg.registryAuthFile}";
        User = name;
        StateDirectory = name;
        StateDirectoryMode = "0700";
        # Options that cover parts of /proc, or restrict namespaces, would break the sandbox of Nix.
        NoNewPrivileges = true;
        PrivateTmp = true;
        ProtectHome = true;
        ProtectSystem = "strict";
        # `rebuild` ends its build itself. It would take a signal from systemd to the build for a failure.
        KillMode = "mixed";
        # A build that runs out of memory only fails itself.
        OOMPolicy = "continue";
        Restart = "on-failure";
        RestartSec = "1min";
      };
    };
  };
}
