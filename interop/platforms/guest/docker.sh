#!/usr/bin/env bash
# Builds the Dockerfile, and runs its image alone and with compose.yaml.
# shellcheck source=checks.sh
. "$(dirname "$0")/checks.sh"
cd /inputs/source || exit
is_healthy() { [ "$(docker inspect --format '{{.State.Health.Status}}' "$1")" = healthy ]; }

step "docker build"
systemctl start docker
docker import /inputs/base.tar debian:12-slim
docker import --change 'ENV PATH=/usr/local/go/bin:/usr/bin GOPROXY=off' /inputs/golang.tar golang:local
docker build --progress plain --build-arg GO=golang:local --tag klamm .

for user in 65532 0; do
	step "docker run as user $user, with a volume that outlasts the container"
	options=(--detach --name one --user "$user" --read-only --memory 256m -p 8080:8080 -v one:/data)
	docker run "${options[@]}" -e KAFKA_CREATE_TOPICS=orders:3 klamm
	await is_healthy one
	curl -fsS http://127.0.0.1:8080/readyz
	echo "by $user" | docker exec -i one klamm produce orders
	prints '*by 65532*' docker exec one klamm consume orders
	prints '*orders*' docker exec one kafka-topics --bootstrap-server localhost:9092 --list
	docker stop one
	prints 0 docker wait one
	docker rm one
done

step "compose.yaml keeps a record when a broker stops, and when all are made again"
docker compose up --detach --wait
docker compose exec -T kafka1 klamm topic create orders -p 12
echo hello | docker compose exec -T kafka1 klamm produce orders
docker compose stop kafka1
prints hello docker compose exec -T kafka2 klamm consume orders
docker compose down
docker compose up --detach --wait
docker compose exec -T kafka3 klamm cluster health --wait
prints hello docker compose exec -T kafka3 klamm consume orders
docker compose down --volumes
