"""Loads an agent, registers its handlers, and runs them for tasks, events and messages."""
