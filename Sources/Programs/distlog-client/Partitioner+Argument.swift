public import ArgumentParser
public import DistlogClient

extension Partitioner: ExpressibleByArgument {}
