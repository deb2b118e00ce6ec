# A shop of five services. `docker stack deploy -c compose.yml shop` and `skein stack deploy shop`
# both run it from this directory; the latter also reads compose.override.yml, which says what waits
# for what.
version: "3.8"

services:
  web: # behind the ingress: every node answers on the published port
    image: host
    command: node web.mjs
    working_dir: ${PWD}
    ports: ["${SHOP_PORT:-8090}:3000"]
    environment: ["SHOP_VERSION=${SHOP_VERSION:-1}"]
    networks: [front]
    configs: [{ source: banner, target: /banner.txt, mode: 0444 }]
    depends_on: [api]
    deploy:
      replicas: 2
      update_config: { order: start-first, parallelism: 1, monitor: 1s }

  api: # only tasks reach it, by its name; answers who knows the token
    image: host
    command: node api.mjs
    working_dir: ${PWD}
    networks: [front, back]
    secrets: [token]
    healthcheck: { test: ["CMD", "node", "check.mjs"], interval: 2s, timeout: 5s, retries: 5 }
    deploy:
      replicas: 2
      update_config: { order: start-first, parallelism: 1, monitor: 1s }

  worker: # takes what is to be done from the api
    image: host
    command: node worker.mjs
    working_dir: ${PWD}
    networks: [back]
    secrets: [{ source: token, target: api-token, mode: 0400 }]
    depends_on: [api]
    deploy:
      update_config: { monitor: 1s }

  watch: # one on every node
    image: host
    command: node watch.mjs
    working_dir: ${PWD}
    networks: [back]
    deploy:
      mode: global
      update_config: { monitor: 1s }

  report: # a job that runs by itself, every hour
    image: host
    command: node report.mjs
    working_dir: ${PWD}
    networks: [back]
    secrets: [token]
    deploy:
      mode: replicated-job
      labels: { skein.schedule: "0 * * * *" }
      restart_policy: { condition: on-failure, max_attempts: 2 }

networks:
  front: {}
  back: {}

configs:
  banner: { file: "${SHOP_BANNER:-./banner.txt}" }

secrets:
  token: { file: "${SHOP_TOKEN:-./token.txt}" }
