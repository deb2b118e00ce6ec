# What `docker stack` cannot say: who waits for whom until when.
services:
  web:
    depends_on:
      api: { condition: service_healthy }
  worker:
    depends_on:
      api: { condition: service_healthy }
