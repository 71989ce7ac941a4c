# Adds a bucket (SeaweedFS) to docker-compose.yml, and a tiered topic whose records soon leave the disks.
#
#   export COMPOSE_FILE=docker-compose.yml:docker-compose.tiered.yml
#   docker compose up -d --wait
#   docker compose exec admin flotilla remote status demo    records below LOCAL START are only in the bucket
#   docker compose exec admin flotilla consume demo --count 3
#   curl 'localhost:18082/topics/demo/partitions/0/records?offset=0&max_bytes=1000'
#   docker compose down                                      with -v, the data and the bucket go too
#
# The bucket's key is public, and its port is not published.
name: flotilla-tiered

x-after-setup: &after-setup
  setup: {condition: service_completed_successfully}
  bucket: {condition: service_healthy}

x-controller: &controller
  command: [flotilla-controller, --config, /etc/flotilla/tiered/controller.yaml]
  depends_on: *after-setup
  volumes: ["tiered:/etc/flotilla/tiered:ro"]

x-broker: &broker
  command: [flotilla-broker, --config, /etc/flotilla/tiered/broker.yaml, --set, log.retention.check.interval.ms=1s]
  depends_on: *after-setup
  volumes: ["tiered:/etc/flotilla/tiered:ro"]

services:
  # Runs once before the others. Only a configuration file can name a bucket, so it writes those files.
  setup:
    image: flotilla
    pull_policy: never
    user: root
    working_dir: /tiered
    command:
      - bash
      - -euc
      - |
        for role in broker controller; do
          cat /etc/flotilla/$$role.yaml - > $$role.yaml << END
        remote:
          endpoint: http://bucket:8333
          insecure: true
          bucket: records
          credentials_file: /etc/flotilla/tiered/credentials
          upload_every: 5s
        END
        done
        printf '%s\n' 'aws_access_key_id = example-key-id' 'aws_secret_access_key = example-secret' > credentials
        chmod 600 credentials
        chown flotilla: credentials
    volumes: [tiered:/tiered]

  bucket:
    image: ${SEAWEEDFS_IMAGE:-chrislusf/seaweedfs:4.18}
    entrypoint: [weed] # The image's own script would preallocate several GiB.
    command: [server, -dir=/data, -ip=127.0.0.1, -ip.bind=127.0.0.1, -master.telemetry=false, -master.peers=none,
              -master.volumeSizeLimitMB=1024, -volume.max=100, -s3, -s3.ip.bind=0.0.0.0]
    environment:
      AWS_ACCESS_KEY_ID: example-key-id
      AWS_SECRET_ACCESS_KEY: example-secret
    # Creates the bucket, and succeeds once it exists.
    healthcheck:
      test:
        - CMD-SHELL
        - |
          test -e /tmp/has-bucket && exit
          printf 's3.bucket.create -name records\ns3.bucket.list\n' | weed shell | grep 'records.*size' &&
            touch /tmp/has-bucket
      interval: 2s
      retries: 90
    volumes: [bucket:/data]

  # Fills the topic "demo", waits until its first records have left the disks, and stays up for the flotilla command.
  admin:
    image: flotilla
    pull_policy: never
    init: true
    environment:
      FLOTILLA_CONTROLLERS: controller1:9190,controller2:9190,controller3:9190
      FLOTILLA_BOOTSTRAP: broker1:9092,broker2:9092,broker3:9092
    command:
      - bash
      - -euc
      - |
        flotilla cluster status --wait --check --timeout 2m
        until flotilla remote check; do sleep 2; done
        flotilla topic create demo --if-not-exists --wait --config remote.storage.enable=true \
          --config segment.bytes=1MiB --config local.retention.bytes=1MiB
        seq -f 'record %0100.0f' 100000 | flotilla produce demo
        until flotilla remote status demo -o json | grep -q '"local_start_offset": *[1-9]'; do sleep 1; done
        touch filled
        exec sleep infinity
    healthcheck:
      test: [CMD, test, -e, filled]
      interval: 1s
      retries: 300
    depends_on:
      broker1: {condition: service_healthy}
      broker2: {condition: service_healthy}
      broker3: {condition: service_healthy}

  controller1: *controller
  controller2: *controller
  controller3: *controller
  broker1: *broker
  broker2: *broker
  broker3: *broker

volumes:
  bucket:
  tiered:
