"""A Django site that writes a record for each request. Its clients and its producer are made at import, as an application's are.

`GET /<way>/<round>/<number>?among=N` notes its arrival in the folder ARRIVALS, waits until N requests of its round have arrived,
writes "<round>/<number>", and answers with its offset and process id. AT_IMPORT names a way in which the import writes.
"""

import asyncio
import os
import pathlib
import time

import django
from django.conf import settings
from django.core.handlers.asgi import ASGIHandler
from django.core.handlers.wsgi import WSGIHandler
from django.http import JsonResponse
from django.urls import path
from django.utils.asyncio import async_unsafe

import distlog.resolver.cluster

ARRIVALS = pathlib.Path(os.environ["ARRIVALS"])
# A call that waits for a frozen server must let others run by itself, and not only between its attempts.
distlog.resolver.cluster._FIRST_ATTEMPT = distlog.resolver.cluster._FIRST_CONTACT = 3600
client = distlog.Client()
producer = client.producer()
async_client = distlog.aio.Client()


def write_with_own_client(value):
    return distlog.Client().produce(value)


def write_with_producer(value):
    return producer.send(value).result()


def have_all_arrived(request, round, number):
    (ARRIVALS / round / number).touch()
    return len(os.listdir(ARRIVALS / round)) >= int(request.GET["among"])


def blocking(write):
    # Django's database calls have this guard. It fails if the thread, or another of its greenlets, runs an event loop.
    @async_unsafe
    def view(request, round, number):
        while not have_all_arrived(request, round, number):
            time.sleep(0.01)
        return JsonResponse({"offset": write(f"{round}/{number}"), "process": os.getpid()})
    return view


async def asynchronous(request, round, number):
    while not have_all_arrived(request, round, number):
        await asyncio.sleep(0.01)
    return JsonResponse({"offset": await async_client.produce(f"{round}/{number}"), "process": os.getpid()})


writers = {"shared": client.produce, "own": write_with_own_client, "producer": write_with_producer}
if first_way := os.environ.get("AT_IMPORT"):
    writers[first_way]("import")
views = {way: blocking(write) for way, write in writers.items()} | {"async": asynchronous}
urlpatterns = [path(f"{way}/<round>/<number>", view) for way, view in views.items()]
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["127.0.0.1"], SECRET_KEY="test", DEBUG_PROPAGATE_EXCEPTIONS=True)
django.setup()
application = WSGIHandler()
asgi_application = ASGIHandler()
