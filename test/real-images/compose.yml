name: shop
services:
  db:
    image: postgres
    environment: { POSTGRES_PASSWORD: postgres }
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: { test: pg_isready -h 127.0.0.1 -U postgres, interval: 1s, retries: 300 }
  web:
    build: { context: images/nginx, network: host, args: { VERSION: composed } }
    ports: ["127.0.0.1:${WEB_PORT}:80"]
    depends_on:
      db: { condition: service_healthy }
volumes:
  data:
