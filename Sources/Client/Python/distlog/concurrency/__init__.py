"""What lets the same coroutines serve the blocking client and the one for asyncio, also after a signal or a fork."""
