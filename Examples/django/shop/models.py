"""The shop's table."""

from django.db import models


class Order(models.Model):
    has_receipt = models.BooleanField(default=False)
