#!/bin/bash
# The day of an operator, with the commands of docs/operating/kubernetes.md. It drains a node and deletes all proxies, so it is only for the
# cluster that TestOperatorsDay in deploy/ starts. It runs in a temporary folder, with kubectl and helm on PATH.
set -euo pipefail
export KUBECONFIG=${DAY_KUBECONFIG:?the cluster of the test; its node has the images localhost/proxyfleet:released and :current}
: "${RELEASED:?the folder with the sources of the release}" "${CURRENT:?the folder with the current sources}"
: "${SQUID:?the image of proxies}" "${SITE:?HOST:PORT of a web server that pods reach}"
: "${TLS_SITE:?HOST:PORT of the same with HTTPS; its certificate is in site.crt}"
proxies=proxies.crawl.example.com
token=$(openssl rand -hex 32)

step() { echo "== ${SECONDS}s: $*"; }
fleet() { kubectl --namespace=proxyfleet "$@"; }
report() {
	kubectl get "pods,poddisruptionbudgets,$proxies" --all-namespaces --output=wide || true
	fleet logs --selector=app.kubernetes.io/name --prefix --tail=15
}
trap '(($? == 0)) || report' EXIT

# eventually COMMAND… repeats a command until it succeeds, for at most five minutes.
eventually() {
	local deadline=$((SECONDS + 300))
	until "$@" >last.log 2>&1; do
		((SECONDS < deadline)) || { echo "never succeeded: $*" && cat last.log && exit 1; }
		sleep 1
	done
}

# prints TEXT COMMAND… succeeds if the command prints exactly that.
prints() {
	local got
	got=$("${@:2}") && [[ $got == "$1" ]] || { echo "${*:2}: got '$got', want '$1'" && return 1; }
}

pods() {
	fleet get pods --selector="app.kubernetes.io/name=$1" --output=json |
		jq -r ".items[] | select(.metadata.deletionTimestamp | not) | $2" | sort | xargs
}
replicas() { pods proxyfleet "$1"; }
versions() { replicas 'select(.status.containerStatuses[0].ready) | .spec.containers[0].image | split(":")[1]'; }
instances() { kubectl get pods --namespace=proxies --output=jsonpath='{.items[*].metadata.uid}'; }
all_ready() { eventually prints 'Ready Ready Ready' kubectl get $proxies --output=jsonpath='{.items[*].status.phase}'; }

# api IP PATH FLAG… calls one replica.
api() {
	curl --silent --show-error --max-time 20 --noproxy '*' --cacert tls.crt --resolve "proxyfleet:8090:$1" \
		--header "Authorization: Bearer $token" "https://proxyfleet:8090$2" "${@:3}"
}

# crawl leases a proxy from each replica, and fetches a page through it.
crawl() {
	local ips ip url
	ips=$(replicas '.status.podIP // empty') && [[ $ips ]] || return
	for ip in $ips; do
		api "$ip" /v1/leases --fail --json '{"target": "example.com"}' --output lease.json &&
			url=$(jq -er .proxy.url lease.json) &&
			prints page curl --silent --show-error --max-time 20 --noproxy '' --proxy "$url" "http://$SITE/" &&
			api "$ip" "/v1/leases/$(jq -r .leaseID lease.json)" --fail --request DELETE || return
	done
}

# put_secret ARGUMENT… writes a Secret. The annotation makes the kubelet update the mounted files now, not within a minute.
put_secret() {
	fleet create secret "$@" --dry-run=client --output=yaml | fleet apply --server-side -f -
	fleet annotate pods --all --overwrite "example.com/refresh=$RANDOM"
}
put_tokens() { put_secret generic proxyfleet-token --from-literal=token="$(printf '%s\n' "$@")"; }
new_certificate() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=proxyfleet \
		-addext subjectAltName=DNS:proxyfleet,DNS:day.proxyfleet.svc -keyout tls.key -out tls.crt 2>/dev/null
	put_secret tls proxyfleet-tls --cert=tls.crt --key=tls.key
}

# kustomize SOURCES TAG installs or upgrades.
kustomize() {
	local base
	base=$(realpath --relative-to=. "$1/deploy/kubernetes")
	cat >kustomization.yaml <<-YAML
		resources: [$base]
		components: [$base/components/pods, $base/components/tls]
		images: [{name: proxyfleet, newName: localhost/proxyfleet, newTag: $2}]
		configMapGenerator: [{name: proxyfleet-config, namespace: proxyfleet, behavior: replace, files: [fleet.yaml]}]
	YAML
	kubectl apply --server-side -k . >/dev/null
}

declare_proxies() {
	local n
	for n in 1 2 3; do
		kubectl apply -f - <<-YAML
			apiVersion: crawl.example.com/v1alpha1
			kind: Proxy
			metadata: {name: pod-$n}
			spec: {provider: pods, credentials: {secretRef: {name: login}}}
		YAML
	done
	all_ready
	eventually crawl
}

delete_proxies() {
	kubectl delete $proxies --all --all-namespaces --timeout=5m
	prints '' instances
}

cat >fleet.yaml <<YAML
apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
fleetID: day
healthCheck: {url: "http://$SITE/", expectedStatus: [200]}
providers:
- {name: pods, type: pod, config: {namespace: proxies, image: "$SQUID", allowedDestinations: [${SITE%:*}/32], settle: 30s}}
YAML
kubectl create secret generic login --from-literal=username=crawler --from-literal=password="$(openssl rand -hex 16)"
kubectl label secret login crawl.example.com/credentials=true

step install the release with kustomize, and declare proxies
kustomize "$RELEASED" released
put_tokens "$token"
new_certificate
eventually prints 'released released' versions
declare_proxies
first=$(instances)

step upgrade one replica, while the release leads
fleet patch deployment proxyfleet --patch='{"spec": {"minReadySeconds": 590}}' # holds the rollout
kustomize "$CURRENT" current
eventually prints 'current released released' versions
eventually crawl

step restart the replicas of the release, until the new one leads and adopts the pods
adopted() { kubectl get pods --namespace=proxies --output=jsonpath='{.items[*].metadata.ownerReferences[0].kind}'; }
hand_over() {
	replicas 'select(.spec.containers[0].image | endswith("released")) | .metadata.name' | xargs kubectl --namespace=proxyfleet delete pod
	prints 'ConfigMap ConfigMap ConfigMap' adopted
}
eventually hand_over
eventually prints 'current released released' versions
eventually crawl

step finish the upgrade, and scale the replicas
fleet patch deployment proxyfleet --patch='{"spec": {"minReadySeconds": 0}}'
for want in 'current' 'current current current' 'current current'; do
	fleet scale deployment proxyfleet --replicas="$(wc -w <<<"$want")"
	eventually prints "$want" versions
	eventually prints "$(wc -w <<<"$want")" fleet get pods --output=go-template='{{len .items}}'
	eventually crawl
done

step rotate the token without a gap
old=$token new=$(openssl rand -hex 32)
put_tokens "$old" "$new"
token=$new eventually crawl
crawl
token=$new
put_tokens "$new"
for ip in $(replicas .status.podIP); do
	token=$old eventually prints 401 api "$ip" /v1/proxies --output /dev/null --write-out '%{http_code}'
	crawl
done

step rotate the certificate
new_certificate
eventually crawl
prints "$first" instances # nothing so far has replaced a pod

step drain the node: the budgets keep two proxies and one replica until there is room again
kubectl drain node1 --delete-emptydir-data --timeout=10m >drain.log 2>&1 &
drain=$!
phases() { kubectl get pods --namespace=proxies --output=json | jq -r '[.items[].status.phase] | sort | join(" ")'; }
eventually prints 'Pending Running Running' phases
eventually prints current versions
eventually crawl
kubectl uncordon node1
wait $drain || { cat drain.log && exit 1; }
all_ready
eventually crawl
for uid in $first; do
	[[ $(instances) != *$uid* ]]
done

step uninstall
delete_proxies
kubectl delete -k . --timeout=5m >/dev/null

step install with Helm, after the CRDs
kubectl apply --server-side -k "$CURRENT/api/v1alpha1/crds"
kubectl create namespace proxyfleet
kubectl create namespace proxies
put_tokens "$token"
new_certificate
{ echo fleet: && sed 's/^/  /' fleet.yaml; } >values.yaml
helm install day "$CURRENT/deploy/helm/proxyfleet" --namespace=proxyfleet --wait --values=values.yaml \
	--set='image.repository=localhost/proxyfleet,image.tag=current,tls.secretName=proxyfleet-tls,pods.namespaces={proxies}'
declare_proxies

step add separate gateways, with TLS inspection and a token that can only lease
crawler=$(openssl rand -hex 32) gateways=$(openssl rand -hex 32)
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj '/CN=crawl CA' \
	-addext keyUsage=critical,keyCertSign -keyout ca.key -out ca.pem 2>/dev/null
fleet create secret tls proxyfleet-ca --cert=ca.pem --key=ca.key
fleet create secret generic gateway-token --from-literal=token="$gateways"
fleet create configmap site --from-file=site.crt
put_secret generic day-clients --from-literal=clients="$(printf '%s\n' "crawler gateway $crawler" "gateways lease $gateways")"
cat >gateways.yaml <<YAML
inspect: {hosts: ["*"]}
gateway:
  enabled: true
  autoscaling: {enabled: true}
  token: {secretName: gateway-token}
  resources: {requests: {cpu: 10m}}
  extraArgs: [--allow-destination=${SITE%:*}, --site-ca-file=/site/site.crt]
  volumes: [{name: site, configMap: {name: site}}]
  volumeMounts: [{name: site, mountPath: /site}]
YAML
helm upgrade day "$CURRENT/deploy/helm/proxyfleet" --namespace=proxyfleet --reset-then-reuse-values --values=gateways.yaml
fleet rollout status deployment/day --timeout=5m

# route_gateways points the Service's name at the replicas, because this cluster has neither DNS nor kube-proxy.
route_gateways() {
	fleet patch deployment day-gateway --patch="$(replicas .status.podIP |
		jq -R '{spec: {template: {spec: {hostAliases: split(" ") | map({ip: ., hostnames: ["day.proxyfleet.svc"]})}}}}')"
	fleet rollout status deployment/day-gateway --timeout=5m
}
ready_gateways() { pods proxyfleet-gateway 'select(.status.containerStatuses[0].ready) | .status.podIP'; }

# crawl_gateways fetches 30 inspected pages through each of two gateways. Each must use all three proxies.
crawl_gateways() {
	local ip
	prints 2 wc -w <<<"$(ready_gateways)" || return
	for ip in $(ready_gateways); do
		curl --silent --show-error --fail-early --max-time 20 --noproxy '' --cacert ca.pem --write-out ' %header{proxy-status}\n' \
			--proxy "https://crawler:$crawler@proxyfleet:8888" --proxy-cacert tls.crt --resolve "proxyfleet:8888:$ip" \
			"https://$TLS_SITE/[1-30]" >pages.log &&
			prints 30 grep -c '^page ' pages.log &&
			prints 3 wc -l < <(sort -u pages.log) || return
	done
}
route_gateways
eventually crawl_gateways
crawl_gateways
prints 'false false' pods proxyfleet-gateway '[.spec.volumes[] | has("projected")] | any'

step uninstall with Helm
delete_proxies
helm uninstall day --namespace=proxyfleet --wait
kubectl delete crd $proxies proxypools.crawl.example.com proxysources.crawl.example.com providerhealths.crawl.example.com
kubectl delete namespace proxyfleet proxies --timeout=5m
prints '' kubectl get clusterroles,clusterrolebindings --selector=app.kubernetes.io/name=proxyfleet --output=name
step 'done'
