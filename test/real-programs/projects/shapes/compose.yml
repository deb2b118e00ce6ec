# What every shape has. `COMPOSE_FILE` adds one of the other files.
services:
  web:
    image: django
    command: gunicorn shop.wsgi
    volumes: [./code:/code]
    restart: unless-stopped
    depends_on:
      db: { condition: service_healthy }

  db:
    image: postgres
    volumes: [data:/var/lib/postgresql/data]
    restart: unless-stopped
    healthcheck:
      test: pg_isready --host 127.0.0.1 -U postgres
      interval: 5s
      start_period: 2m

volumes:
  data:
