"""kafka-python, which uses SaslHandshake 0, logs in with each mechanism and produces a record.
kafka_login.py BROKER CA_FILE USER PASSWORD TOPIC MECHANISM..."""

import sys

from kafka import KafkaProducer

broker, ca_file, user, password, topic, *mechanisms = sys.argv[1:]
for mechanism in mechanisms:
    producer = KafkaProducer(bootstrap_servers=broker, api_version=(2, 1), ssl_cafile=ca_file,
                             security_protocol="SASL_SSL", sasl_mechanism=mechanism,
                             sasl_plain_username=user, sasl_plain_password=password)
    producer.send(topic, f"python {mechanism}".encode()).get(20)
    producer.close()
