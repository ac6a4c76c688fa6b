"""Runs the tests that the package `eventsourcing` has for its stores, with the adapter in `distlog.eventsourcing`.

    eventsourcing_suite.py [CHECK ...]

All its tests of recorders and of tagged events (DCB) run, the optional ones too. So do those of a factory, and its example
application. These are left out:

- TranscoderTestCase tests JSON, and ApplicationTestCase the package's own caches and settings.
- The cases of `tests.projection` need a view that is stored with its position.
"""

import concurrent.futures
import contextlib
import io
import itertools
import os
import sys
import threading
import types
import unittest
from unittest import mock

import distlog
from distlog import Conflict, eventsourcing as eventstore, histories
from eventsourcing.dcb import api as dcb, tests as dcb_tests
from eventsourcing.dcb.application import DCBApplication
from eventsourcing.persistence import IntegrityError, StoredEvent
from eventsourcing.tests import application, persistence
from eventsourcing.utils import Environment, get_topic
from harness import checks, clusters, servers
from harness.checks import HANG, equal
from harness.clients import pythonlibrary

check = checks.Checks()
names = (f"store-{number}" for number in itertools.count())


def run(client: distlog.Client, suite: type[unittest.TestCase], recorder: type | None, count: int, **more: object) -> None:
    """Runs a test case of the package, which must have so many tests. Each recorder gets a new log."""
    case = type(suite.__name__, (suite,), {"create_recorder": lambda _: recorder(client, next(names)), **more})
    with contextlib.redirect_stdout(io.StringIO()):  # they print their speed
        result = unittest.TextTestRunner(warnings="ignore").run(unittest.defaultTestLoader.loadTestsFromTestCase(case))
    equal((result.testsRun, result.errors, result.failures, result.skipped), (count, [], [], []))


@check
def aggregate_recorder(client: distlog.Client) -> None:
    run(client, persistence.AggregateRecorderTestCase, eventstore.AggregateRecorder, 2)


@check
def application_recorder(client: distlog.Client) -> None:
    suite = persistence.ApplicationRecorderTestCase
    run(client, suite, eventstore.ApplicationRecorder, 5, test_subscribe=suite.optional_test_insert_subscribe)
    run(client, persistence.NonInterleavingNotificationIDsBaseCase, eventstore.ApplicationRecorder, 1)


@check
def tracking_and_process_recorders(client: distlog.Client) -> None:
    run(client, persistence.TrackingRecorderTestCase, eventstore.ProcessRecorder, 2)
    run(client, persistence.ProcessRecorderTestCase, eventstore.ProcessRecorder, 4)


class OtherRecorder(eventstore.ProcessRecorder):
    pass


@check
def an_application_runs_on_the_factory(client: distlog.Client) -> None:
    topic: str = get_topic(eventstore.Factory)
    kinds: dict[str, type] = {
        "expected_factory_class": eventstore.Factory, "expected_aggregate_recorder_class": eventstore.AggregateRecorder,
        "expected_application_recorder_class": eventstore.ApplicationRecorder, "tracking_recorder_subclass": OtherRecorder,
        **dict.fromkeys(("expected_tracking_recorder_class", "expected_process_recorder_class"), eventstore.ProcessRecorder)}

    def set_up(test: persistence.InfrastructureFactoryTestCase) -> None:
        test.env = Environment("TestCase", {**os.environ, "PERSISTENCE_MODULE": "distlog.eventsourcing"})
        persistence.InfrastructureFactoryTestCase.setUp(test)
    run(client, persistence.InfrastructureFactoryTestCase, None, 9, setUp=set_up,
        **{name: lambda _, kind=kind: kind for name, kind in kinds.items()})
    with mock.patch.dict(os.environ, PERSISTENCE_MODULE="distlog.eventsourcing"):
        run(client, application.ExampleApplicationTestCase, None, 1, expected_factory_topic=topic)
    equal(client.offset("latest", log="BankAccounts.events"), 4, "the application's events")


class PatientEvent(threading.Event):
    """The package gives an event one second to arrive, which a slow machine may exceed."""

    def wait(self, timeout: float | None = None) -> bool:
        return super().wait(HANG if timeout == 1 else timeout)


@check
def tagged_events(client: distlog.Client) -> None:
    with mock.patch.object(dcb_tests, "threading", types.SimpleNamespace(Event=PatientEvent)):
        run(client, dcb_tests.DCBRecorderTestCase, eventstore.DCBRecorder, 2,
            test_read=lambda self: self._test_append_read(self.create_recorder()),
            test_subscribe=lambda self: self._test_append_subscribe(self.create_recorder()))


@check
def a_condition_with_and_ignores_an_event_that_has_only_one_of_its_tags(client: distlog.Client) -> None:
    """The package's tests have no append that passes after its wider guard has failed."""
    recorder = eventstore.DCBRecorder(client, next(names))
    both = dcb.DCBAppendCondition(dcb.DCBQuery([dcb.DCBQueryItem(tags=["a", "b"])]))
    equal([recorder.append([dcb.DCBEvent("kind", b"", tags)], both) for tags in (["a"], ["a", "b"])], [1, 2])
    error = pythonlibrary.raises(IntegrityError, lambda: recorder.append([dcb.DCBEvent("kind", b"")], both))
    equal(type(error.__cause__), Conflict)


@check
def events_before_a_snapshot_are_not_read(client: distlog.Client) -> None:
    recorder = eventstore.ApplicationRecorder(client, next(names))
    recorder.insert_events([StoredEvent("ada", version, "topic", b"") for version in range(1, 2001)])
    for after, most in (2000, 32), (1990, 32), (1968, 32), (1967, 33), (1900, 100), (0, 2000):
        with mock.patch.object(histories, "record_of", wraps=histories.record_of) as read:
            equal([event.originator_version for event in recorder.select_events("ada", gt=after)], [*range(after + 1, 2001)])
        equal(read.call_count, most, "records that were read")


@check
def another_thread_stops_a_subscription_that_waits(client: distlog.Client) -> None:
    tagged = type("Tagged", (DCBApplication,), {})({"PERSISTENCE_MODULE": "distlog.eventsourcing"})
    for recorder in eventstore.ApplicationRecorder(client, next(names)), tagged.recorder:
        with recorder.subscribe() as subscription, concurrent.futures.ThreadPoolExecutor() as pool:
            events = pool.submit(list, subscription)
            equal(concurrent.futures.wait([events], 0.2).done, set())
            subscription.stop()
            equal(events.result(HANG), [])
    tagged.close()


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
        os.environ.update(DISTLOG_SERVERS=cluster.addresses(), DISTLOG_CA=str(cluster.root.ca), DISTLOG_KEY=str(cluster.root.key),
                          DISTLOG_CERT=str(cluster.root.certificate), DISTLOG_TIMEOUT=servers.CLIENT_TIMEOUT)
        with distlog.Client() as client:
            sys.exit(check.run(client, only=sys.argv[1:]))
