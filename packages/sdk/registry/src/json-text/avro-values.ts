import { nearestName } from '@millrace/base'
import type { Type, types as Types } from 'avsc'
import { describeType } from '../avro.ts'
import { SchemaMismatch, mismatch, writeAt } from '../mismatch.ts'
import { toFloat, toInteger } from '../values/numbers.ts'
import { hasFields, type RecordValue, valueText } from '../values/record-value.ts'
import { parseBytes } from './bytes.ts'

/**
 * Converts a JSON value to a value of an Avro type, or throws `SchemaMismatch`. A union value may be wrapped in its
 * branch name, as in `{"string": "a"}`. The wrapper is required only if the value fits several branches.
 */
export function avroValue(type: Type, json: unknown): unknown {
  const { typeName } = type
  if (typeName === 'record' || typeName === 'error') return recordValue(type as Types.RecordType, json)
  if (typeName === 'array') {
    if (!Array.isArray(json)) throw mismatch(describeType(type), json)
    const { itemsType } = type as Types.ArrayType
    return json.map((item, at) => valueAt(itemsType, item, at))
  }
  if (typeName === 'map') {
    if (!hasFields(json)) throw mismatch(describeType(type), json)
    const { valuesType } = type as Types.MapType
    const entries: Record<string, unknown> = { ...json }
    for (const key of Object.keys(json)) entries[key] = valueAt(valuesType, json[key], key)
    return entries
  }
  if (typeName.startsWith('union:')) return unionValue(type as Types.UnwrappedUnionType, json)
  const value = plainValue(typeName, json)
  if (!type.isValid(value)) throw mismatch(describeType(type), json)
  return value
}

function plainValue(typeName: string, json: unknown): unknown {
  if (typeName === 'bytes' || typeName === 'fixed') return parseBytes(json, 'latin1')
  return typeName === 'float' || typeName === 'double' ? toFloat(json, typeName) : toInteger(json)
}

function valueAt(type: Type, json: unknown, at: string | number): unknown {
  return writeAt((part) => avroValue(type, part), json, at)
}

function recordValue(type: Types.RecordType, json: unknown): object {
  if (!hasFields(json)) throw mismatch(describeType(type), json)
  const unknown = Object.keys(json).find((name) => type.field(name) === undefined)
  if (unknown !== undefined) {
    const near = nearestName(
      unknown,
      type.fields.map(({ name }) => name),
    )
    const hint = near === null ? '' : `; did you mean ${near}?`
    throw new SchemaMismatch(`has no field ${unknown}${hint}`)
  }
  // The copy has each given field as its own property, so that assigning to `__proto__` changes no prototype.
  const value: Record<string, unknown> = { ...json }
  for (const field of type.fields) {
    if (Object.hasOwn(json, field.name)) value[field.name] = valueAt(field.type, json[field.name], field.name)
    else if (field.defaultValue() === undefined) throw new SchemaMismatch(`lacks the field ${field.name}`)
  }
  return value
}

function unionValue(union: Types.UnwrappedUnionType, json: unknown): unknown {
  const branches = (union.types as readonly Type[]).filter(({ typeName }) => typeName !== 'null')
  if (json === null) {
    if (branches.length < union.types.length) return null
    throw mismatch(describeType(union), json)
  }
  // A JSON string is treated as bytes only if the union has no string branch.
  const isText = typeof json === 'string' && branches.some(({ typeName }) => typeName === 'string')
  const possible = isText ? branches.filter(({ typeName }) => !['bytes', 'fixed'].includes(typeName)) : branches
  const named = hasFields(json) ? branches.find((branch) => isNamed(json, branch)) : undefined
  // For a wrapped union, first try to read the JSON as `{"branch": value}`. Such unions are displayed in that form, and
  // a displayed value must encode back to the same branch.
  const isWrapped = union.typeName === 'union:wrapped'
  const shown = isWrapped && named !== undefined ? branchValue(named, Object.values(json as object)[0]) : null
  if (shown !== null) return wrapBranch(union, shown.branch, shown.value)
  const fitting = possible.flatMap((branch) => branchValue(branch, json) ?? [])
  const same =
    isWrapped || fitting.length < 2 ? [] : fitting.filter((match) => isShownAs(match.branch, match.value, json))
  const found = same.length > 0 ? same : fitting
  const [first] = found
  if (first === undefined) {
    if (named !== undefined)
      return wrapBranch(union, named, valueAt(named, Object.values(json as object)[0], branchName(named)))
    // With a single branch, that branch's error is more specific.
    if (branches.length === 1) return avroValue(branches[0] as Type, json)
    throw mismatch(describeType(union), json)
  }
  if (found.length > 1 && hasFields(json))
    throw new SchemaMismatch(
      `matches ${found.map(({ branch }) => branchName(branch)).join(' and ')}; specify the branch, as in {"${branchName(first.branch)}": …}`,
    )
  return wrapBranch(union, first.branch, first.value)
}

function isShownAs(type: Type, value: unknown, json: unknown): boolean {
  return valueText(type.clone(value) as RecordValue) === valueText(json as RecordValue)
}

function branchValue(branch: Type, json: unknown): { readonly branch: Type; readonly value: unknown } | null {
  try {
    return { branch, value: avroValue(branch, json) }
  } catch (error) {
    if (error instanceof SchemaMismatch) return null
    throw error
  }
}

/**
 * Converts a value so that avsc encodes it as `branch`. A wrapped union takes `{ branchName: value }`.
 *
 * In an unwrapped union, avsc picks the branch by JavaScript type. A time or decimal given as a plain number or string
 * could select the wrong branch, so it is converted to its logical type.
 */
function wrapBranch(union: Types.UnwrappedUnionType, branch: Type, value: unknown): unknown {
  if (union.typeName === 'union:wrapped') return { [branchName(branch)]: value }
  return branch.typeName.startsWith('logical:') ? branch.clone(value) : value
}

function branchName(branch: Type): string {
  return branch.branchName ?? branch.typeName
}

/** Whether `json` is a value wrapped in the name of `branch`, such as `{"string": "a"}`. */
function isNamed(json: Readonly<Record<string, unknown>>, branch: Type): boolean {
  const keys = Object.keys(json)
  return keys.length === 1 && keys[0] === branchName(branch)
}
