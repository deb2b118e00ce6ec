services:
  web:
    image: nginx
    ports: ["8080:80"]
    volumes:
      - ./nginx.conf:/etc/nginx/nginx.conf
      - ./html:/var/www/html
    depends_on: [php]
    restart: unless-stopped
    stop_grace_period: 30s
    deploy:
      replicas: 2

  php:
    image: php-fpm
    volumes:
      - ./php-fpm.conf:/etc/php/8.2/fpm/php-fpm.conf
      - ./html:/var/www/html
      - uploads:/var/www/html/uploads
    restart: unless-stopped
    stop_grace_period: 30s
    deploy:
      replicas: 2
      labels: { skein.update.volumes: shared }

volumes:
  uploads:
