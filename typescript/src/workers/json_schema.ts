// The JSON Schema of a skill's input, which a node publishes as that of the skill's tool.

import type { Fields, Schema } from "../options.js";
import { encode, isPlain } from "../values.js";

// A node takes about 14 levels, and a part needs some for its `enum`, `required` or `default`.
const PART_LEVEL_MAX = 9;
const HAS_PART = /^(items|not|if|then|else|contains|propertyNames|additionalProperties)$/;
const HAS_PARTS = /^((any|one|all)Of|prefixItems|properties|patternProperties|\$defs)$/;

/** It is undefined unless the validator implements Standard JSON Schema. */
export function jsonSchemaOf(schema?: Schema): string | undefined {
  const standard = schema?.["~standard"] as { jsonSchema?: { input(options: object): Fields } };
  try {
    const described = standard.jsonSchema?.input({ target: "draft-2020-12" });
    return described && encode(flattened(described));
  } catch {
    return undefined; // there is no validator, or JSON Schema cannot express its type
  }
}

/** An equivalent schema, whose deep parts are in `$defs`. */
function flattened(root: Fields): Fields {
  const moved: Fields = {};
  let count = 0;
  const partAt = (level: number, part: unknown): unknown => {
    if (!isPlain(part)) return part;
    const isLeaf = !Object.keys(part).some((key) => HAS_PART.test(key) || HAS_PARTS.test(key));
    if (isLeaf) return part;
    if (level <= PART_LEVEL_MAX) return withParts(level, part);
    const name = `starling-part-${++count}`;
    moved[name] = withParts(3, part);
    return { $ref: `#/$defs/${name}` };
  };
  const withParts = (level: number, schema: Fields): Fields => mapped(schema, (member, key) => {
    if (!HAS_PARTS.test(key)) return HAS_PART.test(key) ? partAt(level + 1, member) : member;
    if (Array.isArray(member)) return member.map((each) => partAt(level + 2, each));
    return mapped(member as Fields, (each) => partAt(level + 2, each));
  });
  const flat = withParts(1, root);
  return count ? { ...flat, $defs: { ...(flat.$defs as Fields), ...moved } } : flat;
}

function mapped(members: Fields, change: (member: unknown, key: string) => unknown): Fields {
  return Object.fromEntries(Object.entries(members).map(([key, x]) => [key, change(x, key)]));
}
