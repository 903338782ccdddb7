// Programs match on the words "Missing required configuration" and "Invalid value … for configuration", and on the
// short reasons after them, so these are the same as in Kafka Connect.
import type { ConfigKey, ConfigKeys, ConfigOf } from '../config.ts'
import type { ConfigProblem, Properties } from '../connector.ts'

export interface ParsedConfig<Keys extends ConfigKeys> {
  /** The parsed values, which are complete only if there are no problems. */
  readonly values: ConfigOf<Keys>
  readonly problems: readonly ConfigProblem[]
}

/** Reads the values of all keys. The error messages are those of Kafka Connect. */
export function parseConfig<Keys extends ConfigKeys>(keys: Keys, properties: Properties): ParsedConfig<Keys> {
  const values: Record<string, unknown> = {}
  const problems: ConfigProblem[] = []
  for (const [name, key] of Object.entries(keys)) {
    const text = properties[name]
    try {
      values[name] = text === undefined ? defaultValue(name, key) : parseValue(name, key, text)
    } catch (error) {
      problems.push({ key: name, message: (error as Error).message })
    }
  }
  return { values: values as ConfigOf<Keys>, problems }
}

/** Parses a configuration, or throws an error that lists its problems. */
export function validConfig<Keys extends ConfigKeys>(keys: Keys, properties: Properties): ConfigOf<Keys> {
  const { values, problems } = parseConfig(keys, properties)
  if (problems.length > 0) throw new Error(problems.map(({ message }) => message).join('\n'))
  return values
}

function defaultValue(name: string, key: ConfigKey): unknown {
  if (key.default !== undefined) return key.default
  throw new Error(`Missing required configuration "${name}": set it.`)
}

function parseValue(name: string, key: ConfigKey, text: string): unknown {
  const value = parseTyped(name, key, text.trim())
  const problem = validateValue(key, value)
  if (problem !== null) throw new Error(`Invalid value ${text.trim()} for configuration ${name}: ${problem}`)
  if (key.oneOf === undefined) return value
  return Array.isArray(value) ? value.map((item: string) => listed(key, item)) : listed(key, value as string)
}

const RANGES: Readonly<Record<string, bigint>> = { SHORT: 2n ** 15n, INT: 2n ** 31n, LONG: 2n ** 63n }

function parseTyped(name: string, { type }: ConfigKey, text: string): unknown {
  const invalid = (why: string): Error => new Error(`Invalid value ${text} for configuration ${name}: ${why}`)
  switch (type) {
    case 'BOOLEAN':
      if (!/^(true|false)$/i.test(text)) throw invalid('Use either true or false')
      return text.toLowerCase() === 'true'
    case 'SHORT':
    case 'INT':
    case 'LONG': {
      // Compare as bigint, because users write Java's Long.MAX_VALUE for "no limit". As a JavaScript number, that value
      // would be rounded up and fail the range check.
      const limit = RANGES[type] as bigint
      const isInRange = /^[+-]?\d+$/.test(text) && BigInt(text) >= -limit && BigInt(text) < limit
      if (!isInRange) throw invalid(`Not a number of type ${type}`)
      return Number(text)
    }
    case 'DOUBLE':
      if (text === '' || Number.isNaN(Number(text))) throw invalid('Not a number of type DOUBLE')
      return Number(text)
    case 'LIST':
      return text === '' ? [] : text.split(',').map((item) => item.trim())
    default:
      return text
  }
}

function validateValue(key: ConfigKey, value: unknown): string | null {
  const { oneOf, min, max } = key
  if (typeof value === 'number' && min !== undefined && value < min) return `Value must be at least ${min}`
  if (typeof value === 'number' && max !== undefined && value > max) return `Value must be no more than ${max}`
  if (oneOf === undefined) return null
  const isKnown = [value].flat().every((item) => oneOf.some((allowed) => isSame(allowed, String(item))))
  return isKnown ? null : `String must be one of: ${oneOf.join(', ')}`
}

function listed({ oneOf = [] }: ConfigKey, value: string): string {
  return oneOf.find((allowed) => isSame(allowed, value)) ?? value
}

function isSame(one: string, other: string): boolean {
  return one.toLowerCase() === other.toLowerCase()
}
