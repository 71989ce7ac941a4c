# Shared by the controllers in docker-compose.yml. The environment supplies the rest:
# FLOTILLA_NODE_ID, and FLOTILLA_CONTROLLERS with all three controllers. A controller starts only with
# TLS, or with FLOTILLA_INSECURE=true.
data: /var/lib/flotilla
listen: 0.0.0.0:9190
http: 127.0.0.1:9645

# Nodes may connect from the private address ranges that Docker uses by default.
allow: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16]
