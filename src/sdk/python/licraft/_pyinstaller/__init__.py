"""Tells PyInstaller where the hook is. The wheel names this function as an entry point."""

import os


def hook_directories() -> list[str]:
    return [os.path.dirname(__file__)]
