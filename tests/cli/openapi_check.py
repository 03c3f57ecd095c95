"""Compares responses with the OpenAPI document.

It is stricter than JSON Schema: an object may have a member that its schema does not list only if
the schema says so. An unknown keyword is an error, so that no part of a schema goes unchecked.
"""

import datetime

TYPES = {"string": (str,), "integer": (int,), "number": (int, float), "boolean": (bool,),
         "null": (type(None),), "array": (list,), "object": (dict,)}
KEYWORDS = {"$ref", "anyOf", "oneOf", "type", "format", "enum", "const", "items", "properties",
            "required", "additionalProperties", "description"}


def objects_in(value):
    if isinstance(value, dict):
        yield value
    if isinstance(value, (dict, list)):
        for each in value.values() if isinstance(value, dict) else value:
            yield from objects_in(each)


class OpenApi:
    def __init__(self, document):
        self.document = document
        self.routes = {f"{method.upper()} {path}": operation["responses"]
                       for path, methods in document["paths"].items()
                       for method, operation in methods.items()}
        for route, responses in self.routes.items():
            assert {"101", "200"} & set(responses), f"{route} has no successful response"
        for each in objects_in(document):
            self.resolved(each)
            assert each.get("type") != "integer" or each["format"] == "int64", each

    def resolved(self, schema):
        if "$ref" not in schema:
            return schema
        _, _, kind, name = schema["$ref"].split("/")
        return self.document["components"][kind][name]

    def check(self, route, status, media_type, value):
        """`value` is the decoded body, or one event of a stream."""
        differences = self.differences(route, status, media_type, value)
        assert not differences, f"{route} differs from its schemas.txt: {differences}"

    def differences(self, route, status, media_type, value):
        responses = self.routes[route]
        response = self.resolved(responses.get(str(status)) or responses[f"{status // 100}XX"])
        schema = response["content"][media_type.split(";")[0].strip()]["schema"]
        return list(self.compare(schema, value, "$"))

    def compare(self, schema, value, where):
        schema = self.resolved(schema)
        assert schema.keys() <= KEYWORDS, schema
        if choices := schema.get("anyOf") or schema.get("oneOf"):
            results = [list(self.compare(each, value, where)) for each in choices]
            if all(results):
                yield f"{where} matches no alternative; the closest has {min(results, key=len)}"
            elif "oneOf" in schema and results.count([]) > 1:
                yield f"{where} matches several alternatives"
        elif "type" in schema:
            names = [schema["type"]] if isinstance(schema["type"], str) else schema["type"]
            if not any(type(value) in TYPES[name] for name in names):
                yield f"{where} is {value!r}, expected {' or '.join(names)}"
            elif value is not None:
                yield from self.compare_contents(schema, value, where)

    def compare_contents(self, schema, value, where):
        if value not in schema.get("enum", [schema.get("const", value)]):
            yield f"{where} cannot be {value!r}"
        if schema.get("format") == "date-time":
            datetime.datetime.fromisoformat(value)
        if isinstance(value, list):
            for index, item in enumerate(value):
                yield from self.compare(schema["items"], item, f"{where}[{index}]")
        if isinstance(value, dict):
            properties = schema.get("properties", {})
            for name in set(schema.get("required", [])) - set(value):
                yield f"{where}.{name} is missing"
            for name, member in value.items():
                if name in properties:
                    yield from self.compare(properties[name], member, f"{where}.{name}")
                elif not schema.get("additionalProperties"):
                    yield f"{where}.{name} is not documented"
