"""The parts of bench/compare: what it runs, and how it turns the figures into a page."""
