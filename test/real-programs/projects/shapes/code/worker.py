import os
import signal
import sys
import time

from django.db import connection

os.environ["DJANGO_SETTINGS_MODULE"] = "shop.settings"
signal.signal(signal.SIGTERM, lambda *_: sys.exit())

while True:
    with connection.cursor() as cursor:
        cursor.execute("SELECT * FROM item")
        columns = [column.name for column in cursor.description]
    time.sleep(1)
