# Three brokers on one machine, each with an etcd member and a volume: `docker compose up`. docs/guide/containers.md says more.
x-broker: &broker
  image: klamm
  pull_policy: never
  stop_grace_period: 60s
x-environment: &environment
  KAFKA_LISTENERS: PLAINTEXT://0.0.0.0:9092
  KAFKA_LOG_DIRS: /data/log
  KLAMM_ETCD_CLUSTER: 1@kafka1:2380,2@kafka2:2380,3@kafka3:2380
  KLAMM_ETCD_DATA_DIR: /data/etcd
  KLAMM_WEB_LISTEN: 0.0.0.0:8080
services:
  kafka1:
    <<: *broker
    build: . # only here, because builds of one tag at the same time can fail
    environment: {<<: *environment, KAFKA_BROKER_ID: 1, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://kafka1:9092"}
    volumes: ["kafka1:/data", "/dev/shm:/dev/shm"]
  kafka2:
    <<: *broker
    environment: {<<: *environment, KAFKA_BROKER_ID: 2, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://kafka2:9092"}
    volumes: ["kafka2:/data", "/dev/shm:/dev/shm"]
  kafka3:
    <<: *broker
    environment: {<<: *environment, KAFKA_BROKER_ID: 3, KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://kafka3:9092"}
    volumes: ["kafka3:/data", "/dev/shm:/dev/shm"]
volumes: {kafka1: {}, kafka2: {}, kafka3: {}}
