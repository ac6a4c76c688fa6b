"""The system's Chromium, without a window."""

import contextlib
import shutil

from playwright.sync_api import sync_playwright


@contextlib.contextmanager
def opened(**options):
    """A new browser profile that accepts the test CA. `options` are those of Playwright's `new_context`."""
    with sync_playwright() as playwright:
        chromium = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=["--ignore-certificate-errors"])
        try:
            yield chromium.new_context(**options)
        finally:
            chromium.close()
