# Three nodes on one machine, for development. They have neither TLS nor logins.
#
#   docker build -t taffrail -f deploy/Dockerfile .
#   docker compose -f deploy/compose.yaml up --wait
#
# Clients on the machine use 127.0.0.1:9092, and other containers of this file use taffrail-1:29092.
# The console is at http://127.0.0.1:8081/console/. See docs/operate/containers.md.
name: taffrail

x-node: &node
  image: taffrail
  pull_policy: never
  restart: unless-stopped
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 60s
  healthcheck:
    test: [CMD, /usr/bin/taffrail, probe, --caught-up]
    interval: 2s
    start_period: 60s

services:
  taffrail-1:
    <<: *node
    command:
      - serve
      - --set=node.id=1
      - --set=node.data=/var/lib/taffrail
      - --set=cluster.seeds=taffrail-1:19092,taffrail-2:19092,taffrail-3:19092
      - --set=internal.bind=0.0.0.0:19092
      - --set=internal.advertise=taffrail-1:19092
      - --set=internal.plaintext=true
      - --set=listen.CONTAINERS.bind=0.0.0.0:29092
      - --set=listen.CONTAINERS.advertise=taffrail-1:29092
      - --set=listen.HOST.bind=0.0.0.0:9092
      - --set=listen.HOST.advertise=127.0.0.1:9092
      - --set=gateway.bind=0.0.0.0:8081
    environment: {TAFFRAIL_BOOTSTRAP: "taffrail-1:29092,taffrail-2:29092,taffrail-3:29092"}
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:8081:8081"]
    volumes: ["data-1:/var/lib/taffrail"]

  taffrail-2:
    <<: *node
    command:
      - serve
      - --set=node.id=2
      - --set=node.data=/var/lib/taffrail
      - --set=cluster.seeds=taffrail-1:19092,taffrail-2:19092,taffrail-3:19092
      - --set=internal.bind=0.0.0.0:19092
      - --set=internal.advertise=taffrail-2:19092
      - --set=internal.plaintext=true
      - --set=listen.CONTAINERS.bind=0.0.0.0:29092
      - --set=listen.CONTAINERS.advertise=taffrail-2:29092
      - --set=listen.HOST.bind=0.0.0.0:9092
      - --set=listen.HOST.advertise=127.0.0.1:9093
    environment: {TAFFRAIL_BOOTSTRAP: "taffrail-1:29092,taffrail-2:29092,taffrail-3:29092"}
    ports: ["127.0.0.1:9093:9092"]
    volumes: ["data-2:/var/lib/taffrail"]

  taffrail-3:
    <<: *node
    command:
      - serve
      - --set=node.id=3
      - --set=node.data=/var/lib/taffrail
      - --set=cluster.seeds=taffrail-1:19092,taffrail-2:19092,taffrail-3:19092
      - --set=internal.bind=0.0.0.0:19092
      - --set=internal.advertise=taffrail-3:19092
      - --set=internal.plaintext=true
      - --set=listen.CONTAINERS.bind=0.0.0.0:29092
      - --set=listen.CONTAINERS.advertise=taffrail-3:29092
      - --set=listen.HOST.bind=0.0.0.0:9092
      - --set=listen.HOST.advertise=127.0.0.1:9094
    environment: {TAFFRAIL_BOOTSTRAP: "taffrail-1:29092,taffrail-2:29092,taffrail-3:29092"}
    ports: ["127.0.0.1:9094:9092"]
    volumes: ["data-3:/var/lib/taffrail"]

volumes:
  data-1:
  data-2:
  data-3:
