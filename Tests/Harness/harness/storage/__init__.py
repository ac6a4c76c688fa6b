"""Data folders, and disks that fail, fill up or lose power."""
