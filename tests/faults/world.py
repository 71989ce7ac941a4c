"""world -- machines of their own: a network that can be cut, disks of a few MiB, disks and clocks that ail.

    world.enter()                       # this program starts again, inside; needs root
    net = world.Network(3)              # machines 1 to 3; who steers and writes is CLIENTS
    net.cut([1], [2, 3])                # what 1 sends to 2 and 3 arrives nowhere, and nobody is told
    net.heal()
    world.make_disk(folder, 100)        # an ext4 of 100 MiB is mounted there
    ills = world.Ills(path); ills.sync_ms = 500

Everything lives in namespaces of this program's processes: when it ends, whatever ends it, the kernel ends
them all and takes networks, mounts and loop devices back.
"""
import os
import signal
import struct
import subprocess
import sys

NET = "10.77.0.0/24"
CLIENTS = 254
CLOCK_JUMP_MAX_S = 3000
NOWHERE = "02:00:00:00:00:01"  # nobody's hardware address: packets vanish without a word to their sender
INSIDE = "FAULTS_AREINSIDE"


def run(*words, text=None):
    done = subprocess.run([str(word) for word in words], input=text, text=True, capture_output=True, check=False)
    if done.returncode != 0:
        raise OSError(f"{' '.join(map(str, words))}: {done.stderr.strip()}")


def is_inside():
    return INSIDE in os.environ


def enter():
    if not is_inside():
        if os.geteuid() != 0:
            sys.exit("networks, mounts and disks of their own need root")
        os.environ[INSIDE] = "1"
        os.execvp("unshare", ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
                              sys.executable, *sys.argv])
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # the first process of a namespace ignores it else
    run("ip", "link", "set", "lo", "up")


def address(machine):
    return f"10.77.0.{machine}"


class Network:
    """A bridge, and a namespace for each machine. One at a time."""

    def __init__(self, machines):
        self.machines = range(1, machines + 1)
        os.makedirs("/run/netns", exist_ok=True)
        run("mount", "-t", "tmpfs", "none", "/run/netns")  # names of ours are seen by nobody else
        run("ip", "-batch", "-", text=f"link add br0 type bridge\naddress add {address(CLIENTS)}/24 dev br0\nlink set br0 up\n")
        for n in self.machines:
            run("ip", "-batch", "-", text=f"netns add m{n}\nlink add v{n} type veth peer name eth0 netns m{n}\n"
                                          f"link set v{n} master br0 up\n")
            run("ip", "-n", f"m{n}", "-batch", "-", text=f"link set lo up\naddress add {address(n)}/24 dev eth0\nlink set eth0 up\n")
        self.cuts = set()

    def close(self):
        for n in self.machines:
            run("ip", "link", "delete", f"v{n}")  # the kernel would do it with the namespace, but some time later
            run("ip", "netns", "delete", f"m{n}")
        run("ip", "link", "delete", "br0")
        run("umount", "/run/netns")

    @staticmethod
    def enter(machine):
        """Words before a command that runs there."""
        return ["nsenter", f"--net=/run/netns/m{machine}"]

    @staticmethod
    def _neighbours(machine, lines):
        where = ["ip"] if machine == CLIENTS else ["ip", "-n", f"m{machine}"]
        device = "br0" if machine == CLIENTS else "eth0"
        run(*where, "-batch", "-", text="".join(f"neighbour {line} dev {device}\n" for line in lines))

    def cut(self, senders, receivers):
        """One way. Connections stay and hear of no error."""
        for a in senders:
            new = [b for b in receivers if b != a and (a, b) not in self.cuts]
            if new:
                self._neighbours(a, [f"replace {address(b)} lladdr {NOWHERE} nud permanent" for b in new])
                self.cuts |= {(a, b) for b in new}

    def part(self, some, others):
        self.cut(some, others)
        self.cut(others, some)

    def heal(self):
        for a in {a for a, _ in self.cuts}:
            self._neighbours(a, [f"delete {address(b)}" for x, b in self.cuts if x == a])
        self.cuts = set()


def make_disk(folder, mib):
    """An ext4 of its own, below `folder`. Gone with the mount."""
    folder.mkdir(parents=True, exist_ok=True)
    image = folder.with_suffix(".ext4")
    with open(image, "wb") as file:
        file.truncate(mib << 20)
    run("mkfs.ext4", "-q", "-m", "0", image)
    run("mount", "-o", "loop", image, folder)


def drop_disk(folder):
    run("umount", folder)


def byte_at(path, position, flip=0):
    with path.open("r+b", buffering=0) as file:
        was = os.pread(file.fileno(), 1, position)[0]
        if flip:
            os.pwrite(file.fileno(), bytes([was ^ flip]), position)
    return was


class Ills:
    """What ails one process, which has tests/lib/preload/ailing.c preloaded. All is well at the beginning."""

    AILS = ("sync_ms", "errors", "errors_at_syncfs", "ahead_ms")
    HITS = ("fdatasync_delayed", "fdatasync_failed", "syncfs_delayed", "syncfs_failed", "clock_wrong")
    FIELDS = (*AILS, "fooled", *HITS)

    def __init__(self, path):
        path.write_bytes(bytes(8 * len(self.FIELDS)))
        object.__setattr__(self, "file", os.open(path, os.O_RDWR | os.O_CLOEXEC))

    def __getattr__(self, name):
        return struct.unpack("q", os.pread(self.file, 8, 8 * self.FIELDS.index(name)))[0]

    def __setattr__(self, name, value):
        os.pwrite(self.file, struct.pack("q", value), 8 * self.FIELDS.index(name))

    def end(self):
        for name in self.AILS:
            setattr(self, name, 0)
