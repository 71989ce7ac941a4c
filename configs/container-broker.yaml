# Shared by the brokers in docker-compose.yml. The environment supplies the rest: FLOTILLA_NODE_ID,
# FLOTILLA_CONTROLLERS, and the advertised address of each listener, such as
# FLOTILLA_LISTENERS__INTERNAL__ADVERTISED. A broker starts only with TLS and logins, or with
# FLOTILLA_INSECURE=true.
data: /var/lib/flotilla

listeners:
  internal: # Kafka clients in the containers' network
    kind: kafka
    bind: 0.0.0.0:9092
  external: # Kafka clients on the host, through the published port
    kind: kafka
    bind: 0.0.0.0:19092
  control: # controllers and the other brokers
    kind: control
    bind: 0.0.0.0:9093

http: 127.0.0.1:9644

# Nodes may connect from the private address ranges that Docker uses by default.
allow: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16]
