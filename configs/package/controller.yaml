# As installed, the controller and the broker form a one-node cluster that listens only on loopback.
# man flotilla-controller lists the options, and /usr/share/doc/flotilla/operations/deployment.md
# describes a cluster of several machines.
node_id: 1
data: /var/lib/flotilla/controller
