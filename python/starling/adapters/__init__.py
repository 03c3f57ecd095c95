"""The private parts of the integrations with agent frameworks and OpenTelemetry."""
