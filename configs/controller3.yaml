# Controller 3 of three on one machine: flotilla-controller --config configs/controller3.yaml
# All options are described in reference-controller.yaml.
node_id: 3
data: ./flotilla-data/three/controller3

listen: 127.0.0.1:9193

# Use the same list on all three. The cluster is bootstrapped once all of them are running.
controllers: [1@127.0.0.1:9191, 2@127.0.0.1:9192, 3@127.0.0.1:9193]

# Serves /metrics, /healthz and /readyz.
http: 127.0.0.1:9293
