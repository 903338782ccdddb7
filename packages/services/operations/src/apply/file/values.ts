// The shapes of settings and secrets, and the canonical form in which setting values are compared.
import { nearestName, settingValue } from '@millrace/base'
import type { ConfigKey } from '@millrace/settings'
import { isSecretSetting } from '../../secret-settings.ts'
import type { Secret, Settings } from './cluster-file.ts'
import type { Node } from './parse.ts'
import { FileProblem, Problems } from './problems.ts'
import { isEmpty, isNull, type JsonSchema, located, map, object, type Shape, suggestion, text } from './shapes.ts'

export type SettingKeys = ReadonlyMap<string, Pick<ConfigKey, 'type' | 'documentation'>>

export const QUOTA_KEYS: SettingKeys = new Map([
  ['producer_byte_rate', { type: 'double', documentation: 'Bytes written per second and broker.' }],
  ['consumer_byte_rate', { type: 'double', documentation: 'Bytes read per second and broker.' }],
  ['request_percentage', { type: 'double', documentation: 'Percent of the time of one thread.' }],
  ['controller_mutation_rate', { type: 'double', documentation: 'Partitions created or deleted per second.' }],
  ['connection_creation_rate', { type: 'double', documentation: 'New connections per second.' }],
])

const INTEGER = [
  /^-?(0|[1-9]\d*)$/,
  'an integer without leading zeros or an exponent, or have a unit, as in 7d or 10MB',
] as const
/**
 * The syntax of each setting type. Value ranges are left for the cluster to check, because they differ between broker
 * versions.
 */
const SYNTAX: Readonly<Record<string, readonly [pattern: RegExp, expected: string]>> = {
  boolean: [/^(true|false)$/i, 'true or false'],
  double: [/^-?(0|[1-9]\d*)(\.\d+)?(e[-+]?\d{1,2})?$/i, 'a number without leading zeros'],
  int: INTEGER,
  long: INTEGER,
}

/**
 * Normalizes a setting value for comparison, so that `TRUE` equals `true`, `0.50` equals `0.5`, and `delete, compact`
 * equals `compact,delete`.
 */
export function canonicalValue(keys: SettingKeys, key: string, written: string): string {
  const type = keys.get(key)?.type
  const value = written.trim()
  if (type === 'list') return [...new Set(value.split(',').map((item) => item.trim()))].toSorted().join()
  if (type === 'double') return String(Number(value))
  if (type === 'string') return value
  if (/^[-+]?\d+$/.test(value)) return String(BigInt(value))
  return /^(true|false)$/i.test(value) ? value.toLowerCase() : value
}

const SETTING: JsonSchema = { type: ['string', 'number', 'boolean', 'array', 'null'] }

/** Reads a setting's value as text. Lists are joined with commas, and durations and sizes become numbers. */
function readSetting(node: Node, key: string): string | null {
  if (isNull(node)) return null
  if (isEmpty(node))
    throw new FileProblem(node.at, `${key} has no value. Write null to remove the setting, or "" for an empty value.`)
  const items = (node.type === 'list' ? node.items : [node]).map((item) => {
    if (item.type === 'scalar') return item.text
    throw new FileProblem(
      item.at,
      `${key} must be a value or a list of values. Write names with dots, as in retention.ms.`,
    )
  })
  const value = settingValue(key, items.join())
  if (typeof value === 'string') return value
  throw new FileProblem(node.at, `The value of ${key} ${value.problem}. ${value.fix}`)
}

/**
 * A shape for a map of settings. An unknown name is rejected only if it looks like a typo, because another vendor's
 * cluster may support it.
 */
export function settings(keys: SettingKeys): Shape<Settings> {
  const read = (node: Node, key: string): string | null => {
    const meant = keys.has(key) ? null : nearestName(key, keys.keys(), 2)
    if (meant !== null) throw new FileProblem(node.at, `Unknown setting "${key}".${suggestion(meant)}`)
    const value = readSetting(node, key)
    if (value === null) return null
    const syntax = SYNTAX[keys.get(key)?.type ?? '']
    if (syntax?.[0].test(value.trim()) === false) throw new FileProblem(node.at, `${key} must be ${syntax[1]}.`)
    return keys.has(key) ? canonicalValue(keys, key, value) : value
  }
  const properties = Object.fromEntries(
    Array.from(keys, ([key, { documentation }]) => [key, { ...SETTING, description: documentation }]),
  )
  return map(located({ schema: SETTING, read }), properties)
}

const REFERENCE = object({
  env: [text, 'The environment variable with the secret.'],
  file: [text, 'The file with the secret, relative to this file. A final line break is ignored.'],
})

function inlineSecret(node: Node, key: string): FileProblem {
  return new FileProblem(node.at, `${key} is a secret. Refer to it with { env: VARIABLE } or { file: PATH }.`)
}

/**
 * A shape for a secret. A missing secret is an error only when a change needs it, so that planning works without
 * secrets.
 */
export const secret: Shape<Secret> = {
  schema: { ...REFERENCE.schema, type: 'object', title: 'a secret', minProperties: 1, maxProperties: 1 },
  read(node, key, context) {
    if (node.type !== 'map' || node.entries.size !== 1 || !(node.entries.has('env') || node.entries.has('file')))
      throw inlineSecret(node, key)
    const { env = '', file, at } = REFERENCE.read(node, key, context)
    const value =
      file === undefined
        ? context.env[env]
        : new Problems().capture(() => context.readFile(file, node))?.replace(/\n$/, '')
    return { at, source: file === undefined ? `the variable ${env}` : `the file ${file}`, read: () => value || null }
  },
}

export const connectorSettings: Shape<Settings<string | Secret>> = map(
  located<string | Secret | null>({
    schema: { anyOf: [SETTING, secret.schema] },
    read(node, key, context) {
      if (node.type === 'map') return secret.read(node, key, context)
      const value = readSetting(node, key)
      if (value !== null && isSecretSetting(key, value)) throw inlineSecret(node, key)
      return value
    },
  }),
)
