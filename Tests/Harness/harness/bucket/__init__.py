"""An S3 store on loopback, its faults, and what servers keep in it."""
