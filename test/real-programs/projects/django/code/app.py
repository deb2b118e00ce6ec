import hashlib
import time

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

RELEASE = "release 1"


def index(request):
    time.sleep(float(request.GET.get("seconds", 0)))
    return HttpResponse(RELEASE)


def upload(request):
    return HttpResponse(hashlib.sha256(request.read()).hexdigest())


urlpatterns = [path("", index), path("upload", upload)]
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test")
application = get_wsgi_application()
