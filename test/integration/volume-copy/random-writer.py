"""Changes a directory at random. Usage: DIRECTORY SEED. Each line of input is a number of changes,
which it answers when they are done, or `run`, after which it goes on until it is killed."""
import mmap
import os
import random
import shutil
import stat
import struct
import sys
import time

os.chdir(sys.argv[1])
rng = random.Random(int(sys.argv[2]))
NAMES = [b"a", b"a.b", b"b", b"c", b"new\nline", b"\xff\xfe", b"-T", b"@1 \\n", "é".encode(), b"x" * 255]
SIZES = [0, 1, 100, 4096, 16383, 16384, 16385, 40000, 300000]
IDS = [0, 1, 999, 65534]
mappings = []


def list_paths():
    found = []
    for parent, directories, files in os.walk(b"."):
        found += [os.path.join(parent, name) for name in directories + files]
    return sorted(found)


def pick(test=lambda mode: True):
    return rng.choice([path for path in list_paths() if test(os.lstat(path).st_mode)])


def remove(path):
    if os.path.lexists(path):
        (shutil.rmtree if stat.S_ISDIR(os.lstat(path).st_mode) else os.unlink)(path)


def vacate():
    """Returns a free path. Something of another type may have had it."""
    parents = [b"."] + [path for path in list_paths() if stat.S_ISDIR(os.lstat(path).st_mode)]
    path = os.path.join(rng.choice(parents), rng.choice(NAMES))
    remove(path)
    return path


def create():
    with open(vacate(), "wb") as file:
        file.write(rng.randbytes(rng.choice(SIZES)))


def write():
    size = rng.choice(SIZES)
    with open(pick(stat.S_ISREG), "r+b") as file:
        file.seek(rng.choice(SIZES + [2_000_000]))
        file.write(rng.choice([bytes(size), rng.randbytes(size)]))


def write_and_restore_time():
    path = pick(stat.S_ISREG)
    before = os.stat(path)
    with open(path, "r+b") as file:
        file.write(rng.randbytes(1))
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def map_file():
    with open(pick(stat.S_ISREG), "r+b") as file:
        mappings.append(mmap.mmap(file.fileno(), 0))
    del mappings[:-4]


def store():
    mapping = rng.choice(mappings)
    if mapping.size() > 0:
        mapping[0] = rng.randrange(256)


def set_acl():
    entries = [(1, 7, -1), (2, rng.randrange(8), rng.choice(IDS)), (4, 5, -1), (16, 7, -1), (32, 0, -1)]
    value = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    name = "system.posix_acl_" + rng.choice(["access", "default"])
    os.setxattr(pick(), name, value, follow_symlinks=False)


def set_attribute():
    name = rng.choice([b"user.a", b"user.b=%3D\n\xff", b"trusted.t"])
    os.setxattr(pick(), name, rng.randbytes(rng.choice([0, 5, 900])), follow_symlinks=False)


def set_capability():
    value = struct.pack("<5I", 0x2000001, 1 << rng.randrange(14), 0, 0, 0)
    os.setxattr(pick(stat.S_ISREG), "security.capability", value)


def remove_attribute():
    path = pick()
    name = rng.choice(sorted(os.listxattr(path, follow_symlinks=False)))
    os.removexattr(path, name, follow_symlinks=False)


def set_time():
    os.utime(pick(), ns=(0, rng.randrange(-10**18, 4 * 10**18)), follow_symlinks=False)


CHANGES = [
    create, create, create, write, write, write, write_and_restore_time, map_file, store, store,
    set_acl, set_attribute, set_capability, remove_attribute, set_time,
    lambda: os.mkdir(vacate()),
    lambda: os.mkdir(vacate()),
    lambda: os.mkfifo(vacate()),
    lambda: os.mknod(vacate(), stat.S_IFSOCK),
    # This major number is reserved for local use, so no driver has it.
    lambda: os.mknod(vacate(), rng.choice([stat.S_IFCHR, stat.S_IFBLK]), os.makedev(60, 70000)),
    lambda: os.symlink(rng.choice([b"/nowhere", b"../a", b"\xff" * 200]), vacate()),
    lambda: os.link(pick(), vacate(), follow_symlinks=False),
    lambda: os.link(pick(stat.S_ISREG), vacate()),
    lambda: os.rename(pick(), vacate()),
    lambda: os.rename(pick(stat.S_ISDIR), vacate()),
    lambda: os.truncate(pick(stat.S_ISREG), rng.choice(SIZES)),
    lambda: os.chmod(pick(lambda mode: not stat.S_ISLNK(mode)), rng.randrange(0o10000)),
    lambda: os.lchown(pick(), rng.choice(IDS), rng.choice(IDS)),
    lambda: remove(pick()),
]


def change():
    try:
        rng.choice(CHANGES)()
    except (OSError, IndexError, ValueError):
        pass  # The change does not suit what was picked.


for line in sys.stdin:
    while line == "run\n":
        change()
        time.sleep(0.005)
    for _ in range(int(line)):
        change()
    print(flush=True)
