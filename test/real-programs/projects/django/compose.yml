services:
  web:
    image: django
    command: gunicorn --bind 0.0.0.0:8000 --workers 2 app:application
    ports: ["8000:8000"]
    volumes: [./code:/code]
    stop_grace_period: 30s
    deploy:
      replicas: 2
      update_config: { delay: 15s }
      labels: { skein.http.buffer-body: 100MB }
