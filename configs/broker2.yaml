# Broker 2 of three on one machine: flotilla-broker --config configs/broker2.yaml
# All options are described in reference-broker.yaml.
node_id: 2
data: ./flotilla-data/three/broker2

listeners:
  kafka: # for clients, such as kcat -b 127.0.0.1:29091
    kind: kafka
    bind: 127.0.0.1:29092
  control: # for controllers and other brokers
    kind: control
    bind: 127.0.0.1:29192

controllers: [1@127.0.0.1:9191, 2@127.0.0.1:9192, 3@127.0.0.1:9193]

# Serves /metrics, /healthz and /readyz.
http: 127.0.0.1:29292
