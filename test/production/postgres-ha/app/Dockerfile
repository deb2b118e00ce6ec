# Patroni has brought Python and psycopg2.
FROM postgres-ha:17
COPY app.py version /
CMD ["python3", "/app.py"]
