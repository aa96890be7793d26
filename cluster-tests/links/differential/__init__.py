"""Sends the same requests to Quorate and RabbitMQ 4, and compares the answers. See test_differential.py."""
