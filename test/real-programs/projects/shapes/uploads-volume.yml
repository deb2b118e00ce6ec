services:
  web:
    ports: ["${PORT}:8000"]
    volumes: [uploads:/uploads]

volumes:
  uploads:
