from pathlib import Path

from django.db import connection
from django.http import HttpResponse
from django.urls import path


def index(request):
    with connection.cursor() as cursor:
        cursor.execute("SELECT name FROM item")
    return HttpResponse("version 1")


def upload(request):
    Path("/uploads/photo").write_bytes(request.body)
    return HttpResponse("stored")


urlpatterns = [path("", index), path("upload", upload)]
