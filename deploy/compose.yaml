# One server for an application's tests, without TLS or credentials for Kafka and HTTP. See docs/networks.md.
#
#   make dist && docker compose --file deploy/compose.yaml up --wait
#
# A Python application in another container needs:
#
#   volumes: [distlog-dev:/distlog:ro]
#   environment: {DISTLOG_SERVERS: "distlog:8401", DISTLOG_CA: /distlog/certs}
#
# Kafka's clients connect to distlog:9092. For those on the host instead, set ADVERTISED_HOST=localhost.
services:
  distlog:
    build: {context: ../dist/image, dockerfile: ../../deploy/Dockerfile}
    user: "0:0" # the owner of a new volume
    cap_drop: [ALL]
    command:
      - dev
      - --nodes=1
      - --data=/data
      - --listen=0.0.0.0
      - --advertise=${ADVERTISED_HOST:-distlog}
      - --plaintext=10.0.0.0/8,172.16.0.0/12,192.168.0.0/16
    environment:
      DISTLOG_LOGS_AUTO_CREATE: "on"
    ports:
      - 127.0.0.1:9092:9092 # Kafka
      - 127.0.0.1:8501:8501 # HTTP
      - 127.0.0.1:8401:8401 # gRPC, with the certificates in /data/certs
    volumes:
      - distlog-dev:/data
    healthcheck:
      test: [CMD, distlogd, healthcheck, "127.0.0.1:8601"]
      interval: 1s
      retries: 60

volumes:
  # Certificates and records, until `docker compose down --volumes`.
  distlog-dev:
