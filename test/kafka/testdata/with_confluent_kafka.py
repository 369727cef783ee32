"""Drives confluent_kafka for client_scripts_test.go. The arguments are an action, a job as JSON and a count."""

import json
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition, admin

action, job, count = sys.argv[1], json.loads(sys.argv[2]), int(sys.argv[3])
topic = job["topic"]


def check(error, _message=None):
    if error:
        raise KafkaException(error)


config = {"bootstrap.servers": job["broker"], "error_cb": check}
if job["token"]:
    config |= {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN"}
    config |= {"sasl.username": "aof", "sasl.password": job["token"]}
if job["ca"]:
    config |= {"security.protocol": "SASL_SSL", "ssl.ca.location": job["ca"]}


def installed():
    pass


def produce(values=None):
    producer = Producer(config)
    for value in values or sys.stdin.read().split():
        producer.produce(topic, value, partition=0, on_delivery=check)
    while producer.flush(0.1):  # An unlimited flush would not raise the errors of the connection.
        pass


def consume(n=count, protocol="classic"):
    consumer = Consumer(config | {"group.id": topic, "auto.offset.reset": "earliest", "group.protocol": protocol})
    consumer.subscribe([topic])
    for _ in range(n):
        message = consumer.poll()
        check(message.error())
        print(message.value().decode())
    consumer.close()


def consume_848():
    consume(1, "consumer")


def transact():
    Producer(config | {"transactional.id": "payments"}).init_transactions()


def result(futures):
    (future,) = futures.values()
    return future.result()


def expect(got, want):
    if got != want:
        sys.exit(f"got {got!r}, want {want!r}")


def administer():
    client = admin.AdminClient(config)
    result(client.create_topics([admin.NewTopic(topic, 2, config={"retention.ms": "3600000"})]))
    result(client.create_partitions([admin.NewPartitions(topic, 3)]))
    expect(len(client.list_topics().topics[topic].partitions), 3)

    change = admin.ConfigEntry("retention.bytes", "5000", incremental_operation=admin.AlterConfigOpType.SET)
    result(client.incremental_alter_configs([admin.ConfigResource("topic", topic, incremental_configs=[change])]))
    settings = result(client.describe_configs([admin.ConfigResource("topic", topic)]))
    expect((settings["retention.ms"].value, settings["retention.bytes"].value), ("3600000", "5000"))

    produce(["one", "two", "three"])
    consume(2)
    expect([group.group_id for group in client.list_consumer_groups().result().valid], [topic])
    expect(result(client.describe_consumer_groups([topic])).state.name, "EMPTY")
    expect(result(client.delete_records([TopicPartition(topic, 0, 2)])).low_watermark, 2)

    result(client.delete_consumer_groups([topic]))
    expect(client.list_consumer_groups().result().valid, [])
    result(client.delete_topics([topic]))
    expect(client.list_topics().topics, {})


globals()[action]()
