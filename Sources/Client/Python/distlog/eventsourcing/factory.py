"""Gives an application of `eventsourcing` its recorders."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from eventsourcing.dcb.persistence import DCBInfrastructureFactory
from eventsourcing.persistence import InfrastructureFactory
from eventsourcing.utils import resolve_topic

from ..client import Client
from .recorders import AggregateRecorder, ApplicationRecorder, ProcessRecorder
from .tagged import DCBRecorder

_SETTINGS: tuple[str, ...] = ("servers", "ca", "cert", "key", "token_file", "user", "password", "password_file", "server_name")


class Factory(InfrastructureFactory[ProcessRecorder], DCBInfrastructureFactory[ProcessRecorder]):
    """The logs of the application NAME are `NAME.events`, `NAME.snapshots`, `NAME.events.tracking`, and for DCB `NAME.tagged`.

    The client takes DISTLOG_SERVERS and so on from the application's `env`, or from where it usually does.
    """

    def __init__(self, env: Mapping[str, str] | None) -> None:
        super().__init__(env)
        settings: dict[str, Any] = {name: self.env.get(f"DISTLOG_{name.upper()}") or "" for name in _SETTINGS}
        self._client: Client = Client(**settings)
        self._name: str = self.env.name or "application"

    def aggregate_recorder(self, purpose: str = "events") -> AggregateRecorder:
        return AggregateRecorder(self._client, f"{self._name}.{purpose}")

    def application_recorder(self) -> ApplicationRecorder:
        return ApplicationRecorder(self._client, f"{self._name}.events")

    def process_recorder(self) -> ProcessRecorder:
        return ProcessRecorder(self._client, f"{self._name}.events")

    def tracking_recorder(self, tracking_recorder_class: type[ProcessRecorder] | None = None) -> ProcessRecorder:
        topic: str | None = self.env.get(self.TRACKING_RECORDER_TOPIC)
        kind: type[ProcessRecorder] = tracking_recorder_class or (resolve_topic(topic) if topic else ProcessRecorder)
        return kind(self._client, f"{self._name}.events")

    def dcb_recorder(self) -> DCBRecorder:
        return DCBRecorder(self._client, f"{self._name}.tagged")

    def close(self) -> None:
        self._client.close()
