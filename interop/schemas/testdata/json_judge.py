"""Validates documents with jsonschema. Each line of the input is a question, and each line of the output its answer."""

import json
import sys
import warnings
from typing import Any

from hypothesis import HealthCheck, Phase, given, seed, settings
from hypothesis.errors import HypothesisException
from hypothesis_jsonschema import from_schema
from jsonschema.validators import validator_for


def generate(schema: dict[str, Any], number: int) -> list[str]:
    """Returns documents of the schema, or none if Hypothesis cannot make any."""
    documents: list[str] = []

    def collect(document: Any) -> None:
        documents.append(json.dumps(document))

    options = settings(
        max_examples=20, database=None, deadline=None, phases=[Phase.generate], suppress_health_check=list(HealthCheck)
    )
    try:
        seed(number)(options(given(from_schema(schema))(collect)))()
    except (HypothesisException, AssertionError):  # hypothesis-jsonschema fails an assertion on minProperties alone
        pass
    return documents


def main() -> None:
    warnings.simplefilter("ignore")
    for line in sys.stdin:
        question = json.loads(line)
        documents = question["Documents"]
        if question["GenerateFrom"]:
            documents += generate(json.loads(question["GenerateFrom"]), question["Seed"])
        validators = [validator_for(schema)(schema) for schema in map(json.loads, question["Schemas"])]
        valid = [[v.is_valid(document) for v in validators] for document in map(json.loads, documents)]
        print(json.dumps({"Documents": documents, "Valid": valid}))


main()
