services:
  nginx:
    image: nginx
    ports: ["${PORT}:80"]
    volumes: [./nginx.conf:/etc/nginx/nginx.conf]
    restart: unless-stopped
    depends_on: [web]
