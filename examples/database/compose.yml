# Two web apps count their visitors in one Redis. See docs/guides/database.md.
services:
  db:
    image: host
    command: sh redis.sh
    volumes: ["data:/data"]
    secrets: [password]

  node:
    image: host
    command: node app.mjs
    ports: ["${NODE_PORT:-8091}:3000"]
    secrets: [password]
    deploy: { replicas: 2 }

  python:
    image: host
    command: python3 app.py
    # In a network of its own any program can keep its fixed port, and finds "db" by name.
    labels: { skein.network: own }
    ports: ["${PYTHON_PORT:-8092}:8000"]
    secrets: [password]
    deploy: { replicas: 2 }

volumes:
  data:

secrets:
  password: { environment: DB_PASSWORD }
