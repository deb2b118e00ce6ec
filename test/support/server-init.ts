/**
 * The script that assembles a server's files in new namespaces, and then becomes its systemd.
 *
 * That systemd is the machine's own, and runs as root. These keep it from changing the machine:
 *   - Its root directory is on the server's disk. It shares only the temporary one for writing.
 *   - /sys and /proc/sys are read-only, apart from its own network and control groups.
 *   - /dev has no disk, console or kernel log.
 *   - It lacks the capabilities for the clock, modules and audit rules.
 *   - It runs in container mode, so it leaves mounts, swap and loop devices at its end.
 *   - None of the machine's units is enabled, so nothing cleans /tmp or applies kernel settings.
 */
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { shellQuote } from "@skein/cli/output/text";
import { BOOT_ID_FILE } from "@skein/common/system/install/installation";
import { findPackageRoot } from "@skein/common/system/install/program-package";

const SYSTEMD = "/lib/systemd/systemd";
/** The journal has this line once the startup scripts have run. */
export const BOOTED = "The server has booted";
/** Its scripts run at every boot, in the order of their names. */
export const STARTUP_DIRECTORY = "/var/lib/startup";
/** The command prefix for every process of a server. */
export const DROP_CAPABILITIES = [
  "setpriv",
  "--bounding-set=-sys_time,-wake_alarm,-sys_module,-sys_rawio,-syslog,-audit_control,-audit_read",
];

/** The checkout, and the places where Node.js and other tools may be. */
const READ_ONLY = ["/home", "/opt", "/root", findPackageRoot()].filter(existsSync);

const MOUNT_FILES = `
mkdir -p root usr/upper usr/work etc/upper etc/work
mount --bind root root
cd root
mkdir -p usr etc proc sys dev run mnt srv var/lib var/cache var/log
mkdir -p -m 1777 tmp var/tmp
for name in usr etc; do
  mount -t overlay -o lowerdir=/$name,upperdir=../$name/upper,workdir=../$name/work overlay $name
done
for name in bin sbin lib lib64; do [ -L $name ] || ln -s usr/$name $name; done
[ -L var/run ] || ln -s ../run var/run
share() { mkdir -p ".$2"; mount --bind -o $1 "$2" ".$2"; }
${READ_ONLY.map((path) => `share ro ${shellQuote(path)}`).join("\n")}
share rw ${shellQuote(tmpdir())}`;

const MOUNT_KERNEL = `
mount -t tmpfs -o mode=755 tmpfs run
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount --bind /proc/sys/net proc/sys/net
cat /proc/sys/kernel/random/uuid >run/boot_id
mount --bind run/boot_id .${BOOT_ID_FILE}
mount -t tmpfs -o mode=755 tmpfs dev
mkdir dev/pts dev/net
mkdir -m 1777 dev/shm
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
[ ! -e /dev/net/tun ] || cp -a /dev/net/tun dev/net
ln -s pts/ptmx dev/ptmx
mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
mount -t tmpfs tmpfs dev/shm`;

/** Without the machine's mounts, a server keeps no other server's disk or network alive. */
const LEAVE_MACHINE = `
mkdir run/machine
pivot_root . run/machine
cd /
umount --lazy /run/machine
mount --make-rshared /`;

/** A power cut may follow at once, so it syncs. Of the generators, only the one for fstab stays. */
const FIRST_BOOT = `
if [ ! -e /var/lib/prepared ]; then
  rm -rf /usr/bin/dockerd /usr/sbin/dockerd /usr/local/bin/dockerd /usr/local/bin/skein \\
    /usr/local/lib/skein /usr/local/lib/systemd /etc/systemd/* /usr/lib/systemd/system/*.wants \\
    /usr/lib/systemd/system-shutdown /etc/fstab \\
    /etc/hostname /etc/hosts /etc/machine-id /etc/resolv.conf
  find /usr/lib/systemd/system-generators -mindepth 1 ! -name systemd-fstab-generator -delete
  mkdir -p /etc/systemd/system ${STARTUP_DIRECTORY}
  tr -d - </run/boot_id >/etc/machine-id
  echo "$1" >/etc/hostname
  echo "127.0.0.1 localhost" >/etc/hosts
  echo "nameserver $2" >/etc/resolv.conf
  sync /etc/machine-id /etc/hostname /etc/hosts /etc/resolv.conf
  touch /var/lib/prepared
  sync /var/lib
fi`;

const WRITE_UNITS = `
mkdir -p /run/systemd/journald.conf.d /run/systemd/system/multi-user.target.wants
printf '[Journal]\\nRateLimitBurst=0\\nRuntimeMaxUse=64M\\n' >/run/systemd/journald.conf.d/own.conf
cd /run/systemd/system
for name in logind remount-fs; do ln -s /dev/null systemd-$name.service; done
cat >startup.service <<'END'
[Unit]
Wants=systemd-journald.service dbus.service
After=systemd-journald.service dbus.service
Before=skein.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/bin/run-parts --exit-on-error ${STARTUP_DIRECTORY}
ExecStart=/bin/echo ${BOOTED}
END
ln -s ../startup.service multi-user.target.wants
cd /`;

/** systemd closes its own output, so a child of it passes on the journal. */
const START_SYSTEMD = `
{
  until [ -S /run/dbus/system_bus_socket -a -s /run/log/journal/*/system.journal ]; do
    sleep 0.05
  done
  exec journalctl --follow --lines=all --output=cat
} &
exec ${DROP_CAPABILITIES.join(" ")} env -i container=other ${SYSTEMD} --unit=multi-user.target`;

const SCRIPT = [MOUNT_FILES, MOUNT_KERNEL, LEAVE_MACHINE, FIRST_BOOT, WRITE_UNITS, START_SYSTEMD];

/** Run it on the server's disk, and in its network and control groups. It prints the journal. */
export function listInitCommand(hostname: string, nameServer: string): readonly string[] {
  const unshare = "unshare --mount --uts --ipc --cgroup --pid --kill-child".split(" ");
  return [...unshare, "sh", "-ec", SCRIPT.join(""), "init", hostname, nameServer];
}
