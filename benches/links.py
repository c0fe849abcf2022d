#!/usr/bin/env python3
"""Measures real nodes on narrow links, and under many writers.

  benches/links.py [links] [writers] [hot]

links    Repair, handoff, refill and join at 10 and 100 Mbit/s. Each must move its data at half the link's rate or more,
         with at most 1.5 times the bytes of the data. All nodes share one link: loopback, limited by `tc`.
writers  1 to 200 writers of 100 B, 10 KB and 1 MiB. Beyond its peak, throughput must stay at 70 % of it or more.
         Each figure is the median of three rounds.
hot      The datagrams of an operation on one key of 10 KB, and on 1,000 keys. No figure is required.

It needs Linux, `tc`, and root or user namespaces, and takes about six minutes. It exits with 1 if a figure falls short.
DYNAMO names the command (default: target/release/dynamo). VALUE_BYTES is the size of the values on links (default: 200000).
"""
import contextlib, json, os, re, shutil, signal, statistics, subprocess, sys, tempfile, time, urllib.request

DYNAMO = os.path.abspath(os.environ.get("DYNAMO", "target/release/dynamo"))
VALUE_BYTES = int(os.environ.get("VALUE_BYTES", 200_000))
# The data of a case is what its link carries in this time.
LINK_SECONDS = 3
# A case that takes longer has failed.
MAX_SECONDS = 12
WRITER_SECONDS = 3
WRITERS = (1, 4, 16, 50, 200)
# One slow or fast moment of the machine must not decide the result, so the numbers of writers take turns.
WRITER_ROUNDS = 3


def run(*words, **environment):
    return subprocess.run(map(str, words), capture_output=True, text=True, env=os.environ | environment).stdout


def wait(condition, seconds=30):
    end = time.time() + seconds
    while not (holds := condition()) and time.time() < end:
        time.sleep(0.05)
    return holds


class Cluster(contextlib.AbstractContextManager):
    """N=3, R=W=2. Node i listens on port 7400 + i, and has its metrics on port 7500 + i."""

    def __init__(self, founders):
        self.folder, self.processes = tempfile.TemporaryDirectory(), {}
        self.founders = founders

    def __enter__(self):
        self.start(range(self.founders), "--bootstrap")
        assert wait(lambda: all(self.page(node, "readyz") for node in range(self.founders)))
        return self

    def __exit__(self, *_):
        for node in list(self.processes):
            self.kill(node)
        self.folder.cleanup()

    def start(self, nodes, *flags, tables=""):
        member = lambda node: f'name = "n{node}"\naddress = "127.0.0.1:{7400 + node}"\n'
        for node in nodes:
            me = f'node = "n{node}"\n' if node < self.founders else f"[joiner]\n{member(node)}"
            path = f"{self.folder.name}/n{node}.toml"
            with open(path, "w") as file:
                file.write(f'data = "n{node}"\nmetrics = "127.0.0.1:{7500 + node}"\n{me}')
                file.write("[cluster]\nn = 3\nr = 2\nw = 2\n")
                file.writelines(f"[[nodes]]\nid = {it}\n{member(it)}" for it in range(self.founders))
                file.write(tables)
            command = [DYNAMO, "node", "--config", path, *flags]
            self.processes[node] = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def kill(self, node):
        process = self.processes.pop(node)
        process.kill()
        process.wait()

    def page(self, node, name):
        try:
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            return opener.open(f"http://127.0.0.1:{7500 + node}/{name}", timeout=5).read().decode()
        except OSError:
            return ""

    def ask(self, *words, nodes=1):
        addresses = ",".join(f"127.0.0.1:{7400 + node}" for node in range(nodes))
        return json.loads(run(DYNAMO, *words, "--json", DYNAMO_NODES=addresses) or "{}")

    def fill(self, keys):
        self.ask("bench", "--workload", "c", "--keys", keys, "--value-bytes", VALUE_BYTES, "--clients", 2, "--seconds", 0.01)

    def is_whole(self, count):
        status = self.ask("status", nodes=count)
        nodes = [(node.get("state"), node.get("hints")) for node in status.get("nodes", [])]
        return status.get("ranges-that-differ") == 0 and nodes == [("ready", 0)] * count

    def share(self, node, count):
        """The share of the data that a node owns, by the ranges that hold keys."""
        nodes = self.ask("status", nodes=count)["nodes"]
        ranges = [{number for number, digest in it["ranges"] if int(digest, 16)} for it in nodes]
        return len(ranges[node]) / len(set().union(*ranges))


def link_bytes():
    return int(re.search(r"Sent (\d+)", run("tc", "-s", "qdisc", "show", "dev", "lo"))[1])


def watch_link(mbit, begin, is_done):
    """Limits the link and calls `begin`. Returns the seconds from the first traffic to the last, and its bytes.

    `is_done` is asked only while the link is quiet, and its own traffic does not count. The seconds are None after MAX_SECONDS.
    """
    subprocess.run(f"tc qdisc add dev lo root tbf rate {mbit}mbit burst 128k latency 50ms".split(), check=True)
    try:
        begin()
        began, before, moved, first, last = time.time(), link_bytes(), 0, None, None
        while (sampled := time.time()) < began + MAX_SECONDS:
            time.sleep(0.05)
            more = link_bytes() - before
            before, moved = before + more, moved + more
            if more > 30_000:
                first, last = first or sampled, time.time()
            elif last and time.time() > last + 0.5:
                if is_done():
                    return last - first, moved
                before = link_bytes()
        return None, moved
    finally:
        run("tc", "qdisc", "del", "dev", "lo", "root")


def move(case, mbit):
    """Lets the last node lack its data, and measures how the data arrives. Returns whether the figures suffice."""
    count = 4 if case in ("handoff", "join") else 3
    node, keys = count - 1, LINK_SECONDS * mbit * 125_000 * count // 3 // VALUE_BYTES
    with Cluster(3 if case == "join" else count) as cluster:
        if case in ("repair", "handoff"):
            cluster.kill(node)
        cluster.fill(keys)
        begin = lambda: cluster.start([node])
        if case in ("repair", "handoff"):
            time.sleep(2.2)  # The coordinators give up their transfers to the dead node.
        elif case == "refill":
            cluster.kill(node)
            shutil.rmtree(f"{cluster.folder.name}/n{node}")
        elif case == "join":
            cluster.start([node], "--bootstrap")
            assert wait(lambda: "error" not in cluster.ask("admin", "join", f"n{node}", f"127.0.0.1:{7400 + node}"))
            begin = lambda: cluster.ask("admin", "commit")
        seconds, moved = watch_link(mbit, begin, lambda: cluster.is_whole(count))
        if seconds is None:
            print(f"{case:8} {mbit:6}  not done after {MAX_SECONDS} s and {moved / 1e6:.1f} MB  SHORT", flush=True)
            return False
        data = cluster.share(node, count) * keys * VALUE_BYTES
    share, factor = data / seconds / (mbit * 125_000), moved / max(data, 1)
    suffices = share >= 0.5 and factor <= 1.5
    print(f"{case:8} {mbit:6} {data / 1e6:7.1f} {seconds:8.1f} {share:11.0%} {factor:16.2f}{verdict(suffices)}", flush=True)
    return suffices


def write(value_bytes):
    """Measures puts a second for each number of writers. Returns whether the figures suffice."""
    samples = {writers: [] for writers in WRITERS}
    for writers in WRITERS * WRITER_ROUNDS:
        with Cluster(3) as cluster:
            load = ("--workload", "insert", "--keys", 1, "--value-bytes", value_bytes, "--seconds", WRITER_SECONDS)
            samples[writers].append(cluster.ask("bench", *load, "--clients", writers, nodes=3).get("rate", 0))
    rates = [statistics.median(samples[writers]) for writers in WRITERS]
    # Few writers cannot reach the peak: each waits for its answer.
    least = min(rates[rates.index(max(rates)):]) / max(*rates, 1)
    print(f"{value_bytes:11}", *(f"{rate:7.0f}" for rate in rates), f"{least:21.0%}{verdict(least >= 0.7)}", flush=True)
    return least >= 0.7


def datagrams(keys, clients):
    """Runs gets and read-modify-writes. Returns the datagrams that the nodes send for each, and the siblings of a key at the end."""
    with Cluster(3) as cluster:
        load = ("bench", "--workload", "f", "--distribution", "uniform", "--keys", keys, "--value-bytes", 10_000)
        cluster.ask(*load, "--clients", 1, "--seconds", 0.01, nodes=3)
        sent = lambda: sum(node["counters"]["sent"] for node in cluster.ask("status", nodes=3)["nodes"])
        before = sent()
        result = cluster.ask(*load, "--no-fill", "--clients", clients, "--seconds", WRITER_SECONDS, nodes=3)
        each = (sent() - before) / sum(it["succeeded"] for it in result["operations"].values())
        key = run(DYNAMO, "keys", "--node", "127.0.0.1:7400").split()[0]
        return each, len(cluster.ask("get", key)["siblings"])


def heat(clients):
    (spread, _), (hot, siblings) = datagrams(1000, clients), datagrams(1, clients)
    print(f"{clients:7} {spread:10.0f} {hot:8.0f} {hot / spread:6.1f} {siblings:20}", flush=True)


def verdict(suffices):
    return "" if suffices else "  SHORT"


def enter_namespace():
    # The limit and the fixed ports must not disturb the machine.
    if "LINKS_HAS_NAMESPACE" not in os.environ:
        os.environ["LINKS_HAS_NAMESPACE"] = "1"
        os.execvp("unshare", ["unshare", "--map-root-user", "--net", sys.executable, *sys.argv])
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))
    subprocess.run("ip link set lo up".split(), check=True)


def main(parts):
    results = []
    if "links" in parts:
        print("case     Mbit/s data MB  seconds  link share  link bytes/data")
        results += [move(case, mbit) for mbit in (10, 100) for case in ("repair", "handoff", "refill", "join")]
    if "writers" in parts:
        print("puts a second, by writers\nvalue bytes", *(f"{writers:7}" for writers in WRITERS), " least beyond the peak")
        results += [write(value_bytes) for value_bytes in (100, 10_000, 1 << 20)]
    if "hot" in parts:
        print("datagrams of an operation\nclients 1,000 keys  one key  times  siblings at the end")
        for clients in (1, 4, 16, 50):
            heat(clients)
    return 0 if all(results) else 1


if __name__ == "__main__":
    if not set(sys.argv[1:]) <= {"links", "writers", "hot"}:
        sys.exit(__doc__)
    enter_namespace()
    sys.exit(main(sys.argv[1:] or ["links", "writers", "hot"]))
