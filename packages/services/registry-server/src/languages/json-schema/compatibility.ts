import { Comparison, NONE, type Problems } from '../comparison.ts'
import { compareArrays } from './arrays.ts'
import { compareCombined } from './combinations.ts'
import { compare, type Parts, problem } from './compare.ts'
import { compareNumbers, compareText } from './limits.ts'
import { compareObjects } from './objects.ts'
import { type Condition, type Enumeration, isCombination, type Limits, NAMES, type Part } from './parts.ts'

/**
 * Why values that match `writer` may not match `reader`, by the rules of Confluent's registry. They are stricter than they seem: an object may have any
 * additional property unless its schema forbids it, so a new property may already be in use for something else.
 */
export function jsonProblems(reader: Part, writer: Part): Problems {
  const parts: Parts = new Comparison((reader, writer, path) => compareParts(parts, reader, writer, path))
  return compare(parts, reader, writer, '#')
}

function compareParts(parts: Parts, reader: Part, writer: Part, path: string): Problems {
  if (reader.kind === 'anything' || reader.kind === 'elsewhere') return NONE
  if (writer.kind === 'nothing' || writer.kind === 'elsewhere') return NONE
  if (writer.kind === 'enumeration' && allFit(parts, writer, reader)) return NONE
  if (isCombination(reader) || isCombination(writer)) return compareCombined(parts, reader, writer, path)
  if (reader.kind === 'condition') return compareCondition(parts, reader, writer, path)
  return comparePlain(parts, reader, writer, path)
}

function comparePlain(parts: Parts, reader: Part, writer: Part, path: string): Problems {
  if (reader.kind === 'text' && writer.kind === 'text') return compareText(reader, writer, path)
  if (reader.kind === 'numbers' && writer.kind === 'numbers') return compareNumbers(reader, writer, path)
  if (reader.kind === 'objects' && writer.kind === 'objects') return compareObjects(parts, reader, writer, path)
  if (reader.kind === 'arrays' && writer.kind === 'arrays') return compareArrays(parts, reader, writer, path)
  if (reader.kind === 'enumeration' && writer.kind === 'enumeration') return compareValues(parts, reader, writer, path)
  if (reader.kind === 'not' && writer.kind === 'not') {
    // What the reader rejects must have been rejected by the writer, too.
    if (compare(parts, writer.part, reader.part, `${path}/not`).length === 0) return NONE
    return [problem('NOT_TYPE_EXTENDED', `${path}/not`, 'the reader rejects values that the writer allows')]
  }
  if (reader.kind === writer.kind) return NONE
  return [
    problem('TYPE_CHANGED', path, `the reader expects ${NAMES[reader.kind]}, the writer has ${NAMES[writer.kind]}`),
  ]
}

function compareCondition(parts: Parts, { keyword, text, schemas }: Condition, writer: Part, path: string): Problems {
  const at = `${path}/${keyword}`
  const isSame = (one: Part, other: Part | undefined): boolean =>
    other !== undefined && compare(parts, one, other, at).length + compare(parts, other, one, at).length === 0
  const hasKeyword = writer.kind === 'condition' && writer.keyword === keyword && writer.text === text
  if (hasKeyword && schemas.every((one, index) => isSame(one, writer.schemas[index]))) return NONE
  return [
    problem(
      'CONDITION_CHANGED',
      at,
      `the reader has a new or changed "${keyword}", which may reject values of the writer`,
    ),
  ]
}

/** Without a copy of the values, because a long list may be compared with each of many branches. */
function allFit(parts: Parts, { values }: Enumeration, part: Part): boolean {
  for (const value of values) if (!fits(parts, JSON.parse(value), part)) return false
  return true
}

/** Whether the part certainly allows this value. */
function fits(parts: Parts, value: unknown, part: Part): boolean {
  parts.lookUp(1)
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
      return part.parts.some((one) => fits(parts, value, one))
    default:
      return false
  }
}

function isNumber(value: unknown, isWhole: boolean): boolean {
  return typeof value === 'number' && (!isWhole || Number.isInteger(value))
}

function compareValues(parts: Parts, reader: Enumeration, writer: Enumeration, path: string): Problems {
  parts.lookUp(reader.values.size + writer.values.size)
  const unknown = [...writer.values].filter((value) => !reader.values.has(value))
  if (unknown.length === 0) return NONE
  const isNarrowed = [...reader.values].every((value) => writer.values.has(value))
  const what = `the reader does not allow ${unknown.slice(0, 10).join(', ').slice(0, 200)}`
  const type = isNarrowed ? 'ENUM_ARRAY_NARROWED' : 'ENUM_ARRAY_CHANGED'
  return [problem(type, `${path}/${reader.keyword}`, what)]
}
