services:
  web:
    command: sh -c "python3 manage.py migrate && exec gunicorn shop.wsgi"
    ports: ["${PORT}:8000"]

  worker:
    image: django
    command: python3 worker.py
    volumes: [./code:/code]
    restart: unless-stopped
    depends_on:
      db: { condition: service_healthy }
