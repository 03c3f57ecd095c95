"""Records the steps and waits of a durable task, and replays them in its later runs."""
