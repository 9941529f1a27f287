#!/usr/bin/env bash
# jars.sh RELEASE fetches the jars of an Apache Kafka release with Maven, unless the cache has them, and prints their folder. Those of 2.x and 3.x
# include a ZooKeeper server. The cache is KLAMM_CACHE, or ~/.cache/klamm. setup.sh and the benchmark use these functions, too.
set -euo pipefail
cache=${KLAMM_CACHE:-$HOME/.cache/klamm}

require() { # NAME RELEASE COMMAND...: fails unless the first version that the command prints is that release or a later one
  local found=''
  if [[ $("${@:3}" 2>/dev/null) =~ [0-9]+(\.[0-9]+)* ]]; then found=${BASH_REMATCH[0]}; fi
  if ! printf '%s\n' "$2" "$found" | sort -CV; then
    echo "The tests need $1 $2, but \"${*:3}\" reports ${found:-no version}." >&2
    return 1
  fi
}

dep() { echo "<dependency><groupId>$1</groupId><artifactId>$2</artifactId><version>$3</version></dependency>"; }

fetch() { # FOLDER DEPENDENCIES: fetches jars once and prints their folder
  local dir=$cache/$1
  if [ ! -f "$dir/ok" ]; then
    require Maven 3.10 mvn -B --version || return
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
  # The logger must be of the same release as Kafka's slf4j-api.
  case $1 in 2.* | 3.*) logging=$(dep org.slf4j slf4j-reload4j 1.7.36) ;; esac
  case $1 in 2.*) ;; *) tools=$(dep org.apache.kafka kafka-tools "$1") ;; esac
  fetch "kafka-$1" "$(dep org.apache.kafka kafka_2.13 "$1")$tools$logging"
}

if [ "${BASH_SOURCE[0]}" = "$0" ]; then
  jars "${1:?name a release, such as 3.9.1}"
fi
