#!/bin/sh
# Usage: sh mosquitto-ca.sh ca.crt devices-ca.crt SCOPE...
# Copies a device's trust anchors, so that they accept no validator as a client, and only devices with exactly one of the
# scopes. The word `all` in their place admits every device of the mesh. mosquitto cannot check a subject, so each anchor
# gets name constraints in place of its own. A throw-away key signs the copy, since OpenSSL applies an anchor's constraints
# but does not verify its signature. Needs OpenSSL 3.
set -eu
[ $# -ge 3 ] || { echo "name the admitted scopes after the two files, or give 'all' for every device of the mesh" >&2; exit 1; }
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
awk -v work="$work" '/BEGIN CERTIFICATE/ { n++ } n { print > (work "/" n ".crt") }' "$1"
mesh=$(openssl storeutl -noout -text -certs "$1" | sed -n 's/.*Subject:.*Swarmkeep mesh \([0-9a-f]\{8\}\).*/\1/p' | sort -u)
[ ${#mesh} = 8 ] || { echo "$1 is not the ca.crt of one mesh: give the file that 'swarmkeep device run' writes" >&2; exit 1; }
copy=$2
shift 2
[ "$*" != all ] || shift

count=0 permitted='' subjects=''
# Permits the subjects that begin with these attributes.
permit() {
  count=$((count + 1))
  permitted="$permitted, permitted;dirName:subject$count"
  subjects=$(printf '%s\n' "$subjects" "[subject$count]" "$@")
}
for scope; do
  case $scope in
    *[!a-z0-9:/-]* | *:*:* | */) ;;
    grp:?* | geo:?*) permit "O = Swarmkeep mesh $mesh" "OU = $scope"; continue ;;
  esac
  echo "'$scope' is not a scope: give one such as grp:city/lamps" >&2
  exit 1
done
# The constraints apply to the issuers below an anchor too.
[ $# = 0 ] || for file in "$work"/*.crt; do
  name=$(openssl x509 -in "$file" -noout -subject -nameopt RFC2253)
  case $name in "subject=CN=Swarmkeep mesh $mesh"*) permit "${name#subject=}" ;; esac
done

for file in "$work"/*.crt; do
  show() { openssl x509 -in "$file" -noout "$@"; }
  own=$(show -ext subjectKeyIdentifier | grep -oE '(..:)+..$')
  signer=$(show -ext authorityKeyIdentifier 2> /dev/null | grep -m 1 -oE '([0-9A-F]{2}:)+..$') || signer=$own
  # Issuers and the link to previous group keys stay below their anchor.
  if [ "$signer" != "$own" ]; then cat "$file"; continue; fi
  # OpenSSL takes a certificate as an anchor only if the signature's algorithm fits its key.
  case $(show -text) in
    *"Key Algorithm: ED25519"*) openssl genpkey -algorithm ed25519 ;;
    *) openssl genpkey -algorithm ec -pkeyopt ec_paramgen_curve:P-256 ;;
  esac > "$work/key"
  # Without the lines for key identifiers, openssl would derive new ones.
  cat > "$work/extensions" <<END
nameConstraints = critical, excluded;DNS:validator.$mesh.swarm.internal$permitted
subjectKeyIdentifier = $own
authorityKeyIdentifier = none
$subjects
END
  show -pubkey > "$work/public"
  openssl x509 -in "$file" -key "$work/key" -force_pubkey "$work/public" -preserve_dates -extfile "$work/extensions"
done > "$copy.new"
mv "$copy.new" "$copy"
