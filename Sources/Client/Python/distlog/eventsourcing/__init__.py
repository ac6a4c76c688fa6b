"""Stores the events of the package `eventsourcing` in indexed logs. Select it with PERSISTENCE_MODULE=distlog.eventsourcing."""

from .factory import Factory
from .recorders import AggregateRecorder, ApplicationRecorder, ProcessRecorder
from .tagged import DCBRecorder

__all__ = ["AggregateRecorder", "ApplicationRecorder", "DCBRecorder", "Factory", "ProcessRecorder"]
