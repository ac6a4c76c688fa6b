"""Servers and certificates come from DISTLOG_SERVERS, DISTLOG_CA, DISTLOG_CERT and DISTLOG_KEY."""

INSTALLED_APPS = ["distlog.django", "shop"]
TASKS = {"default": {"BACKEND": "distlog.django.Backend"}}

DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.sqlite3",
                         "OPTIONS": {"timeout": 60, "init_command": "PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL"}}}
