{{- /* Refuses values that the schema cannot judge, and upgrades that would endanger the cluster. */}}
{{- $name := .Release.Name }}
{{- $replicas := int .Values.replicas }}
{{- if not .Values.image.repository }}
{{- fail "image.repository is required: build deploy/Dockerfile, and push the image to your registry" }}
{{- end }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,47}$" $name) }}
{{- fail "the release's name is part of host names: it must begin with a letter, contain no dot, and have at most 48 characters" }}
{{- end }}
{{- if eq $replicas 2 }}
{{- fail "replicas: a cluster of two stops whenever either broker stops; use 3 or more, or 1 for a trial" }}
{{- end }}
{{- if and .Values.external.enabled (not .Values.security.enabled) }}
{{- fail "external.enabled needs security.enabled, or anyone could read and delete all topics" }}
{{- end }}
{{- if and .Values.external.enabled (not .Values.external.domain) }}
{{- fail "external.enabled needs external.domain, in which the brokers' load balancers have their names" }}
{{- end }}
{{- if and .Values.security.tlsSecret (not .Values.security.enabled) }}
{{- fail "security.tlsSecret has no effect without security.enabled" }}
{{- end }}
{{- if and .Values.security.certificateNames (or .Values.security.tlsSecret (not .Values.security.enabled)) }}
{{- fail "security.certificateNames has no effect, because the chart makes no certificate" }}
{{- end }}
{{- if and .Values.security.delegationTokens (not .Values.security.enabled) }}
{{- fail "security.delegationTokens has no effect without security.enabled" }}
{{- end }}
{{- with $sso := .Values.gateway.sso }}
{{- $isWhole := and $sso.issuer $sso.clientId $.Values.gateway.enabled $.Values.security.enabled (hasKey $.Values.settings "oauth.keys") }}
{{- if and (values $sso | compact) (not $isWhole) }}
{{- fail "gateway.sso needs issuer, clientId, gateway.enabled, security.enabled, and oauth.keys in settings" }}
{{- end }}
{{- end }}
{{- with $tier := .Values.tier }}
{{- $isWhole := and $tier.url $tier.endpoint $tier.region (or $tier.secretName (hasKey $.Values.settings "tier.credentials")) }}
{{- if and (values $tier | compact) (not $isWhole) }}
{{- fail "tier needs url, endpoint, region, and either secretName or tier.credentials in settings" }}
{{- end }}
{{- end }}
{{- if and (or (.Values.apply).files (.Values.apply).secrets) (not (.Values.apply).file) }}
{{- fail "apply.files and apply.secrets have no effect without apply.file" }}
{{- end }}

{{- $gone := list }}
{{- range $id := .Values.decommissioned }}
{{- $gone = append $gone (int $id) }}
{{- if lt (int $id) $replicas }}
{{- fail (printf "broker %d is listed in decommissioned, but replicas=%d would run it. To use its id again, delete the claim data-%s-%d, and remove the id from the list" (int $id) $replicas $name (int $id)) }}
{{- end }}
{{- end }}

{{- /* The claims also show the brokers of a release that was uninstalled, scaled or rolled back. */}}
{{- $prefix := printf "data-%s-" $name }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
{{- if and (regexMatch (printf "^%s[0-9]+$" $prefix) .metadata.name) (not .metadata.deletionTimestamp) }}
{{- $id := trimPrefix $prefix .metadata.name | atoi }}
{{- if and (ge $id $replicas) (not (has $id $gone)) }}
{{- fail (printf "replicas=%d would leave broker %d and its replicas in the claim %s without a pod. Raise replicas, or run `taffrail cluster decommission %d` and then list the id in the value decommissioned" $replicas $id .metadata.name $id) }}
{{- end }}
{{- end }}
{{- end }}

{{- with $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $before := int $live.spec.replicas }}
{{- $ready := list }}
{{- range $id := until $before }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $id) }}
{{- range dig "status" "conditions" list $pod }}
{{- if and (eq .type "Ready") (eq .status "True") }}{{ $ready = append $ready $id }}{{ end }}
{{- end }}
{{- end }}

{{- range $id := untilStep $replicas $before 1 }}
{{- if has $id $ready }}
{{- fail (printf "replicas=%d would stop broker %d, which still serves. Wait until `taffrail cluster decommission %d` reports that it has left" $replicas $id $id) }}
{{- end }}
{{- end }}

{{- /*
Kubernetes restarts the pods from the last to the first, and may not wait for an earlier pod that is
already down. It is safe to go on if no ready pod would be stopped before the pod that is down.
*/}}
{{- $checksum := include "taffrail.pod" $ | fromYaml | toJson | sha256sum }}
{{- $restarts := ne $checksum (dig "metadata" "annotations" "checksum/pod" "" $live) }}
{{- $restarts = or $restarts (eq $live.spec.updateStrategy.type "OnDelete") }}
{{- if and $restarts $ready (eq $.Values.updateStrategy "RollingUpdate") }}
{{- range $id := until (last $ready) }}
{{- if not (has $id $ready) }}
{{- fail (printf "this upgrade restarts the brokers, but %s-%d is not ready, so partitions could lose their majority. Repair that pod first, or set updateStrategy=OnDelete and delete the pods yourself" $name $id) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
