"""Restores a deleted topic. Arguments: the broker, the name, and the value of trash.restore."""
import sys

from confluent_kafka.admin import AdminClient, NewTopic

boot, name, value = sys.argv[1:]
admin = AdminClient({"bootstrap.servers": boot})
admin.create_topics([NewTopic(name, num_partitions=-1, replication_factor=-1, config={"trash.restore": value})])[name].result()
