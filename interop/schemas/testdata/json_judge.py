"""Validates documents with jsonschema. Each line of the input is a question, and each line of the output its answer."""

import json
import sys
import warnings
from collections.abc import Iterator
from fractions import Fraction
from typing import Any

from hypothesis import HealthCheck, Phase, given, seed, settings
from hypothesis.errors import HypothesisException
from hypothesis_jsonschema import from_schema
from jsonschema import ValidationError
from jsonschema.validators import (
    Draft4Validator,
    Draft6Validator,
    Draft7Validator,
    Draft201909Validator,
    Draft202012Validator,
    validator_for,
)


def multiple_of(validator: Any, divisor: float, instance: Any, _schema: Any) -> Iterator[ValidationError]:
    """Divides exactly. jsonschema divides floats, so every large number is a multiple of 1.5 for it."""
    if validator.is_type(instance, "number") and Fraction(str(instance)) % Fraction(str(divisor)):
        yield ValidationError(f"{instance} is no multiple of {divisor}")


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
    for draft in Draft4Validator, Draft6Validator, Draft7Validator, Draft201909Validator, Draft202012Validator:
        draft.VALIDATORS["multipleOf"] = multiple_of  # in place, since each $schema selects its class anew
    for line in sys.stdin:
        question = json.loads(line)
        documents = question["Documents"]
        if question["GenerateFrom"]:
            documents += generate(json.loads(question["GenerateFrom"]), question["Seed"])
        validators = [validator_for(schema)(schema) for schema in map(json.loads, question["Schemas"])]
        valid = [[v.is_valid(document) for v in validators] for document in map(json.loads, documents)]
        print(json.dumps({"Documents": documents, "Valid": valid}))


main()
