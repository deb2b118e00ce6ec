name: postgres

services:
  server:
    image: host
    command: sh server.sh
    environment: [SYNCHRONOUS_COMMIT]
    labels: { skein.network: own }
    ports: ["127.0.0.1:15432:5432"]
    volumes: ["data:/data"]

volumes:
  data:
