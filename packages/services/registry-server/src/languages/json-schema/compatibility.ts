import { Comparison, NONE, type Problems } from '../comparison.ts'
import { compareArrays } from './arrays.ts'
import { compareCombined } from './combinations.ts'
import { compare, type PartComparison, problem } from './compare.ts'
import { compareNumbers, compareText } from './limits.ts'
import { compareObjects } from './objects.ts'
import { type Condition, type Enumeration, isCombination, type Limits, NAMES, type Part } from './parts.ts'

/**
 * Returns the reasons why values that match `writer` may not match `reader`, by the rules of Confluent's registry. Even
 * adding a property can be incompatible. If the writer allowed additional properties, old records may already have a
 * property with that name.
 */
export function jsonProblems(reader: Part, writer: Part): Problems {
  const comparison: PartComparison = new Comparison((reader, writer, path) =>
    compareParts(comparison, reader, writer, path),
  )
  return compare(comparison, reader, writer, '#')
}

function compareParts(comparison: PartComparison, reader: Part, writer: Part, path: string): Problems {
  if (reader.kind === 'anything' || reader.kind === 'elsewhere') return NONE
  if (writer.kind === 'nothing' || writer.kind === 'elsewhere') return NONE
  if (writer.kind === 'enumeration' && allFit(comparison, writer, reader)) return NONE
  if (isCombination(reader) || isCombination(writer)) return compareCombined(comparison, reader, writer, path)
  if (reader.kind === 'condition') return compareCondition(comparison, reader, writer, path)
  return comparePlain(comparison, reader, writer, path)
}

function comparePlain(comparison: PartComparison, reader: Part, writer: Part, path: string): Problems {
  if (reader.kind === 'text' && writer.kind === 'text') return compareText(reader, writer, path)
  if (reader.kind === 'numbers' && writer.kind === 'numbers') return compareNumbers(reader, writer, path)
  if (reader.kind === 'objects' && writer.kind === 'objects') return compareObjects(comparison, reader, writer, path)
  if (reader.kind === 'arrays' && writer.kind === 'arrays') return compareArrays(comparison, reader, writer, path)
  if (reader.kind === 'enumeration' && writer.kind === 'enumeration')
    return compareValues(comparison, reader, writer, path)
  if (reader.kind === 'not' && writer.kind === 'not') {
    // `not` reverses the direction: whatever the reader rejects, the writer must have rejected too.
    if (compare(comparison, writer.part, reader.part, `${path}/not`).length === 0) return NONE
    return [problem('NOT_TYPE_EXTENDED', `${path}/not`, 'the reader rejects values that the writer allows')]
  }
  // Converters read a decimal in either form, whichever their schema declares.
  if (reader.kind === writer.kind || ('isBytes' in reader && 'isBytes' in writer)) return NONE
  return [
    problem('TYPE_CHANGED', path, `the reader expects ${NAMES[reader.kind]}, the writer has ${NAMES[writer.kind]}`),
  ]
}

function compareCondition(
  comparison: PartComparison,
  { keyword, text, schemas }: Condition,
  writer: Part,
  path: string,
): Problems {
  const at = `${path}/${keyword}`
  const isSame = (one: Part, other: Part | undefined): boolean =>
    other !== undefined && compare(comparison, one, other, at).length + compare(comparison, other, one, at).length === 0
  const hasKeyword = writer.kind === 'condition' && writer.keyword === keyword && writer.text === text
  if (hasKeyword && schemas.every((schema, index) => isSame(schema, writer.schemas[index]))) return NONE
  return [
    problem(
      'CONDITION_CHANGED',
      at,
      `the reader has a new or changed "${keyword}", which may reject values of the writer`,
    ),
  ]
}

/**
 * Whether `part` allows every value of an enum. Avoids copying the values, because a long enum may be checked against
 * many branches.
 */
function allFit(comparison: PartComparison, { values }: Enumeration, part: Part): boolean {
  for (const value of values) if (!fits(comparison, JSON.parse(value), part)) return false
  return true
}

/** Whether `part` accepts this value. Returns false if in doubt, for example if `part` has a pattern or limits. */
function fits(comparison: PartComparison, value: unknown, part: Part): boolean {
  comparison.countLookups(1)
  const isWithout = (limits: Limits): boolean => Object.keys(limits).length === 0
  switch (part.kind) {
    case 'null':
      return value === null
    case 'boolean':
      return typeof value === 'boolean'
    case 'text':
      return typeof value === 'string' && part.pattern === null && isWithout(part.limits)
    case 'numbers':
      return isNumber(value, part.whole) && part.multipleOf === null && isWithout(part.limits)
    case 'anyOf':
      return part.parts.some((branch) => fits(comparison, value, branch))
    default:
      return false
  }
}

function isNumber(value: unknown, isWhole: boolean): boolean {
  return typeof value === 'number' && (!isWhole || Number.isInteger(value))
}

function compareValues(comparison: PartComparison, reader: Enumeration, writer: Enumeration, path: string): Problems {
  comparison.countLookups(reader.values.size + writer.values.size)
  const unknown = [...writer.values].filter((value) => !reader.values.has(value))
  if (unknown.length === 0) return NONE
  const isNarrowed = [...reader.values].every((value) => writer.values.has(value))
  const what = `the reader does not allow ${unknown.slice(0, 10).join(', ').slice(0, 200)}`
  const type = isNarrowed ? 'ENUM_ARRAY_NARROWED' : 'ENUM_ARRAY_CHANGED'
  return [problem(type, `${path}/${reader.keyword}`, what)]
}
