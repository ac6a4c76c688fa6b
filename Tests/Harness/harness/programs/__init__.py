"""Programs that tests start as child processes."""
