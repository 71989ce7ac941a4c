"""The shipped configurations of HAProxy and nginx, adapted to a SecureCluster of three brokers with HTTPS."""

import os
from pathlib import Path

from cluster import HOST, ROOT

from servers.http_api import http_api_of
from servers.secure_cluster import SecureCluster

PROXIES = {"haproxy": "haproxy.cfg", "nginx": "nginx.conf"}
# Stands in for Debian's /etc/nginx/nginx.conf.
NGINX_MAIN = """
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    include nginx.conf;
}
"""


def proxy_command(name: str, cluster: SecureCluster, port: int, folder: Path) -> list[str | Path]:
    """Writes the configuration into the folder. The proxy has a certificate from the cluster's CA."""
    certs = cluster["broker1"].certs
    (folder / "proxy.pem").write_text((certs / "cert.pem").read_text() + (certs / "key.pem").read_text())
    replacements = {
        "/etc/flotilla/proxy.pem": str(folder / "proxy.pem"), "/etc/flotilla/ca.pem": str(cluster.ca),
        "queues.example": "localhost", (" :443 " if name == "haproxy" else " 443 "): f" {HOST}:{port} ",
        **{f"broker{n}.example:8082": f"{HOST}:{http_api_of(cluster, n).port}" for n in (1, 2, 3)},
    }
    text = (ROOT / "configs/proxy" / PROXIES[name]).read_text()
    for example, real in replacements.items():
        assert example in text
        text = text.replace(example, real)
    (folder / PROXIES[name]).write_text(text)
    program = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / f"flotilla-{name}/usr/sbin/{name}"
    if name == "haproxy":
        return [program, "-db", "-n", "200", "-f", folder / PROXIES[name]]
    (folder / "main.conf").write_text(NGINX_MAIN)
    return [program, "-p", folder, "-e", "stderr", "-c", folder / "main.conf"]
