# Three controllers and three brokers, for a first look and for tests/compose.
#
#   docker compose up -d --wait      builds the image, returns when every node is ready
#   kcat -b localhost:19092 -L       from this machine; in the compose network: broker1:9092
#   curl localhost:18081/subjects    the schema registry; in the compose network: controller1:8081
#   curl localhost:18082/topics      REST and SQS clients; in the compose network: broker1:8082
#   docker compose exec controller1 flotilla cluster status      or produce, consume, ...
#   docker compose exec controller1 cat console-url              a link that signs in to the web console once
#   docker compose down              stops it and keeps the data; with -v the data goes, too
#
# Nothing here is encrypted: the ports are published on localhost alone.

x-node: &node
  image: flotilla # built here, from the Dockerfile; no registry is asked for it
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 2m

# The image has no HTTP client; bash opens the socket itself.
x-ready: &ready
  interval: 1s
  timeout: 3s
  retries: 120

x-common: &common
  FLOTILLA_INSECURE: "true" # no TLS and no logins
  FLOTILLA_CONTROLLERS: 1@controller1:9190,2@controller2:9190,3@controller3:9190
  FLOTILLA_BOOTSTRAP: broker1:9092,broker2:9092,broker3:9092 # for the flotilla command in here

x-controller: &controller
  <<: *node
  command: [flotilla-controller, --config, /etc/flotilla/controller.yaml]
  healthcheck:
    <<: *ready
    test: [CMD, bash, -c, &ready-at "exec 3<>/dev/tcp/127.0.0.1/$$0 && printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' >&3 && head -n 1 <&3 | grep -q ' 200 '", "9645"]

x-broker: &broker
  <<: *node
  command: [flotilla-broker, --config, /etc/flotilla/broker.yaml]
  healthcheck:
    <<: *ready
    test: [CMD, bash, -c, *ready-at, "9644"]

services:
  controller1:
    <<: *controller
    build: .
    environment:
      <<: *common
      FLOTILLA_NODE_ID: 1
      FLOTILLA_HTTP: 0.0.0.0:9645
      FLOTILLA_CONSOLE_HOSTS: 127.0.0.1
      FLOTILLA_SCHEMA_REGISTRY__LISTEN: 0.0.0.0:8081
    ports: ["127.0.0.1:9645:9645", "127.0.0.1:18081:8081"]
    volumes: [controller1:/var/lib/flotilla]
  controller2:
    <<: *controller
    environment:
      <<: *common
      FLOTILLA_NODE_ID: 2
      FLOTILLA_SCHEMA_REGISTRY__LISTEN: 0.0.0.0:8081
    volumes: [controller2:/var/lib/flotilla]
  controller3:
    <<: *controller
    environment:
      <<: *common
      FLOTILLA_NODE_ID: 3
      FLOTILLA_SCHEMA_REGISTRY__LISTEN: 0.0.0.0:8081
    volumes: [controller3:/var/lib/flotilla]

  # The listeners stand in configs/container-broker.yaml; here is what each broker calls them:
  #   control   controllers and other brokers      broker1:9093
  #   internal  Kafka clients in this network      broker1:9092
  #   external  Kafka clients on this machine      localhost:19092
  broker1:
    <<: *broker
    environment:
      <<: *common
      FLOTILLA_NODE_ID: 1
      FLOTILLA_LISTENERS__CONTROL__ADVERTISED: broker1:9093
      FLOTILLA_LISTENERS__INTERNAL__ADVERTISED: broker1:9092
      FLOTILLA_LISTENERS__EXTERNAL__ADVERTISED: localhost:19092
      FLOTILLA_HTTP_API__LISTEN: 0.0.0.0:8082
    ports: ["127.0.0.1:19092:19092", "127.0.0.1:18082:8082"]
    volumes: [broker1:/var/lib/flotilla]
  broker2:
    <<: *broker
    environment:
      <<: *common
      FLOTILLA_NODE_ID: 2
      FLOTILLA_LISTENERS__CONTROL__ADVERTISED: broker2:9093
      FLOTILLA_LISTENERS__INTERNAL__ADVERTISED: broker2:9092
      FLOTILLA_LISTENERS__EXTERNAL__ADVERTISED: localhost:19093
      FLOTILLA_HTTP_API__LISTEN: 0.0.0.0:8082
    ports: ["127.0.0.1:19093:19092"]
    volumes: [broker2:/var/lib/flotilla]
  broker3:
    <<: *broker
    environment:
      <<: *common
      FLOTILLA_NODE_ID: 3
      FLOTILLA_LISTENERS__CONTROL__ADVERTISED: broker3:9093
      FLOTILLA_LISTENERS__INTERNAL__ADVERTISED: broker3:9092
      FLOTILLA_LISTENERS__EXTERNAL__ADVERTISED: localhost:19094
      FLOTILLA_HTTP_API__LISTEN: 0.0.0.0:8082
    ports: ["127.0.0.1:19094:19092"]
    volumes: [broker3:/var/lib/flotilla]

volumes:
  controller1:
  controller2:
  controller3:
  broker1:
  broker2:
  broker3:
