"""Prints all that a copy of a set must keep, one line for each path. Usage: DIRECTORY"""
import hashlib
import os
import stat
import sys

first_paths = {}


def visit(name, path):
    info = os.lstat(name)
    if stat.S_ISSOCK(info.st_mode):
        return
    content = None
    if stat.S_ISREG(info.st_mode):
        with open(name, "rb") as file:
            content = hashlib.sha256(file.read()).hexdigest()[:16]
    elif stat.S_ISLNK(info.st_mode):
        content = os.readlink(name)
    keys = sorted(os.listxattr(name, follow_symlinks=False))
    attributes = [(key, os.getxattr(name, key, follow_symlinks=False)) for key in keys]
    first = first_paths.setdefault(info.st_ino, path)
    print(repr((path, oct(info.st_mode), info.st_uid, info.st_gid, info.st_rdev, content,
                attributes, first if first != path else None)), info.st_mtime_ns, sep="\t")
    if stat.S_ISDIR(info.st_mode):
        os.chdir(name)
        for child in sorted(os.listdir(b".")):
            if b"/" in path or child != b"identity":
                visit(child, path + b"/" + child)
        os.chdir("..")


os.chdir(sys.argv[1])
for volume in sorted(os.listdir(b".")):
    visit(volume, volume)
