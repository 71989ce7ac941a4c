"""Special clusters, and the other servers that tests start on loopback."""
