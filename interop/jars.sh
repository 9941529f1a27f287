#!/usr/bin/env bash
# jars.sh RELEASE fetches the jars of an Apache Kafka release with Maven, unless the cache has them, and prints their folder. Those of 2.x and 3.x
# include a ZooKeeper server. The cache is KLAMM_CACHE, or ~/.cache/klamm. setup.sh and the benchmark use these functions, too.
set -euo pipefail
cache=${KLAMM_CACHE:-$HOME/.cache/klamm}

dep() { echo "<dependency><groupId>$1</groupId><artifactId>$2</artifactId><version>$3</version></dependency>"; }

fetch() { # FOLDER DEPENDENCIES: fetches jars once and prints their folder
  local dir=$cache/$1
  if [ ! -f "$dir/ok" ]; then
    mkdir -p "$dir"
    cat >"$dir/pom.xml" <<POM
<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>klamm</groupId><artifactId>jars</artifactId><version>1</version><dependencies>
$2
</dependencies></project>
POM
    (cd "$dir" && mvn -q -B dependency:copy-dependencies -DoutputDirectory="$dir/lib") >&2 || return # $(...) ignores set -e
    touch "$dir/ok"
  fi
  echo "$dir/lib"
}

jars() { # RELEASE: Apache Kafka's own jars
  local logging='' tools=''
  case $1 in 2.* | 3.*) logging=$(dep org.slf4j slf4j-reload4j 1.7.36) ;; esac
  case $1 in 2.*) ;; *) tools=$(dep org.apache.kafka kafka-tools "$1") ;; esac
  fetch "kafka-$1" "$(dep org.apache.kafka kafka_2.13 "$1")$tools$logging"
}

if [ "${BASH_SOURCE[0]}" = "$0" ]; then
  jars "${1:?name a release, such as 3.9.1}"
fi
