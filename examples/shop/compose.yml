name: shop

x-app: &app
  build: .
  secrets: [db_password]
  labels:
    skein.secret-env.DATABASE_URL: postgres://postgres:{db_password}@db/shop

services:
  web:
    <<: *app
    depends_on:
      migrate: { condition: service_completed_successfully }
    healthcheck:
      test: wget -qO /dev/null http://127.0.0.1:3000/health
      interval: 10s
      start_period: 30s
    deploy:
      replicas: 2
      labels:
        skein.domain: shop.example:3000

  migrate:
    <<: *app
    command: node migrate.js
    restart: "no"
    depends_on:
      db: { condition: service_healthy }

  db:
    image: postgres:17-trixie
    restart: always
    environment:
      POSTGRES_DB: shop
    secrets: [db_password]
    labels:
      skein.secret-env.POSTGRES_PASSWORD: db_password
    volumes:
      - data:/var/lib/postgresql/data
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U postgres
      interval: 5s
      start_period: 2m
    deploy:
      labels:
        skein.keep-image: "true"

volumes:
  data:

secrets:
  db_password: { environment: DB_PASSWORD }
