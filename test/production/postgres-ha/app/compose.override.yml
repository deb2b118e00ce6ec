# Each server passes requests to its own replica, so some reach a primary that is cut off.
services:
  web:
    deploy:
      update_config: { order: start-first }
      labels: { skein.lb.policy: prefer-local }
