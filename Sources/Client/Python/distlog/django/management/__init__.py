"""What `manage.py` finds in this app."""
