services:
  migrate:
    image: django
    command: python3 manage.py migrate
    volumes: [./code:/code]
    depends_on:
      db: { condition: service_healthy }

  web:
    ports: ["${PORT}:8000"]
    depends_on:
      migrate: { condition: service_completed_successfully }
    healthcheck:
      test: wget -q -O /dev/null http://127.0.0.1:8000/
      interval: 5s
      start_period: 10s
    deploy:
      update_config: { order: start-first }
