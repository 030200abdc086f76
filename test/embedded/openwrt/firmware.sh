# The first process of new namespaces: makes /etc and /usr/bin those of a fresh firmware, and empties /var/run.
set -e
here=$(dirname "$0")
mount -t tmpfs tmpfs /run
for folder in /etc /usr/bin; do
	mkdir -p "/run/flash$folder/upper" "/run/flash$folder/work"
	mount -t overlay overlay -o "lowerdir=$folder,upperdir=/run/flash$folder/upper,workdir=/run/flash$folder/work" $folder
done
mkdir -p /etc/init.d /etc/rc.d
install "$here/rc.common" /etc
install "$here/mosquitto" /etc/init.d
install "$here/ubus" /usr/bin
printf '#!/bin/sh\nname=$1; shift; exec "/etc/init.d/$name" "$@"\n' > /usr/bin/service
chmod 755 /usr/bin/service
ln -sf "$(command -v busybox)" /bin/sh
echo booted
# Ends with the test's process.
read -r _
