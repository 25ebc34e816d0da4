//! What an upgrade of the webhook is compared with: the installed settings, and what the new policy revokes.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_verify::policy::Policy;
use quorate_verify::policy::model::builder::Revocation;
use serde_json::Value;

use crate::install::{LEFT_OUT_SELECTOR, WEBHOOK_NAME, WebhookInstallation, config_map_key};

/// The Deployment and the `ConfigMap` of an installed webhook.
#[derive(Debug)]
pub struct InstalledWebhook {
    pub deployment: Value,
    pub config_map: Value,
}

impl InstalledWebhook {
    /// The values of an option of `webhook serve`, such as `--policy`, from the arguments or else from its variable.
    pub fn list_option_values(&self, option: &str) -> Vec<&str> {
        let containers = list_items(&self.deployment["spec"]["template"]["spec"]["containers"]);
        let Some(container) = containers.iter().find(|container| container["name"] == WEBHOOK_NAME) else {
            return Vec::new();
        };

        let pairs = list_items(&container["args"]).windows(2).filter(|pair| pair[0] == option);
        let arguments: Vec<&str> = pairs.filter_map(|pair| pair[1].as_str()).collect();
        if !arguments.is_empty() {
            return arguments;
        }

        let name = format!("QUORATE_{}", option.trim_start_matches('-').replace('-', "_").to_uppercase());
        let variables = list_items(&container["env"]).iter().filter(|variable| variable["name"] == name);
        variables.filter_map(|variable| variable["value"].as_str()).flat_map(|list| list.split(',')).collect()
    }

    /// The namespaces that the selector of the webhook leaves out by their names.
    pub fn list_left_out_namespaces(&self) -> Vec<String> {
        let selector = self.list_option_values("--namespace-selector").join(",");
        let names = selector.strip_prefix(LEFT_OUT_SELECTOR).and_then(|rest| rest.split_once(')'));
        names.into_iter().flat_map(|(names, _)| names.split(',')).map(str::to_owned).collect()
    }

    /// The content of the file that an option names. `None` if the webhook does not have the option.
    pub fn read_option_file(&self, option: &str) -> Result<Option<Vec<u8>>, String> {
        self.list_option_values(option).first().map(|path| self.read_file(path)).transpose()
    }

    /// The content of a file, by its path in a Pod or in the policy.
    pub fn read_file(&self, path: &str) -> Result<Vec<u8>, String> {
        let folder = format!("{}/", WebhookInstallation::SETTINGS_FOLDER);
        let relative_path = path.strip_prefix(&folder).unwrap_or(path);
        let key = self.find_listed_key(relative_path).unwrap_or_else(|| config_map_key(relative_path));

        let text = self.config_map["data"][&key].as_str().map(|text| text.as_bytes().to_vec());
        text.or_else(|| STANDARD.decode(self.config_map["binaryData"][&key].as_str()?).ok())
            .ok_or_else(|| format!("the ConfigMap has no file `{path}`"))
    }

    /// The key in an installation of 0.15.0, whose manifests and chart escape some paths in different ways.
    fn find_listed_key(&self, path: &str) -> Option<String> {
        let volumes = list_items(&self.deployment["spec"]["template"]["spec"]["volumes"]).iter();
        let own = volumes.map(|volume| &volume["configMap"]).filter(|source| source["name"] == WEBHOOK_NAME);
        let item = own.flat_map(|source| list_items(&source["items"])).find(|item| item["path"] == path)?;
        item["key"].as_str().filter(|key| self.config_map["data"].get(key).is_some()).map(str::to_owned)
    }
}

fn list_items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Whether `new` withdraws a release or revokes a credential that `installed` still accepts. Such a change is urgent, and
/// is meant to end approvals.
pub fn adds_withdrawal_or_revocation(installed: &Policy, new: &Policy) -> bool {
    let withdrawals = |policy: &'_ Policy| {
        let entries = policy.image_rules().iter().flat_map(|rule| &rule.withdrawn);
        entries.map(|entry| (entry.configs.clone(), entry.commit.clone())).collect::<Vec<_>>()
    };
    let known = withdrawals(installed);
    if withdrawals(new).iter().any(|withdrawal| !known.contains(withdrawal)) {
        return true;
    }

    let installed_credentials = || installed.builders().iter().flat_map(|builder| &builder.credentials);
    new.builders().iter().flat_map(|builder| &builder.credentials).any(|credential| {
        let before = installed_credentials().find(|known| known.may_sign == credential.may_sign);
        // A stricter revocation sorts first.
        credential.revoked < before.map_or(Revocation::Never, |known| known.revoked)
    })
}
