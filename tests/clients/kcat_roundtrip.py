"""kcat_roundtrip -- kcat writes lines with a codec and reads them back: byte for byte, in order,
offsets dense from 0. Codecs as kcat's -z has them. It numbers its batches: else those that wait while a busy
machine changes leaders are sent twice, as they may be."""
import hashlib
import random
import subprocess


def lines(count, seed):
    """Lines of printable text, of UTF-8 and of raw bytes; each at least as long as compresses alone."""
    dice = random.Random(seed)
    out = []
    for i in range(count):
        head = f"{i} {hashlib.sha1(str(i).encode()).hexdigest()[:dice.randrange(4, 20)]} ".encode()
        filler = dice.choice((b"abcabc", "äöü€".encode(), b"\x01\x02\xfe\xff", b"  \t "))
        out.append(head + filler * dice.randrange(24, 60))
    return out


def run(bootstrap, topic, codec, count, folder):
    """What is wrong, or None."""
    wanted = lines(count, topic)
    file = folder / f"{topic}.lines"
    file.write_bytes(b"".join(line + b"\n" for line in wanted))
    subprocess.run(["kcat", "-P", "-b", bootstrap, "-t", topic, "-p", "0", "-z", codec, "-X", "linger.ms=5",
                    "-X", "enable.idempotence=true", "-l", str(file)], check=True, timeout=300, stdout=subprocess.DEVNULL)
    # %S is the length, so that a newline in the wrong place is seen as what it is.
    read = subprocess.run(["kcat", "-C", "-b", bootstrap, "-t", topic, "-p", "0", "-o", "beginning", "-e", "-q",
                           "-f", "%o %S %s\n"], check=True, timeout=300, stdout=subprocess.PIPE).stdout
    expected = b"".join(b"%d %d %s\n" % (i, len(line), line) for i, line in enumerate(wanted))
    if read == expected:
        return None
    for i, (a, b) in enumerate(zip(read.splitlines(), expected.splitlines())):
        if a != b:
            return f"line {i}: {a[:80]!r} instead of {b[:80]!r}"
    return f"{len(read)} bytes instead of {len(expected)}"
