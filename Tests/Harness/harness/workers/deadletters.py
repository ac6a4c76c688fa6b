"""Groups with failed records and dead letters."""

from grpc import StatusCode as Code

from harness.checks import HANG, equal, within
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.workers.groupcalls import Group, step


class Taker(Group):
    """A member that takes redriven letters from its first `take` on."""

    def say(self, **fields):
        self.own = self.call("HeartbeatGroup", member_id=self.own.member_id, **fields)

    def release(self):
        if asked := [step(slot, slot.position, release=True) for slot in self.beat() if slot.release]:
            self.commit(*asked)

    def take(self):
        self.say(takes_redrives=True)
        self.release()

    def letters(self):
        slots = self.own.slots
        read = pb.ReadGroupRequest(group=self.name, slots=[s.slot for s in slots], positions=[s.position for s in slots])
        return self.stub.ReadRedriven(read, timeout=HANG)

    def drain(self):
        self.take()
        found = []
        while any(slot.redrive_end for slot in self.own.slots):
            read = self.letters()
            found += records(read)
            self.commit(*(step(slot, to) for slot, to in zip(self.own.slots, read.positions, strict=True)))
        return found

    def reject(self, slot, position, *appends):
        return self.commit(step(self.own.slots[slot], position, error="bad", never_retry=True), appends=appends)


def records(read):
    return [(batch.log, slot, r.offset, r.key, r.value, list(r.headers), r.timestamp_unix_nano)
            for batch in read.batches for slot, r in zip(batch.slots, batch.records, strict=True)]


def alarm(client, kind, text):
    status = rpc.ClusterStub(client.channel).GetStatus
    within(HANG, lambda: any(a.kind == kind and text in a.message for a in status(pb.GetStatusRequest()).alarms), kind)


def denied(call, action, name):
    details = expect(call, Code.PERMISSION_DENIED).info.metadata
    equal((details["action"], details["object"]), (action, name))


def write(client, log, keys):
    """A capital letter deletes its key."""
    records = [pb.Record(key=key.lower().encode(), value=b"v" * key.islower(), has_null_value=key.isupper()) for key in keys]
    client.log.Produce(pb.ProduceRequest(log=log, records=records), timeout=HANG)


def blocked_at_3(client, name, source):
    """A group of 400 records in which only the fourth has failed. Returns it with that record's slot and position."""
    group = Taker(client, name).join(source)
    read = group.read()
    slot, position = read.batches[0].slots[3], read.batches[0].positions[3]
    group.commit(*(step(each, position, error="bad") if each.slot == slot else step(each, end)
                   for each, end in zip(group.own.slots, read.positions, strict=True)))
    return group, slot, position
