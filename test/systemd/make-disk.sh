#!/bin/sh
# make-disk.sh DIRECTORY SUITE amd64|arm64: the machine of make-root.sh as disk, kernel and initrd,
# in DIRECTORY/amd64 or DIRECTORY/arm64. They are made again if this script changes.
#
# No arm64 program runs here, since emulating dpkg takes many minutes. The files of the arm64
# packages replace those of the x86 ones. What their scripts configured suits both.
set -eu
architecture=$3
version=$(cksum <"$0")
sh "$(dirname "$0")/make-root.sh" "$1" "$2"
cd "$1"
[ "$(cat "$architecture/version" 2>/dev/null)" != "$version" ] || exit 0
rm -rf --one-file-system "$architecture"
mkdir "$architecture"
cd "$architecture"
cp -a ../root root
mkdir root/debs

chroot root sh -es "$architecture" <<'END'
apt="-qq -o APT::Architecture=$1 -o APT::Architectures=$1 -o APT::Sandbox::User=root"
apt="$apt -o Acquire::Languages=none -o Dir::State::status=/dev/null"
apt-get $apt update
kernel=$(apt-cache $apt show "linux-image-cloud-$1" | sed -n 's/^Depends: \([^ ,]*\).*/\1/p')
foreign=$(dpkg-query -W -f '${Package} ${Architecture}\n' | grep -v -e ' all$' -e " $1$" | cut -d' ' -f1)
cd /debs
apt-get $apt download $kernel $foreign
END
[ "$architecture" = amd64 ] || rm -r root/usr/lib/x86_64-linux-gnu root/etc/ld.so.cache
for package in root/debs/*.deb; do
  dpkg-deb --fsys-tarfile "$package" | tar x -C root --keep-directory-symlink
done
rm -r root/debs root/var/lib/apt/lists
mv root/boot/vmlinuz-* kernel

# The initrd only mounts the disk. Its files are listed by the x86 programs of ../root.
release=$(ls root/lib/modules)
mkdir -p start/bin start/dev start/root
cp root/bin/busybox start/bin
unshare --mount sh -es "$release" <<'END'
mount --rbind . ../root/mnt
chroot ../root depmod -b /mnt/root "$1"
chroot ../root modprobe -d /mnt/root -S "$1" --show-depends -a virtio_pci virtio_blk virtio_console ext4 |
  awk '$1 == "insmod" && !seen[$2]++ { sub("/mnt/", "", $2); print $2 }' |
  while read -r module; do
    name=$(basename "$module" .xz)
    xz -dcf "$module" >"start/$name"
    echo "$name" >>start/modules
  done
END
cat >start/init <<'END'
#!/bin/busybox sh
busybox mount -t devtmpfs none /dev
for module in $(busybox cat /modules); do busybox insmod "/$module"; done
busybox mount -t ext4 /dev/vda /root
exec busybox switch_root /root /sbin/init
END
chmod +x start/init
(cd start && find . | ../../root/bin/busybox cpio -o -H newc) >initrd

# The tests' way in: a line of base64 on a virtio port is run, and answered by one line.
cat >root/usr/local/bin/test-shell <<'END'
#!/bin/sh
exec <>"$(echo /dev/vport*)" >&0
echo booted
while read -r line; do
  sh -ec "$(echo "$line" | base64 -d)" </dev/null >/run/test-output 2>&1
  echo "$? $(base64 -w0 /run/test-output)"
  rm /run/test-output
done
END
chmod +x root/usr/local/bin/test-shell
cat >root/etc/systemd/system/test-shell.service <<'END'
[Unit]
After=systemd-logind.service systemd-user-sessions.service
[Service]
ExecStart=/usr/local/bin/test-shell
Environment=HOME=/root
END
ln -s ../test-shell.service root/etc/systemd/system/multi-user.target.wants

mke2fs -q -F -t ext4 -d root disk 3G
rm -r --one-file-system root start
echo "$version" >version
