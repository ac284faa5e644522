#!/bin/bash
# recovery.sh STEP: sets up the installation of docs/recovery.md and docs/clusters.md, or checks what one of their recipes has done.
# It runs on the first host. See recovery_test.go.
set -euxo pipefail

first=bastion-1.example.org second=bastion-2.example.org

eventually() {
	local end=$((SECONDS + 60))
	until "$@" 2>attempt.err; do
		((SECONDS < end)) || { cat attempt.err >&2 && exit 1; }
		sleep 0.2
	done
}

# says PATTERN COMMAND: the command prints that, whether it fails or not.
says() { [[ $("${@:2}" 2>&1) =~ $1 ]]; }

fails() { ! "$@"; }

# person NAME HOST:PORT: asks the cluster who the person with that ID token is.
person() {
	kubectl --kubeconfig=/dev/null --server="https://$2" --certificate-authority=/etc/kuberelay/authority.crt --token="$(cat "$1.jwt")" auth whoami
}

stolen() { kubectl --kubeconfig=stolen.kubeconfig --server="https://$1:8443" get --raw=/api; }

# serves HOST: the host serves prod, but not to those who are revoked.
serves() {
	eventually says sam@example.org person sam "$1:8443"
	says revoked curl -qs --cacert /etc/kuberelay/authority.crt --oauth2-bearer "$(cat ann.jwt)" "https://$1:8443/api"
	says revoked stolen "$1"
}

same() { eventually says "$1 +alive[^"$'\n'"]* same" kuberelay status; }

# The laptop's proxy can use the host, so another one may go.
usable() {
	eventually says "$1:8443 +READY" ssh laptop kuberelay status --admin=127.0.0.1:9811
}

add_cluster() {
	kuberelay clusters add "$1" --kubeconfig="$2" --grants-like=prod --cluster-role=cluster-admin >roles.yaml
	kubectl --kubeconfig="$2" apply -f roles.yaml
}

# reach KUBECONFIG CONTEXT NAME: asks for the namespaces NAME-…, which do not exist, with each kind of client.
reach() {
	local kubectl=(kubectl --kubeconfig="$1" --context="$2")
	fails "${kubectl[@]}" get namespace "$3-kubectl"
	fails "${kubectl[@]}" get --raw="/api/v1/namespaces/$3-raw"
	"${kubectl[@]}" proxy --unix-socket="$3.sock" &
	eventually curl -qs --unix-socket "$3.sock" "http://localhost/api/v1/namespaces/$3-proxy"
	kill $!
}

case $1 in
setup)
	kuberelay init --kubeconfig=prod-admin.kubeconfig --host=$first --users=alice,bob --policy=everything --cluster-role=cluster-admin \
		--issuer="$2" --issuer-certificate-authority="$3" --client-id=kuberelay --groups=engineering,data >roles.yaml
	kubectl --kubeconfig=prod-admin.kubeconfig apply -f roles.yaml
	cp staging-admin.kubeconfig earlier-admin.kubeconfig
	add_cluster staging staging-admin.kubeconfig
	kuberelay hosts add $second | ssh $second kuberelay join -
	ssh $second systemctl start kuberelay &
	systemctl start kuberelay
	wait $!
	same $second
	kuberelay kubeconfig --client=alice >stolen.kubeconfig
	stolen $first
	kuberelay revoke "$(kuberelay certificates -o name)"
	kuberelay kubeconfig --client=bob >bob.kubeconfig
	scp bob.kubeconfig laptop:
	ssh laptop 'exec kuberelay proxy --kubeconfig=bob.kubeconfig --address=10.2.0.5 --accept-hosts=. --admin-address=127.0.0.1:9811' >proxy.log 2>&1 &
	echo $! >proxy.pid
	usable $second
	# Only the second host knows Ann's spelling.
	eventually person ann $second:8443
	kuberelay revoke Ann@example.org
	;;
left)
	serves $first
	serves $second
	;;
group)
	fails says 'lacks the group' kuberelay check
	for address in $first:8443 $second:8443 $second:8444; do eventually says 'data support' person sam "$address"; done
	;;
rebuilt)
	for host in $first $second; do
		eventually says "$(kubectl --kubeconfig=staging-admin.kubeconfig get --raw=/api | grep -o '"serverAddress":"[^"]*"')" \
			kubectl --kubeconfig=bob.kubeconfig --server="https://$host:8444/clusters/staging" get --raw=/api
	done
	fails kubectl --kubeconfig=staging-admin.kubeconfig auth can-i delete pods --as=sam --as-group=support
	fails grep kuberelay-users roles.yaml
	same $second
	cp /etc/kuberelay/staging.token retired.token
	;;
retired)
	fails grep -rlFf retired.token "$MACHINES"/bastion-{1,2}/root/{etc,var/lib}/kuberelay
	same $second
	# The cluster that was staging before its rebuild stands in for a new one.
	kubectl --kubeconfig=earlier-admin.kubeconfig delete serviceaccounts -A -l app.kubernetes.io/managed-by=kuberelay
	add_cluster prod-eu earlier-admin.kubeconfig
	eventually says 'different configuration in .*listeners' kuberelay status
	kuberelay hosts add --replace $second | ssh $second kuberelay renew --with-config -
	kuberelay kubeconfig --client=bob >new.kubeconfig
	eventually kubectl --kubeconfig=new.kubeconfig --context=prod-eu get --raw=/api
	sed 's|/clusters/staging||' bob.kubeconfig >pathless.kubeconfig # as earlier releases wrote it
	reach new.kubeconfig prod-eu meant
	reach bob.kubeconfig staging astray
	reach pathless.kubeconfig staging astray-pathless
	;;
restored)
	serves $first
	usable $first
	;;
replaced)
	same $second
	serves $second
	;;
renamed)
	same bastion-2.example.net
	serves bastion-2.example.net
	usable bastion-2.example.net
	;;
alone)
	# With no other host to supply them, the revocations must come from the backup. $2 restores it.
	kill "$(cat proxy.pid)"
	mv kuberelay.tgz whole.tgz
	head -c "$(($(stat -c %s whole.tgz) / 2))" whole.tgz >kuberelay.tgz
	fails bash -c "$2"
	zcat whole.tgz | tar --delete var/lib/kuberelay/state.json | gzip >kuberelay.tgz
	fails bash -c "$2"
	test ! -e /etc/kuberelay
	mv whole.tgz kuberelay.tgz
	bash -c "$2"
	serves $first
	fails says 'may be lost' kuberelay status
	;;
uninstalled)
	fails says kuberelay kubectl --kubeconfig=prod-admin.kubeconfig get -A -o name serviceaccounts,clusterroles,clusterrolebindings,roles,rolebindings
	;;
*) exit 2 ;;
esac
