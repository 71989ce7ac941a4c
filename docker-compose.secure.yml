# Adds mutual TLS between the nodes, SASL over TLS for clients, and ACLs to docker-compose.yml.
#
#   export COMPOSE_FILE=docker-compose.yml:docker-compose.secure.yml
#   docker compose up -d --wait
#   docker compose cp admin:/var/lib/flotilla/client/. .     client.properties and ca.pem
#   kcat -F client.properties -L                             as the super user "client"
#   curl --cacert ca.pem -u client https://localhost:18082/topics    with the password in client.properties
#   docker compose exec admin flotilla cluster status        as Admin:admin
#   docker compose down                                      with -v, the data and the CA go too
#
# Each node mounts only its own certificate. The CA key stays in the volume "admin".
# The web console and the schema registry's REST API stay on loopback, because passwords would need
# HTTPS. `flotilla schema` works in the container "admin".
name: flotilla-secure

x-tls: &tls
  FLOTILLA_INSECURE: "false"
  FLOTILLA_TLS__CA: /etc/flotilla/tls/ca.pem
  FLOTILLA_TLS__CERT: /etc/flotilla/tls/cert.pem
  FLOTILLA_TLS__KEY: /etc/flotilla/tls/key.pem
  FLOTILLA_SUPER_USERS: User:client

x-controller: &controller
  environment:
    <<: *tls
    FLOTILLA_HTTP: 127.0.0.1:9645
    FLOTILLA_SCHEMA_REGISTRY__LISTEN: 127.0.0.1:8081
  depends_on: &after-certs
    certs: {condition: service_completed_successfully}

x-broker: &broker
  environment:
    <<: *tls
    FLOTILLA_LISTENERS__INTERNAL__AUTHENTICATION: mtls, SCRAM-SHA-256, SCRAM-SHA-512, PLAIN
    FLOTILLA_LISTENERS__EXTERNAL__AUTHENTICATION: mtls, SCRAM-SHA-256, SCRAM-SHA-512, PLAIN
    FLOTILLA_HTTP_TLS: "true"
  healthcheck:
    test: [CMD, bash, -c, "printf 'GET /readyz HTTP/1.0\\r\\n\\r\\n' | openssl s_client -quiet -connect 127.0.0.1:$$0 | head -n 1 | grep -q ' 200 '", "9644"]
  depends_on: *after-certs

services:
  # Runs once before the nodes: creates the CA, and gives each node its files.
  certs:
    image: flotilla
    pull_policy: never
    user: root
    command:
      - bash
      - -euc
      - |
        [ -e certs/ca.pem ] || flotilla cert init certs \
          --controller 1=controller1 --controller 2=controller2 --controller 3=controller3 \
          --broker 1=broker1,localhost --broker 2=broker2,localhost --broker 3=broker3,localhost
        for node in {controller,broker}-{1,2,3}; do cp certs/$$node/{ca,cert,key}.pem /tls/$$node/; done
        chown -R flotilla: certs /tls
    volumes:
      - admin:/var/lib/flotilla
      - controller1-tls:/tls/controller-1
      - controller2-tls:/tls/controller-2
      - controller3-tls:/tls/controller-3
      - broker1-tls:/tls/broker-1
      - broker2-tls:/tls/broker-2
      - broker3-tls:/tls/broker-3

  # Creates the user "client" with a random password, then stays up for the flotilla command.
  admin:
    image: flotilla
    pull_policy: never
    init: true
    environment:
      FLOTILLA_CONTROLLERS: controller1:9190,controller2:9190,controller3:9190
      FLOTILLA_BOOTSTRAP: broker1:9092,broker2:9092,broker3:9092
      FLOTILLA_CERTS: /var/lib/flotilla/certs/admin
    command:
      - bash
      - -euc
      - |
        if [ ! -e client/client.properties ]; then
          umask 077
          password=$$(head -c 24 /dev/urandom | base64)
          flotilla user delete client --if-exists --timeout 2m
          flotilla user create client <<< "$$password"
          mkdir -p client
          cp certs/ca.pem client/
          printf '%s\n' bootstrap.servers=localhost:19092,localhost:19093,localhost:19094 \
            security.protocol=SASL_SSL ssl.ca.location=ca.pem sasl.mechanism=SCRAM-SHA-256 \
            sasl.username=client "sasl.password=$$password" > client/client.properties
        fi
        exec sleep infinity
    healthcheck:
      test: [CMD, test, -e, client/client.properties]
      interval: 1s
      retries: 120
    depends_on: *after-certs
    volumes: [admin:/var/lib/flotilla]

  controller1: {<<: *controller, volumes: ["controller1-tls:/etc/flotilla/tls:ro"]}
  controller2: {<<: *controller, volumes: ["controller2-tls:/etc/flotilla/tls:ro"]}
  controller3: {<<: *controller, volumes: ["controller3-tls:/etc/flotilla/tls:ro"]}
  broker1: {<<: *broker, volumes: ["broker1-tls:/etc/flotilla/tls:ro"]}
  broker2: {<<: *broker, volumes: ["broker2-tls:/etc/flotilla/tls:ro"]}
  broker3: {<<: *broker, volumes: ["broker3-tls:/etc/flotilla/tls:ro"]}

volumes:
  admin:
  controller1-tls:
  controller2-tls:
  controller3-tls:
  broker1-tls:
  broker2-tls:
  broker3-tls:
