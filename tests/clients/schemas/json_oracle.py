"""Reads a reader's and a writer's JSON Schema from each line, and looks for a document that only the writer accepts."""

import json
import random
import sys

from jsonschema import Draft202012Validator
from jsonschema.validators import validator_for
from random_schemas import SCALARS, json_document


def main() -> None:
    rng = random.Random(1)
    pool = [json_document(rng) for _ in range(2000)]
    counterexamples, tried = [], 0
    for line in sys.stdin:
        schemas = map(json.loads, line.split("\t"))
        reader, writer = (validator_for(schema, Draft202012Validator)(schema) for schema in schemas)
        documents = list(filter(writer.is_valid, [*SCALARS, *rng.sample(pool, 40)]))
        tried += len(documents)
        counterexamples += [(line, document) for document in documents if not reader.is_valid(document)][:1]
    json.dump(
        {"documents": tried, "counterexamples": sorted(counterexamples, key=lambda found: len(found[0]))}, sys.stdout
    )


if __name__ == "__main__":
    main()
