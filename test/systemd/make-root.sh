#!/bin/sh
# make-root.sh DIRECTORY SUITE: an x86 Debian machine with its defaults and no kernel, in
# DIRECTORY/root. It is made again if the packages change.
set -eu
mkdir -p "$1"
cd "$1"
packages=systemd-sysv,udev,kmod,dbus,dbus-user-session,libpam-systemd
packages=$packages,zstd,iproute2,nftables,curl,procps,libatomic1,login
packages=$packages,crun,uidmap,busybox-static,catatonit
[ "$(cat packages 2>/dev/null)" != "$packages" ] || exit 0
rm -rf --one-file-system root packages amd64 arm64
unshare --mount debootstrap --variant=minbase --include=$packages "$2" root
# The Node.js of Debian 12 is too old.
[ "$2" = bookworm ] || chroot root apt-get install -y -qq --no-install-recommends nodejs
chroot root apt-get clean
echo guest >root/etc/hostname
chroot root useradd --create-home ada
echo "$packages" >packages
