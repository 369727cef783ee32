"""Drives kafka-python for client_scripts_test.go. The arguments are an action, a job as JSON and a count."""

import itertools
import json
import logging
import os
import sys

from kafka import KafkaConsumer, KafkaProducer, codec

action, job, count = sys.argv[1], json.loads(sys.argv[2]), int(sys.argv[3])
topic = job["topic"]


class EndAtFailedLogin(logging.Handler):
    """The library only logs a failed login, and retries it for a minute."""

    def emit(self, record):
        if "SaslAuthenticationFailedError" in record.getMessage():
            print(record.getMessage(), file=sys.stderr, flush=True)
            os._exit(1)


logging.basicConfig(level=logging.ERROR, handlers=[EndAtFailedLogin()])

config = {"bootstrap_servers": job["broker"]}
if job["ca"]:
    config |= {"security_protocol": "SASL_SSL", "ssl_cafile": job["ca"], "sasl_mechanism": "PLAIN"}
    config |= {"sasl_plain_username": "aof", "sasl_plain_password": job["token"]}


def installed():
    if not (codec.has_snappy() and codec.has_lz4() and codec.has_zstd()):
        sys.exit("kafka-python needs the packages python-snappy, lz4 and zstandard")


def produce():
    producer = KafkaProducer(**config, compression_type=job["codec"] or None)
    for future in [producer.send(topic, value.encode()) for value in sys.stdin.read().split()]:
        future.get()
    producer.close()


def consume():
    consumer = KafkaConsumer(topic, **config, group_id=topic, auto_offset_reset="earliest")
    for message in itertools.islice(consumer, count):
        print(message.value.decode())
    consumer.close()


def transact():
    KafkaProducer(**config, transactional_id="payments").init_transactions()


globals()[action]()
