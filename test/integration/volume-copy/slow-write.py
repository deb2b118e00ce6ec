"""Overwrites a file with zeros in one call, which blocks after it has set ctime. Usage: FILE
It answers the first line of input when the write is blocked, and the second when it is done."""
import ctypes
import fcntl
import mmap
import os
import platform
import struct
import sys
import threading

USERFAULTFD = {"x86_64": 323, "aarch64": 282}[platform.machine()]
UFFDIO_API, UFFDIO_REGISTER = 0xC018AA3F, 0xC020AA00

input()
faults = ctypes.CDLL(None).syscall(USERFAULTFD, 0)
fcntl.ioctl(faults, UFFDIO_API, struct.pack("3Q", 0xAA, 0, 0))
source = mmap.mmap(-1, mmap.PAGESIZE, flags=mmap.MAP_PRIVATE)
address = ctypes.addressof(ctypes.c_char.from_buffer(source))
fcntl.ioctl(faults, UFFDIO_REGISTER, struct.pack("4Q", address, mmap.PAGESIZE, 1, 0))
writer = threading.Thread(target=os.pwrite, args=(os.open(sys.argv[1], os.O_WRONLY), source, 0))
writer.start()
os.read(faults, 32)
print()
input()
os.close(faults)
writer.join()
print()
