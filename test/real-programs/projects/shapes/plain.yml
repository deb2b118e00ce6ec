services:
  web:
    ports: ["${PORT}:8000"]
