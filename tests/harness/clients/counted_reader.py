"""A member of a group that prints and commits COUNT records over TLS and SCRAM.

Usage: counted_reader.py kafka-python|librdkafka BROKER AUTHORITY USER PASSWORD GROUP TOPIC COUNT
"""
import itertools
import sys


def rdkafka_settings(broker, authority, user, password):
    return {"bootstrap.servers": broker, "security.protocol": "SASL_SSL", "ssl.ca.location": str(authority),
            "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": user, "sasl.password": password}


def kafka_python(login, group, topic, count):
    import kafka
    broker, authority, user, password = login
    consumer = kafka.KafkaConsumer(topic, bootstrap_servers=broker, security_protocol="SASL_SSL", ssl_cafile=authority,
                                   sasl_mechanism="SCRAM-SHA-512", sasl_plain_username=user, sasl_plain_password=password,
                                   group_id=group, auto_offset_reset="earliest", api_version=(2, 5))
    values = [record.value for record in itertools.islice(consumer, count)]
    consumer.close()
    return values


def librdkafka(login, group, topic, count):
    import confluent_kafka
    consumer = confluent_kafka.Consumer({**rdkafka_settings(*login), "group.id": group, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    values = [record.value() for record in consumer.consume(count, 60)]
    consumer.close()
    return values


if __name__ == "__main__":
    read = {"kafka-python": kafka_python, "librdkafka": librdkafka}[sys.argv[1]]
    for value in read(sys.argv[2:6], sys.argv[6], sys.argv[7], int(sys.argv[8])):
        print(value.decode())
