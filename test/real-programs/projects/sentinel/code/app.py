"""A client that asks Sentinel for the master, and asks again when a command fails."""
import hashlib
import time

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse, JsonResponse
from django.urls import path
from redis import Redis, RedisError, Sentinel

SENTINELS = [("s1", 26379), ("s2", 26379), ("s3", 26379)]
RETRY_SECONDS = 45


def on_master(work):
    deadline = time.monotonic() + RETRY_SECONDS
    while True:
        try:
            address = Sentinel(SENTINELS, socket_timeout=2).discover_master("main")
            with Redis(*address, socket_timeout=10, single_connection_client=True) as master:
                return work(master)
        except RedisError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


def index(request):
    on_master(lambda master: master.blpop("empty", int(request.GET["seconds"])))
    return HttpResponse("waited")


def upload(request):
    body = request.read()
    digest = hashlib.sha256(body).hexdigest()

    def store(master):
        master.hset("uploads", digest, body)
        # Replication is asynchronous: a failover loses the writes that only the master has.
        if master.wait(1, 1000) < 1:
            raise RedisError("the replica does not have the write")

    on_master(store)
    return HttpResponse(digest)


def uploads(request):
    bodies = on_master(lambda master: master.hvals("uploads"))
    return JsonResponse([hashlib.sha256(body).hexdigest() for body in bodies], safe=False)


def sentinels(request):
    def describe(address):
        with Redis(*address, socket_timeout=2, decode_responses=True) as sentinel:
            master = sentinel.sentinel_master("main")
            return {
                "id": sentinel.execute_command("SENTINEL", "MYID"),
                "master": master["ip"],
                "replicas": master["num-slaves"],
                "peers": master["num-other-sentinels"],
            }

    return JsonResponse([describe(address) for address in SENTINELS], safe=False)


urlpatterns = [path("", index), *(path(view.__name__, view) for view in (upload, uploads, sentinels))]
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test", DEBUG=True)
application = get_wsgi_application()
