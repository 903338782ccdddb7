import {
  type AvroField as Field,
  type AvroType,
  type EnumType,
  type FixedType,
  fullName,
  hasValidDefault,
  isNamed,
  type RecordType,
  type UnionType,
} from '@millrace/schema-model'
import { Comparison, mergeProblems, NONE, type Problems } from '../comparison.ts'
import type { Incompatibility } from '../parsed-schema.ts'

/** Avro's type promotions: for each writer type, the other types that can read it. */
const PROMOTIONS: Readonly<Partial<Record<AvroType['type'], readonly AvroType['type'][]>>> = {
  int: ['long', 'float', 'double'],
  long: ['float', 'double'],
  float: ['double'],
  string: ['bytes'],
  bytes: ['string'],
}

/** Returns the reasons why `reader` cannot read values of `writer`, by Avro's schema resolution rules. */
export function avroProblems(reader: AvroType, writer: AvroType): Problems {
  return resolution().problems(reader, writer, '')
}

export function resolution(): Comparison<AvroType> {
  const types: Comparison<AvroType> = new Comparison((reader, writer, path) =>
    compareTypes(types, reader, writer, path),
  )
  return types
}

function compareTypes(types: Comparison<AvroType>, reader: AvroType, writer: AvroType, path: string): Problems {
  if (writer.type === 'union') return compareBranches(types, reader, writer, path)
  if (reader.type === 'union') {
    if (branchFor(types, reader, writer, path) !== undefined) return NONE
    return [problem('MISSING_UNION_BRANCH', path, `the reader's union has no branch for ${describeType(writer)}`)]
  }
  if (isRecord(reader) && isRecord(writer)) return compareRecords(types, reader, writer, path)
  if (reader.type === 'enum' && writer.type === 'enum') return compareEnums(types, reader, writer, path)
  if (reader.type === 'fixed' && writer.type === 'fixed') return compareFixed(reader, writer, path)
  if (reader.type === 'array' && writer.type === 'array')
    return types.problems(reader.items, writer.items, `${path}/items`)
  if (reader.type === 'map' && writer.type === 'map')
    return types.problems(reader.values, writer.values, `${path}/values`)
  if (reader.type === writer.type || PROMOTIONS[writer.type]?.includes(reader.type) === true) return NONE
  return [problem('TYPE_MISMATCH', path, `${describeType(writer)} can't be read as ${describeType(reader)}`)]
}

/** Finds the branch of the reader's union that can read the writer's type. */
export function branchFor(
  types: Comparison<AvroType>,
  reader: UnionType,
  writer: AvroType,
  path: string,
): AvroType | undefined {
  types.countLookups(reader.branches.length)
  const reads = (branch: AvroType): boolean => types.problems(branch, writer, path).length === 0
  // Try the branch of the same name first. Unions can have hundreds of branches, so comparing all pairs is too slow.
  const same = reader.branches.find((branch) => describeType(branch) === describeType(writer))
  return same !== undefined && reads(same) ? same : reader.branches.find(reads)
}

/** Checks that the reader can read every branch of the writer's union. */
function compareBranches(types: Comparison<AvroType>, reader: AvroType, writer: UnionType, path: string): Problems {
  const found = writer.branches.map((branch, index) =>
    types.problems(reader, branch, reader.type === 'union' ? `${path}/${index}` : path),
  )
  return mergeProblems(...found)
}

function isRecord(type: AvroType): type is RecordType {
  return type.type === 'record' || type.type === 'error'
}

function compareRecords(types: Comparison<AvroType>, reader: RecordType, writer: RecordType, path: string): Problems {
  const sources = matchWriterFields(reader, writer)
  types.step(reader.fields.length + writer.fields.length)
  const found = reader.fields.map((field, index) => {
    const at = `${path}/fields/${index}`
    const source = sources[index]
    if (source !== undefined) return types.problems(field.type, source.type, `${at}/type`)
    return hasValidDefault(field, () => types.step()) ? NONE : missingField(field, reader, at)
  })
  return mergeProblems(compareNames(reader, writer, path), ...found)
}

/** Returns the writer's field that corresponds to each field of the reader. */
export function matchWriterFields(reader: RecordType, writer: RecordType): readonly (Field | undefined)[] {
  const written = new Map(writer.fields.map((field) => [field.name, field]))
  return reader.fields.map(({ name, aliases }) =>
    [name, ...aliases].map((candidate) => written.get(candidate)).find((field) => field !== undefined),
  )
}

function missingField(field: Field, record: RecordType, path: string): Problems {
  const lack = field.default === undefined ? 'no default value' : 'a default value that does not match its type'
  const what = `the reader's field ${field.name} of ${fullName(record)} has ${lack} and is missing in the writer's schema`
  return [problem('READER_FIELD_MISSING_DEFAULT_VALUE', path, what)]
}

function compareEnums(types: Comparison<AvroType>, reader: EnumType, writer: EnumType, path: string): Problems {
  types.countLookups(reader.symbols.length + writer.symbols.length)
  const known = new Set(reader.symbols)
  const unknown = writer.symbols.filter((symbol) => !known.has(symbol))
  const names = compareNames(reader, writer, path)
  if (unknown.length === 0 || reader.default !== null) return names
  const what = `the reader's enum ${fullName(reader)} has no default and lacks the symbols ${unknown.slice(0, 10).join(', ')}`
  return [...names, problem('MISSING_ENUM_SYMBOLS', `${path}/symbols`, what)]
}

function compareFixed(reader: FixedType, writer: FixedType, path: string): Problems {
  const names = compareNames(reader, writer, path)
  if (reader.size === writer.size) return names
  const what = `${fullName(reader)} has ${reader.size} bytes for the reader and ${writer.size} for the writer`
  return [...names, problem('FIXED_SIZE_MISMATCH', `${path}/size`, what)]
}

/**
 * Checks that two named types match, ignoring namespaces. A reader's alias also matches if it is the writer's full
 * name.
 */
function compareNames(
  reader: RecordType | EnumType | FixedType,
  writer: RecordType | EnumType | FixedType,
  path: string,
): Problems {
  if (reader.name === writer.name || reader.aliases.some((alias) => fullName(alias) === fullName(writer))) return NONE
  const what = `the writer's ${fullName(writer)} is called ${fullName(reader)} by the reader, which has no alias for it`
  return [problem('NAME_MISMATCH', `${path}/name`, what)]
}

function describeType(type: AvroType): string {
  return isNamed(type) ? `${type.type} ${fullName(type)}` : type.type
}

export function problem(type: string, path: string, description: string): Incompatibility {
  return { type, path: path === '' ? '/' : path, description }
}
