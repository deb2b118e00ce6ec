#!/bin/sh
# make-debian.sh DIRECTORY SUITE PACKAGE…
# Writes Debian's root to debian.tar, and an archive for apt with these packages to packages/.
set -eu
mkdir -p "$1"
cd "$1"
suite=$2
shift 2
rm -rf --one-file-system root packages
unshare --mount debootstrap --variant=minbase "$suite" root
chroot root apt-get clean
chroot root apt-get update
chroot root apt-get install --yes --download-only --no-install-recommends "$@"

mkdir packages
mv root/var/cache/apt/archives/*.deb packages
for file in packages/*.deb; do
  dpkg-deb --field "$file"
  echo "Filename: ./${file#*/}"
  echo "Size: $(stat -c %s "$file")"
  echo "SHA256: $(sha256sum <"$file" | cut -d ' ' -f 1)"
  echo
done >packages/Packages

# As in Debian's own image, installing a package starts no server.
printf '#!/bin/sh\nexit 101\n' >root/usr/sbin/policy-rc.d
chmod +x root/usr/sbin/policy-rc.d
echo force-unsafe-io >root/etc/dpkg/dpkg.cfg.d/unsafe-io
rm -rf root/var/lib/apt/lists/* root/var/cache/apt/*.bin root/usr/share/doc root/usr/share/locale
: >root/etc/apt/sources.list
tar --numeric-owner -cf debian.new -C root .
mv debian.new debian.tar
rm -rf --one-file-system root
