services:
  web:
    command: sh -c "python3 manage.py migrate && exec gunicorn shop.wsgi"
    ports: ["${PORT}:8000"]
