{{/* Stops with a message if the values cannot give a working webhook. */}}
{{- define "quorate.validate" -}}
{{- /* Helm does not decode UTF-16, so the checks below would miss a private key in such a file. */ -}}
{{- range $name, $value := .Values -}}
  {{- if contains "\x00" (print $value) -}}
    {{- fail (printf "`%s` has a NUL character, as in a file in UTF-16 or DER. Save the file as UTF-8, and a key or certificate as PEM" $name) -}}
  {{- end -}}
{{- end -}}
{{- if not (regexMatch "@sha256:[0-9a-f]{64}$" .Values.image) -}}
  {{- fail "`image` needs a digest, because tags can move. `quorate resolve IMAGE` prints the digest" -}}
{{- end -}}
{{- if (fromToml .Values.cluster).project -}}
  {{- include "quorate.validateProjects" . -}}
{{- else if not .Values.policy -}}
  {{- fail "the policy is missing. Add `--set-file policy=quorate.toml`, or a cluster file with `[[project]]`" -}}
{{- end -}}
{{- $files := include "quorate.files" . | fromJson -}}
{{- range include "quorate.policyPaths" .Values.policy | fromJsonArray -}}
  {{- if not (or (hasKey $files .) (hasKey $files (clean . | trimPrefix "/etc/quorate/"))) -}}
    {{- fail (printf "the policy names the file `%s`. Add `--set-file 'files.%s=%s'`" . (replace "." "\\." .) .) -}}
  {{- end -}}
{{- end -}}
{{- if contains "PRIVATE KEY" (print .Values.authority .Values.caFile (values .Values.files)) -}}
  {{- fail "`authority`, `caFile` or `files` has a private key. Give only certificates and public keys" -}}
{{- end -}}
{{- if and .Values.authority .Values.certManager.enabled -}}
  {{- fail "cert-manager provides the authority. Remove `authority` or `certManager.enabled`" -}}
{{- end -}}
{{- if eq (int .Values.port) (int (include "quorate.statusPort" .)) -}}
  {{- fail "`port` and `statusPort` are the same port. Change one of them" -}}
{{- end -}}
{{- $helper := include "quorate.credentialHelper" . | fromJson -}}
{{- if or (ne (empty $helper.name) (empty $helper.registries)) (and $helper.image (not $helper.name)) -}}
  {{- fail "`credentialHelper` needs a `name` and `registries`. Set both" -}}
{{- end -}}
{{- if and $helper.image (not (regexMatch "@sha256:[0-9a-f]{64}$" $helper.image)) -}}
  {{- fail "`credentialHelper.image` needs a digest, because tags can move. `quorate resolve IMAGE` prints the digest" -}}
{{- end -}}
{{- if ne (empty .Values.tufUrl) (empty .Values.tufRoot) -}}
  {{- fail "`tufUrl` and `tufRoot` only work together. Set both" -}}
{{- end -}}
{{- if and .Values.tufUrl .Values.trustedRoot -}}
  {{- fail "`tufUrl` and `trustedRoot` both name a trusted root. Remove one" -}}
{{- end -}}
{{- $cluster := fromToml .Values.cluster -}}
{{- if not (or $cluster.mode $cluster.Error (has (toString .Values.upgradeCheck) (list "warn" "skip"))) -}}
  {{- fail "no cluster file states a `mode`. Write `mode = \"enforce\"` or `mode = \"warn\"` above its first table, and add `--set-file cluster=cluster.toml`. So far, a missing mode has meant `warn`" -}}
{{- end -}}
{{- end -}}

{{/* Stops with a message if the values do not fit the projects of the cluster file. */}}
{{- define "quorate.validateProjects" -}}
{{- if .Values.policy -}}
  {{- fail "`policy` does not work with the projects of the cluster file. Remove it, and put each project's policy into `files`" -}}
{{- end -}}
{{- if or .Values.trustedRoot .Values.tufUrl .Values.evidenceFrom -}}
  {{- fail "`trustedRoot`, `tufUrl` and `evidenceFrom` do not work with the projects of the cluster file. Remove them, and set `trusted_root`, `tuf` or `votes_from` in each `[[project]]` that needs them" -}}
{{- end -}}
{{- if .Values.monitor.enabled -}}
  {{- fail "`monitor.enabled` does not work with the projects of the cluster file. Start `quorate monitor` for each project elsewhere, and then remove this value" -}}
{{- end -}}
{{- range $project := (fromToml .Values.cluster).project -}}
  {{- $policy := printf "projects/%s/quorate.toml" (toString $project.name) -}}
  {{- $paths := list $policy $project.trusted_root $project.tuf_root | compact -}}
  {{- range include "quorate.policyPaths" (get $.Values.files $policy) | fromJsonArray -}}
    {{- $paths = append $paths (print (dir $policy) "/" .) -}}
  {{- end -}}
  {{- range $paths -}}
    {{- $path := clean . -}}
    {{- if not (hasKey $.Values.files $path) -}}
      {{- fail (printf "the project `%s` needs the file `%s`. Add `--set-file 'files.%s=%s'`" (toString $project.name) $path (replace "." "\\." $path) $path) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
The files without which a policy does not load, as a JSON array: include "quorate.policyPaths" TEXT
A running webhook would keep its old policy.
*/}}
{{- define "quorate.policyPaths" -}}
{{- $policy := fromToml . -}}
{{- $paths := list -}}
{{- range $policy.builder -}}
  {{- range append (.keys | default list) . -}}
    {{- if not (contains "-----BEGIN" (toString .key)) }}{{ $paths = append $paths .key }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- range $policy.anchor }}{{ $paths = append $paths .log }}{{ end -}}
{{- range $policy.trust }}{{ $paths = concat $paths (list .trusted_root .tuf_root) }}{{ end -}}
{{- compact $paths | toJson -}}
{{- end -}}

{{/* Not empty if cert-manager has a Certificate from outside the chart. `helm template` cannot look it up. */}}
{{- define "quorate.usesOwnCertificate" -}}
{{- if .Capabilities.APIVersions.Has "cert-manager.io/v1" -}}
  {{- $isOffline := empty (lookup "v1" "Namespace" "" "kube-system") -}}
  {{- $certificate := lookup "cert-manager.io/v1" "Certificate" .Release.Namespace "quorate-webhook" -}}
  {{- $isOfChart := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $certificate) .Release.Name -}}
  {{- if or $isOffline (and $certificate (not $isOfChart)) }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/* The contents of the ConfigMap by path, as a JSON object. */}}
{{- define "quorate.files" -}}
{{- $files := deepCopy .Values.files -}}
{{- $settings := dict "quorate.toml" .Values.policy "cluster.toml" .Values.cluster "ca.crt" .Values.caFile
      "trusted_root.json" .Values.trustedRoot "tuf_root.json" .Values.tufRoot -}}
{{- range $path, $content := $settings -}}
  {{- if $content -}}
    {{- if and (hasKey $files $path) (ne (get $files $path) $content) -}}
      {{- fail (printf "the chart needs the name `%s` for another file. Rename the file that the policy names" $path) -}}
    {{- end -}}
    {{- $_ := set $files $path $content -}}
  {{- end -}}
{{- end -}}
{{- toJson $files -}}
{{- end -}}

{{/* The entries of a ConfigMap with these contents. */}}
{{- define "quorate.configMapData" -}}
{{- range $path, $content := include "quorate.files" . | fromJson -}}
{{ include "quorate.key" $path | quote }}: {{ toJson $content }}
{{ end -}}
{{- end -}}

{{/* A path as the key of a ConfigMap. */}}
{{- define "quorate.key" -}}
{{- range regexReplaceAll "^(\\./)+" . "" | splitList "" -}}
  {{- if regexMatch "[A-Za-z0-9.-]" . }}{{ . }}{{ else }}{{ printf "_%x_" . }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* The namespaces that are never checked, as a JSON array. */}}
{{- define "quorate.uncheckedNamespaces" -}}
{{- concat (list .Release.Namespace "kube-system") .Values.leaveOut | uniq | toJson -}}
{{- end -}}

{{/* The namespaces that are checked, as a selector of `kubectl`. */}}
{{- define "quorate.namespaceSelectorText" -}}
{{- $unchecked := include "quorate.uncheckedNamespaces" . | fromJsonArray -}}
{{- $terms := list (printf "kubernetes.io/metadata.name notin (%s)" (join "," $unchecked)) -}}
{{- range $key, $value := .Values.namespaceSelector.matchLabels -}}
  {{- $terms = append $terms (printf "%s=%s" $key $value) -}}
{{- end -}}
{{- range .Values.namespaceSelector.matchExpressions -}}
  {{- $operator := toString .operator -}}
  {{- if has $operator (list "In" "NotIn") -}}
    {{- $terms = append $terms (printf "%s %s (%s)" .key (lower $operator) (join "," .values)) -}}
  {{- else -}}
    {{- $terms = append $terms (print (eq $operator "DoesNotExist" | ternary "!" "") .key) -}}
  {{- end -}}
{{- end -}}
{{- join "," $terms -}}
{{- end -}}

{{/* With `--reuse-values`, the values of an earlier chart lack `statusPort`. */}}
{{- define "quorate.statusPort" -}}
{{- .Values.statusPort | default 8080 | int -}}
{{- end -}}

{{/* The value `credentialHelper` as JSON. With `--reuse-values`, the values of an earlier chart lack it, or its defaults. */}}
{{- define "quorate.credentialHelper" -}}
{{- $defaults := dict "folder" "/usr/local/bin" "certificates" "/etc/ssl/certs/ca-certificates.crt" -}}
{{- merge dict (.Values.credentialHelper | default dict) $defaults | toJson -}}
{{- end -}}

{{/* Not empty if a Job checks upgrades. */}}
{{- define "quorate.checksUpgrades" -}}
{{- if ne (toString .Values.upgradeCheck) "skip" }}true{{ end -}}
{{- end -}}

{{/* Fail if the cluster file refuses images in any namespace, otherwise Ignore. */}}
{{- define "quorate.failurePolicy" -}}
{{- if .Values.failurePolicy -}}
  {{- .Values.failurePolicy -}}
{{- else -}}
  {{- $cluster := fromToml .Values.cluster -}}
  {{- with $cluster.Error -}}
    {{- fail (printf "Helm cannot read the cluster file: %s. Fix the file, or set `failurePolicy`" .) -}}
  {{- end -}}
  {{- $modes := list $cluster.mode -}}
  {{- range $cluster.namespace }}{{ $modes = append $modes .mode }}{{ end -}}
  {{- has "enforce" $modes | ternary "Fail" "Ignore" -}}
{{- end -}}
{{- end -}}

{{/* The arguments that the webhook and all jobs have, as items of a list. */}}
{{- define "quorate.commonArguments" -}}
{{- if .Values.policy -}}
- --policy
- /etc/quorate/quorate.toml
{{- end }}
{{- if .Values.trustedRoot }}
- --trusted-root
- /etc/quorate/trusted_root.json
{{- end }}
{{- with .Values.tufUrl }}
- --tuf-url
- {{ quote . }}
- --tuf-root
- /etc/quorate/tuf_root.json
{{- end }}
{{- range .Values.evidenceFrom }}
- --votes-from
- {{ quote . }}
{{- end }}
{{- if .Values.caFile }}
- --ca-file
- /etc/quorate/ca.crt
{{- end }}
{{- range .Values.plainHttp }}
- --plain-http
- {{ quote . }}
{{- end }}
{{- range .Values.tls }}
- --tls
- {{ quote . }}
{{- end }}
{{- range .Values.tokenRealm }}
- --token-realm
- {{ quote . }}
{{- end }}
{{- end -}}
