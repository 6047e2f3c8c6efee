# shellcheck shell=bash
# Creates the cluster that each Kubernetes how-to starts from, in the function named after the page.
# Helm finds the stand-in charts kong/kong and ingress-nginx/ingress-nginx in the working directory.

# The pages omit Helm's output, which contains the time.
helm() {
  if [[ $1 == get ]]; then
    command helm "$@"
    return
  fi
  command helm "$@" >&2
  if [[ $* == *update[-_]status=true* ]]; then publish_old_address; fi
}

# Stands in for the download of a release's source archive.
source_archive() {
  tar -cz -C "$ROOT" --transform "s,^,sluice-$VERSION/,S" deploy/helm
}

# Does what the old controller would do.
publish_old_address() {
  kubectl patch ingress demo --subresource=status -p '{"status":{"loadBalancer":{"ingress":[{"ip":"192.0.2.1"}]}}}' >&2
}

# Takes the Ingress's class and annotations as flags.
create_application() {
  kubectl create deployment demo --image=sluice/demo --port=8100
  kubectl expose deployment demo --port=80 --target-port=8100
  kubectl create ingress demo --rule='demo.example.com/*=demo:80' "$@"
  publish_old_address
}

new-cluster() {
  kubectl delete crd --all
}

from-ingress-nginx() {
  new-cluster
  kubectl create secret generic users --from-literal=auth="alice:$(openssl passwd -apr1 secret-of-alice)"
  create_application --class=nginx --annotation=nginx.ingress.kubernetes.io/{auth-type=basic,auth-secret=users,http2-push-preload=true}
  helm install ingress-nginx ingress-nginx/ingress-nginx -n ingress-nginx --create-namespace --wait
}

new-load-balancer() {
  from-ingress-nginx
}

from-kong() {
  helm install kong kong/kong -n kong --create-namespace --wait
  # Like those of Kong's chart, these CRDs belong to no release.
  kubectl create -f "$ROOT"/deploy/helm/sluice/files/crds
  kubectl wait crd --all --for=condition=Established
  kubectl apply -f - <<'YAML'
apiVersion: v1
kind: Secret
metadata: {name: alice-key, labels: {konghq.com/credential: key-auth}}
stringData: {key: secret-of-alice}
---
apiVersion: configuration.konghq.com/v1
kind: KongConsumer
metadata: {name: alice, annotations: {kubernetes.io/ingress.class: kong}}
username: alice
credentials: [alice-key]
---
apiVersion: configuration.konghq.com/v1
kind: KongPlugin
metadata: {name: api-key}
plugin: key-auth
YAML
  create_application --class=kong --annotation=konghq.com/plugins=api-key
}
