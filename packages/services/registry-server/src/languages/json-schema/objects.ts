import { patternCost } from '@millrace/base'
import { RE2JS } from 're2js'
import { mergeProblems, NONE, type Problems } from '../comparison.ts'
import { contentModel, preposition } from './arrays.ts'
import { compare, type PartComparison, problem } from './compare.ts'
import { compareLimits } from './limits.ts'
import { ANYTHING, type ObjectPart, type Part, dereference } from './parts.ts'

export function compareObjects(
  comparison: PartComparison,
  reader: ObjectPart,
  writer: ObjectPart,
  path: string,
): Problems {
  comparison.step(reader.properties.size + writer.properties.size)
  comparison.countLookups(reader.required.size)
  const found = [compareLimits(reader.limits, writer.limits, path)]
  for (const [name, now] of reader.properties) {
    const at = `${path}/properties/${name}`
    const before = writer.properties.get(name)
    found.push(
      before === undefined ? addedProperty(comparison, reader, writer, name, at) : compare(comparison, now, before, at),
    )
  }
  for (const name of writer.properties.keys())
    if (!reader.properties.has(name))
      found.push(removedProperty(comparison, reader, writer, name, `${path}/properties/${name}`))
  for (const name of reader.required) found.push(compareRequired(comparison, reader, writer, name, path))
  found.push(comparePatterns(comparison, reader, writer, `${path}/patternProperties`))
  found.push(compareAdditional(comparison, reader, writer, path), compareDependencies(comparison, reader, writer, path))
  return mergeProblems(...found)
}

function compareRequired(
  comparison: PartComparison,
  reader: ObjectPart,
  writer: ObjectPart,
  name: string,
  path: string,
): Problems {
  if (writer.required.has(name) || reader.defaulted.has(name)) return NONE
  const isNew = !writer.properties.has(name)
  if (isNew && !reader.properties.has(name) && !reader.requiresUndescribed) return NONE
  const what = `the reader requires the property ${name}, which the writer ${isNew ? 'does not know' : 'may leave out'}`
  return isNew && contentModel(additionalSchema(comparison, writer, name)) !== 'OPEN'
    ? [problem('REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL', `${path}/properties/${name}`, what)]
    : [problem('REQUIRED_ATTRIBUTE_ADDED', `${path}/required/${name}`, what)]
}

function addedProperty(
  comparison: PartComparison,
  reader: ObjectPart,
  writer: ObjectPart,
  name: string,
  path: string,
): Problems {
  const [others = ANYTHING] = propertySchemas(comparison, writer, name)
  const model = contentModel(others)
  const found = compare(comparison, reader.properties.get(name) ?? others, others, path)
  const problems = [model === 'PARTIALLY_OPEN' ? found : NONE]
  if (found.length > 0) {
    const what = `the reader describes the property ${name}, which may be anything else for the writer`
    problems.push([problem(`PROPERTY_ADDED_${preposition(true, model)}${model}_CONTENT_MODEL`, path, what)])
  }
  return mergeProblems(...problems)
}

function removedProperty(
  comparison: PartComparison,
  reader: ObjectPart,
  writer: ObjectPart,
  name: string,
  path: string,
): Problems {
  const others = additionalSchema(comparison, reader, name)
  const model = contentModel(others)
  const found = compare(comparison, others, writer.properties.get(name) ?? others, path)
  if (found.length === 0) return NONE
  const what = `the reader does not allow the property ${name} as the writer has it`
  return mergeProblems(model === 'PARTIALLY_OPEN' ? found : NONE, [
    problem(`PROPERTY_REMOVED_${preposition(false, model)}${model}_CONTENT_MODEL`, path, what),
  ])
}

/** The schema that applies to a property that is not listed. */
function additionalSchema(comparison: PartComparison, { patterns, others }: ObjectPart, name: string): Part {
  for (const [pattern, part] of patterns) if (matches(comparison, pattern, name) === true) return part
  return others
}

/**
 * Returns the subschemas that apply to the property `name`, from `properties`, `patternProperties` or
 * `additionalProperties`. If a pattern cannot be evaluated, the subschemas that depend on its result are omitted.
 */
export function propertySchemas(
  comparison: PartComparison,
  { properties, patterns, others }: ObjectPart,
  name: string,
): readonly Part[] {
  const own = properties.get(name)
  if (own !== undefined) return [own]
  const verdicts = Array.from(patterns.keys(), (pattern) => matches(comparison, pattern, name))
  return verdicts.every((verdict) => verdict === false)
    ? [others]
    : [...patterns.values()].filter((_, at) => verdicts[at])
}

/** The maximum length of a pattern in characters, and its maximum `patternCost`. */
const MAX_PATTERN = 2000
/** The comparison steps charged for compiling a pattern, per unit of `patternCost`. */
const STEPS_TO_COMPILE = 5

/**
 * Tests a name against an untrusted pattern, in linear time. Returns null if the pattern is too large, or RE2 does not
 * support it.
 */
function matches(comparison: PartComparison, pattern: string, name: string): boolean | null {
  if (pattern.length > MAX_PATTERN) return null
  const cost = Math.max(pattern.length, patternCost(pattern))
  if (cost > MAX_PATTERN) return null
  comparison.step(STEPS_TO_COMPILE * cost + name.length)
  try {
    return RE2JS.compile(pattern).matcher(name).find()
  } catch {
    return null
  }
}

/**
 * Compares `patternProperties`. If one of the two schemas lacks a pattern, its rule for additional properties applies
 * instead.
 */
function comparePatterns(comparison: PartComparison, reader: ObjectPart, writer: ObjectPart, path: string): Problems {
  const patterns = new Set([...reader.patterns.keys(), ...writer.patterns.keys()])
  const found = Array.from(patterns, (pattern) => {
    const now = reader.patterns.get(pattern) ?? reader.others
    const same = writer.patterns.get(pattern)
    const before = same === undefined ? [writer.others, ...describedWithin(comparison, writer, pattern)] : [same]
    return mergeProblems(...before.map((part) => compare(comparison, now, part, `${path}/${pattern}`)))
  })
  return mergeProblems(...found)
}

/** Returns the schemas of the existing properties and patterns that a new pattern may overlap. */
function describedWithin(
  comparison: PartComparison,
  { properties, patterns }: ObjectPart,
  pattern: string,
): readonly Part[] {
  comparison.step(patterns.size)
  const named = [...properties].filter(([name]) => matches(comparison, pattern, name) !== false)
  const others = [...patterns].filter(([other]) => !haveNoCommonText(pattern, other))
  return [...named, ...others].map(([, part]) => part)
}

/** Whether no string can match both patterns, because they require different prefixes. */
export function haveNoCommonText(some: string, other: string): boolean {
  const beginning = (pattern: string): string =>
    pattern.includes('|') ? '' : (/^\^((?:[\w:/@-](?![?*{]))*)/.exec(pattern.slice(0, MAX_PATTERN))?.[1] ?? '')
  const [a, b] = [beginning(some), beginning(other)]
  return !a.startsWith(b) && !b.startsWith(a)
}

function compareAdditional(comparison: PartComparison, reader: ObjectPart, writer: ObjectPart, path: string): Problems {
  const at = `${path}/additionalProperties`
  const [now, before] = [dereference(reader.others).kind, dereference(writer.others).kind]
  if (now === 'anything' || before === 'nothing') return NONE
  if (now !== 'nothing' && before !== 'anything') return compare(comparison, reader.others, writer.others, at)
  const what = 'the reader does not allow all additional properties that the writer allows'
  return [problem(now === 'nothing' ? 'ADDITIONAL_PROPERTIES_REMOVED' : 'ADDITIONAL_PROPERTIES_NARROWED', at, what)]
}

function compareDependencies(
  comparison: PartComparison,
  reader: ObjectPart,
  writer: ObjectPart,
  path: string,
): Problems {
  const found: Problems[] = []
  for (const [name, needed] of reader.needs) {
    const before = writer.needs.get(name)
    const added = [...needed].filter((property) => before?.has(property) !== true)
    comparison.countLookups(needed.size)
    if (added.length === 0) continue
    const isExtended = before !== undefined && [...before].every((property) => needed.has(property))
    const type = before === undefined ? 'ADDED' : isExtended ? 'EXTENDED' : 'CHANGED'
    const what = `with the property ${name} the reader also requires ${added.slice(0, 10).join(', ')}`
    found.push([problem(`DEPENDENCY_ARRAY_${type}`, `${path}/dependencies/${name}`, what)])
  }
  for (const [name, part] of reader.dependents) {
    const at = `${path}/dependencies/${name}`
    const before = writer.dependents.get(name)
    const what = `the reader has a schema for objects with the property ${name}, the writer has none`
    found.push(
      before === undefined ? [problem('DEPENDENCY_SCHEMA_ADDED', at, what)] : compare(comparison, part, before, at),
    )
  }
  return mergeProblems(...found)
}
