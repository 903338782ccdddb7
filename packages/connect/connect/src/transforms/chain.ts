import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { ConfigProblem, Properties } from '../connector.ts'
import { restoreDigits, withAllDigits, withDigitsAsText } from '../converters/long-numbers.ts'
import type { Data } from '../record.ts'
import { parseConfig } from '../settings/config-values.ts'
import { cast } from './cast.ts'
import { extractField, flatten, hoistField, replaceField, setSchemaMetadata, valueToKey } from './fields.ts'
import { dropHeaders, headerFrom, insertHeader } from './headers.ts'
import { insertField } from './insert-field.ts'
import { SettingError } from './java-regex.ts'
import { maskField } from './mask-field.ts'
import { newRecordState } from './new-record-state.ts'
import { eventRouter } from './outbox.ts'
import { filter, hasHeaderKey, recordIsTombstone, topicNameMatches } from './predicates.ts'
import { timestampConverter } from './timestamp-converter.ts'
import { regexRouter, timestampRouter } from './topics.ts'
import type { Predicate, Transform, TransformClass } from './transformation.ts'

export const TRANSFORMATIONS: readonly TransformClass[] = [
  cast,
  dropHeaders,
  extractField,
  filter,
  flatten,
  headerFrom,
  hoistField,
  insertField,
  insertHeader,
  maskField,
  regexRouter,
  replaceField,
  setSchemaMetadata,
  timestampConverter,
  timestampRouter,
  valueToKey,
  newRecordState,
  eventRouter,
]

export const PREDICATES: readonly TransformClass<ConfigKeys, Predicate>[] = [
  hasHeaderKey,
  recordIsTombstone,
  topicNameMatches,
]

/**
 * A class resolved from its configured name, such as `org.apache.kafka.connect.transforms.Cast$Value` or `Cast$Value`.
 */
export interface NamedClass<Made> {
  readonly transformation: TransformClass<ConfigKeys, Made>
  readonly part: 'key' | 'value'
}

export function findClass<Made>(
  classes: readonly TransformClass<ConfigKeys, Made>[],
  name: string,
): NamedClass<Made> | null {
  const [whole = '', part] = name.split('$')
  const transformation = classes.find(
    (candidate) => whole === candidate.name || whole === `${candidate.package}.${candidate.name}`,
  )
  if (transformation === undefined || transformation.hasParts !== (part === 'Key' || part === 'Value')) return null
  return { transformation, part: part === 'Key' ? 'key' : 'value' }
}

/** The names that a configuration may use for a class. */
export function classNames({
  name,
  package: packageName,
  hasParts,
}: TransformClass<ConfigKeys, unknown>): readonly string[] {
  return hasParts ? [`${packageName}.${name}$Key`, `${packageName}.${name}$Value`] : [`${packageName}.${name}`]
}

export interface Chain {
  readonly transforms: readonly Transform[]
  readonly problems: readonly ConfigProblem[]
}

/** The transformations of a connector, with their predicates, in order. */
export function transformChain(properties: Properties): Chain {
  const problems: ConfigProblem[] = []
  const tests = new Map<string, Predicate>()
  for (const alias of aliases(properties['predicates'])) {
    const test = instantiate(PREDICATES, { prefix: `predicates.${alias}.`, properties, problems })
    if (test !== null) tests.set(alias, test)
  }
  const transforms = aliases(properties['transforms']).flatMap((alias) => {
    const prefix = `transforms.${alias}.`
    const transform = instantiate(TRANSFORMATIONS, { prefix, properties, problems })
    if (transform === null) return []
    const predicate = properties[`${prefix}predicate`]
    if (predicate === undefined) return [transform]
    const test = tests.get(predicate)
    if (test !== undefined)
      return [withPredicate(test, properties[`${prefix}negate`]?.toLowerCase() !== 'true', transform)]
    if (!aliases(properties['predicates']).includes(predicate))
      problems.push({ key: `${prefix}predicate`, message: `Predicate '${predicate}' was not found in 'predicates'` })
    return []
  })
  return { transforms, problems }
}

export function aliases(list: string | undefined): readonly string[] {
  return (list ?? '')
    .split(',')
    .map((alias) => alias.trim())
    .filter((alias) => alias !== '')
}

function withPredicate(test: Predicate, wanted: boolean, transform: Transform): Transform {
  return (record) => (test(record) === wanted ? transform(record) : record)
}

interface ChainContext {
  readonly prefix: string
  readonly properties: Properties
  readonly problems: ConfigProblem[]
}

function instantiate<Made>(
  classes: readonly TransformClass<ConfigKeys, Made>[],
  { prefix, properties, problems }: ChainContext,
): Made | null {
  const name = properties[`${prefix}type`]
  const found = name === undefined ? null : findClass(classes, name)
  if (found === null) {
    const message =
      name === undefined
        ? `Missing required configuration "${prefix}type": set it.`
        : `Invalid value ${name} for configuration ${prefix}type: Class ${name} could not be found.`
    problems.push({ key: `${prefix}type`, message })
    return null
  }
  const { transformation, part } = found
  const keys = Object.entries(transformation.config).map(([key, definition]) => [prefix + key, definition] as const)
  const parsed = parseConfig(Object.fromEntries(keys), properties)
  problems.push(...parsed.problems)
  if (parsed.problems.length > 0) return null
  const entries = Object.entries(parsed.values).map(([key, value]) => [key.slice(prefix.length), value] as const)
  const config = Object.fromEntries(entries) as ConfigOf<ConfigKeys>
  try {
    return transformation.create(config, part)
  } catch (error) {
    const key = error instanceof SettingError ? error.key : 'type'
    problems.push({ key: prefix + key, message: (error as Error).message })
    return null
  }
}

/** Applies the transformations in order; null if one drops the record. */
export function transformed<R extends Parameters<Transform>[0]>(transforms: readonly Transform[], record: R): R | null {
  let at: R | null = record
  for (const transform of transforms) {
    if (at === null) return null
    const next: R | null = transform(at)
    if (next !== null && (hasRounded(at.value) || hasRounded(at.key))) keepDigits(transform, at, next)
    at = next
  }
  return at
}

function hasRounded({ schema, value }: Data): boolean {
  return schema === null && !Object.is(withAllDigits(value), value)
}

/** Finds where a transformation has moved rounded numbers, by repeating it with their digits as text. */
function keepDigits<R extends Parameters<Transform>[0]>(transform: Transform, record: R, next: R): void {
  const withTexts = (data: Data): Data =>
    hasRounded(data) ? { schema: null, value: withDigitsAsText(data.value) } : data
  let traced: R | null
  try {
    traced = transform({ ...record, key: withTexts(record.key), value: withTexts(record.value) })
  } catch {
    // The transformation computes with the number, so its result is based on the double.
    return
  }
  restoreDigits(next.key.value, traced?.key.value)
  restoreDigits(next.value.value, traced?.value.value)
}
