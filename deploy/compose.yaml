# One server for an application's tests, without TLS or credentials for Kafka and HTTP. See docs/networks.md.
#
#   make dist && docker compose --file deploy/compose.yaml up --wait
#
# Other containers connect to distlog:9092. For clients on the host instead, set ADVERTISED_HOST=localhost.
services:
  distlog:
    build: {context: ../dist/image, dockerfile: ../../deploy/Dockerfile}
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
      - distlog-data:/data
    healthcheck:
      test: [CMD, distlogd, healthcheck, "127.0.0.1:8601"]
      interval: 1s
      retries: 60

volumes:
  # In memory, so each run begins without records. It belongs to the image's user.
  distlog-data:
    driver_opts: {type: tmpfs, device: tmpfs, o: "uid=65532,gid=65532"}
