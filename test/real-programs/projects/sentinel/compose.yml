x-redis: &redis
  image: redis
  restart: always

x-sentinel: &sentinel
  <<: *redis
  command: redis-sentinel /etc/redis/sentinel.conf
  depends_on: [r1]

services:
  r1:
    <<: *redis
    command: redis-server /etc/redis/redis.conf --replica-announce-ip r1
    environment: { RELEASE: r1-1 }
    volumes: [./redis.conf:/etc/redis/redis.conf, r1:/data]

  r2:
    <<: *redis
    command: redis-server /etc/redis/redis.conf --replica-announce-ip r2 --replicaof r1 6379
    environment: { RELEASE: r2-1 }
    volumes: [./redis.conf:/etc/redis/redis.conf, r2:/data]

  s1:
    <<: *sentinel
    environment: { RELEASE: s1-1 }
    volumes: [./s1:/etc/redis]

  s2:
    <<: *sentinel
    environment: { RELEASE: s2-1 }
    volumes: [./s2:/etc/redis]

  s3:
    <<: *sentinel
    environment: { RELEASE: s3-1 }
    volumes: [./s3:/etc/redis]

  web:
    image: django
    command: gunicorn --bind 0.0.0.0:8000 --threads 8 app:application
    ports: ["8001:8000"]
    volumes: [./code:/code]
    restart: always

volumes:
  r1:
  r2:
