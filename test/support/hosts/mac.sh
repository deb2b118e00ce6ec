# A part of boot.sh that makes Linux resemble macOS. It cannot emulate BSD's rules for binding
# ports, its versions of sed and other tools, kqueue, or a file system that ignores case.

ip address flush dev lo to 127.0.0.0/8
ip address add 127.0.0.1/32 dev lo
echo 49152 65535 >/proc/sys/net/ipv4/ip_local_port_range

# TMPDIR has 49 characters and leads through a link, like /var/folders/…/T/.
mkdir -p "$home/.private/xxxxxxxxxxxxxx/T"
ln -s .private "$home/.folders"
chown -R --reference="$home" "$home/.private"

# Every Node.js process reports darwin, whatever its environment. Without /proc, Node.js takes
# process.execPath from its first argument, so its children start through this script too.
umount /run/host/bin/node
touch /run/host/node
mount --bind "$node" /run/host/node
cat >/run/host/bin/node <<'END'
#!/usr/bin/perl
exec { "/run/host/node" } "/run/host/bin/node", "--require=/run/host/darwin.cjs", @ARGV;
END
chmod 755 /run/host/bin/node
cat >/run/host/darwin.cjs <<'END'
Object.defineProperty(process, "platform", { value: "darwin" });
process.execArgv = process.execArgv.filter((flag) => !flag.endsWith(__filename));
// These work on a Mac, but need /proc here.
const readHeap = () => require("node:v8").getHeapStatistics();
process.memoryUsage = () => {
  const { total_heap_size: heapTotal, used_heap_size: heapUsed, external_memory: external } = readHeap();
  return { rss: process.memoryUsage.rss(), heapTotal, heapUsed, external, arrayBuffers: external };
};
process.memoryUsage.rss = () => process.resourceUsage().maxRSS * 1024;
END

mkdir /run/host/proc
mount -t proc proc /run/host/proc
install -m 755 "$here/mac-ps.pl" /run/host/ps
mount --bind /run/host/ps /bin/ps
install -m 755 "$here/mac-lsof.pl" /run/host/bin/lsof
mount --bind /bin/bash /bin/sh

# Apple's script and stty take other arguments, and that script reads no socket.
cp /usr/bin/script /bin/stty /run/host
cat >/run/host/mac-script <<'END'
#!/bin/bash
[ "$1 $2 $3 $4" = "-q /dev/null /bin/sh -c" ] && [ ! -S /dev/stdin ] || exit 1
# No exec: unlike Apple's, this script waits for children that it did not start.
/run/host/script -qefE always -c "$5" /dev/null
END
cat >/run/host/mac-stty <<'END'
#!/bin/bash
[ "$1" != -F ] && exec /run/host/stty "${@/#-f/-F}"
END
# GNU's mkfifo -m needs /proc.
printf '#!/bin/bash\numask 077 && exec /usr/bin/mkfifo "${@: -1}"\n' >/run/host/bin/mkfifo
chmod 755 /run/host/mac-* /run/host/bin/mkfifo
mount --bind /run/host/mac-script /usr/bin/script
mount --bind /run/host/mac-stty /bin/stty

# /dev has no shm, and /dev/fd works without /proc.
mkdir -p /run/host/dev/pts
cd /run/host/dev
for device in null random tty urandom zero; do touch $device && mount --bind /dev/$device $device; done
mount -t devpts -o newinstance,ptmxmode=666 none pts
ln -s pts/ptmx /run/host/proc/self/fd .
ln -s fd/0 stdin
ln -s fd/1 stdout
ln -s fd/2 stderr
mount --rbind . /dev

hide_tools crun fallocate flock ip nft nsenter prlimit setpriv setsid ss unshare
for directory in /sys /proc; do mount -t tmpfs -o ro none $directory; done
