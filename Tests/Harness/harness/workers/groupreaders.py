"""Reads the slots of a consumer group."""

from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc


class Reader:
    """Creates a group, and keeps the positions of its slots."""

    def __init__(self, client, name, *logs, slots=4):
        self.stub, self.name = rpc.GroupsStub(client.channel), name
        self.stub.CreateGroup(pb.CreateGroupRequest(group=name, config=pb.GroupConfig(logs=logs, slots=slots)), timeout=30)
        info = self.stub.DescribeGroup(pb.DescribeGroupRequest(group=name), timeout=30)
        self.positions = {slot.state.slot: slot.state.position for slot in info.slots}

    def begin(self, slots, **fields):
        fields = {"group": self.name, "positions": [self.positions.get(slot, 0) for slot in slots], **fields}
        # The deadline precedes the longest wait, so a read that nothing wakes fails.
        return self.stub.ReadGroup.future(pb.ReadGroupRequest(slots=slots, **fields), timeout=55)

    def read(self, slots=None, **fields):
        slots = list(self.positions) if slots is None else slots
        page = self.begin(slots, **fields).result()
        self.positions.update(zip(slots, page.positions, strict=True))
        return page

    def rest(self):
        """Returns the values and the losses up to the end."""
        pages = [self.read()]
        while min(pages[-1].positions) < pages[-1].end_position:
            pages.append(self.read())
        losses = {(loss.log, loss.cause, loss.records) for page in pages for loss in page.losses}
        return [value for page in pages for value in values(page)], losses


def values(page):
    return [record.value for batch in page.batches for record in batch.records]
