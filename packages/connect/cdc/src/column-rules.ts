import { createHash } from 'node:crypto'
import { isUnavailable, type Properties, type Schema } from '@millrace/connect'
import { Ancestry } from './ancestry.ts'
import type { EventConfig } from './config.ts'
import { compilePattern } from './names.ts'
import type { Column } from './types.ts'

/** Masks or truncates the values of a column. */
export type ValueMapper = (value: unknown) => unknown

export interface MappedColumn {
  readonly schema: Schema
  /** Transforms the column's values. If absent, they pass through unchanged. */
  readonly change?: ValueMapper
}

interface Rule {
  readonly order: number
  /** Whether the rule applies to a column: `name` is SCHEMA.TABLE.COLUMN. */
  readonly matches: (name: string, column: Column) => boolean
  readonly apply: (column: Column) => MappedColumn
}

/**
 * The precedence of the column rules. Only the first matching rule applies, so masks and hashes come first. Otherwise
 * another rule could leave a sensitive column unmasked.
 */
const PRECEDENCE = { mask: 0, hash: 1, hashV2: 2, truncation: 3, sourceType: 4 } as const

/** Applies to each column the first rule that matches it. */
export class ColumnRules {
  private readonly rules: readonly Rule[]
  /** The placeholder for a value that the database did not send. */
  private readonly placeholder: string | undefined

  constructor(config: EventConfig, properties: Properties, ancestry = new Ancestry()) {
    this.placeholder = properties['unavailable.value.placeholder']
    const named = Object.entries(properties).flatMap(([key, list]) => {
      const made = parseRule(key)
      if (made === null) return []
      const pattern = isMaskRule(key) ? ancestry.inherited(compilePattern(list)) : compilePattern(list)
      return [{ ...made, matches: (name: string) => pattern(name) }]
    })
    const columns = compilePattern(config['column.propagate.source.type'])
    const types = compilePattern(config['datatype.propagate.source.type'])
    const typed: Rule = {
      order: PRECEDENCE.sourceType,
      matches: (name, { type }) => columns(name) || typeNames(name, type.name).some((form) => types(form)),
      apply: withSourceType,
    }
    this.rules = [...named, typed].toSorted((a, b) => a.order - b.order)
  }

  /**
   * Throws if a masked or hashed column is part of the record key. Keys are never masked, because they must identify
   * their rows, so the key would expose the value.
   */
  checkKey(path: readonly string[], column: Column): void {
    const name = [...path, column.name].join('.')
    if (!this.rules.some((rule) => rule.order < PRECEDENCE.truncation && rule.matches(name, column))) return
    throw new Error(
      `The column ${name} is masked, but the record key would have it in clear text. Name other columns in message.key.columns, or narrow the mask's pattern.`,
    )
  }

  apply(path: readonly string[], column: Column): MappedColumn {
    const name = [...path, column.name].join('.')
    const { schema, change } = this.rules.find((rule) => rule.matches(name, column))?.apply(column) ?? {
      schema: column.schema,
    }
    return change === undefined
      ? { schema }
      : { schema, change: (value) => (this.isAvailable(value) ? change(value) : value) }
  }

  /**
   * Whether a value is real, not the "unavailable" placeholder. The placeholder must not be truncated or hashed: it
   * would then look like a real value, and sinks would store it.
   */
  private isAvailable(value: unknown): boolean {
    return value !== this.placeholder && !isUnavailable(value)
  }
}

/** Returns the names that select a column's type: TYPE, SCHEMA.TYPE and, as in Debezium, SCHEMA.TABLE.TYPE. */
function typeNames(column: string, type: string): readonly string[] {
  const table = column.split('.').slice(0, -1)
  return [[], table.slice(0, -1), table].map((prefix) => [...prefix, type].join('.'))
}

const TRUNCATED = /^column\.truncate\.to\.(\d+)\.chars$/
const MASKED = /^column\.mask\.with\.(\d+)\.chars$/
const HASHED = /^column\.mask\.hash\.(v2\.)?([^.]+)\.with\.salt\.(.+)$/

/** Whether a configuration key defines a column rule. */
export function isRule(key: string): boolean {
  return [TRUNCATED, MASKED, HASHED].some((pattern) => pattern.test(key))
}

/** Whether a configuration key defines a rule that masks or hashes values. */
export function isMaskRule(key: string): boolean {
  return MASKED.test(key) || HASHED.test(key)
}

function parseRule(key: string): Omit<Rule, 'matches'> | null {
  const [, limit] = TRUNCATED.exec(key) ?? []
  if (limit !== undefined) return { order: PRECEDENCE.truncation, apply: truncateRule(Number(limit)) }
  const [, length] = MASKED.exec(key) ?? []
  if (length !== undefined) return { order: PRECEDENCE.mask, apply: maskRule('*'.repeat(Number(length))) }
  const [, version, algorithm, salt] = HASHED.exec(key) ?? []
  if (algorithm === undefined || salt === undefined) return null
  createHash(algorithm)
  return {
    order: version === undefined ? PRECEDENCE.hash : PRECEDENCE.hashV2,
    apply: hashRule(algorithm, salt, version === undefined),
  }
}

function truncateRule(max: number): Rule['apply'] {
  return ({ schema, type: { length } }) => {
    if (!isText(schema) || (length !== undefined && length <= max)) return { schema }
    const change = (value: unknown): unknown => (typeof value === 'string' ? takeCodePoints(value, max) : value)
    return { schema: withParameters(schema, { truncateLength: String(max) }), change }
  }
}

/** Truncates text to `max` code points. Databases count characters this way: an emoji is one, not two. */
function takeCodePoints(text: string, max: number): string {
  let end = 0
  for (let count = 0; count < max && end < text.length; count++) end += (text.codePointAt(end) ?? 0) > 0xffff ? 2 : 1
  return text.slice(0, end)
}

/** Creates a rule that replaces every value with the mask, including null. */
function maskRule(mask: string): Rule['apply'] {
  return ({ name, schema }) => {
    requireText(name, schema)
    return { schema: withParameters(schema, { masked: 'true' }), change: () => mask }
  }
}

function hashRule(algorithm: string, salt: string, isSerialized: boolean): Rule['apply'] {
  return ({ name, schema, type: { length = Infinity } }) => {
    requireText(name, schema)
    const change = (value: unknown): unknown => {
      if (typeof value !== 'string') return value
      const hash = createHash(algorithm).update(salt)
      return hash
        .update(isSerialized ? javaSerialized(value) : value)
        .digest('hex')
        .slice(0, length)
    }
    return { schema: withParameters(schema, { masked: 'true' }), change }
  }
}

/**
 * Throws if a masked column is not text. Debezium silently leaves such columns unmasked, which users notice only when
 * the data is already in the topic.
 */
function requireText(name: string, schema: Schema): void {
  if (isText(schema)) return
  throw new Error(
    `The column ${name} has the type ${schema.type} and cannot be masked. Exclude it with column.exclude.list, or narrow the mask's pattern.`,
  )
}

function isText({ type }: Schema): boolean {
  return type === 'string'
}

function withSourceType({ name, schema, type }: Column): MappedColumn {
  const parameters = {
    '__debezium.source.column.type': type.name.toUpperCase(),
    ...(type.length !== undefined && { '__debezium.source.column.length': String(type.length) }),
    ...(type.scale !== undefined && { '__debezium.source.column.scale': String(type.scale) }),
    '__debezium.source.column.name': name,
  }
  return { schema: withParameters(schema, parameters) }
}

function withParameters(schema: Schema, parameters: Readonly<Record<string, string>>): Schema {
  return Object.freeze({ ...schema, parameters: { ...schema.parameters, ...parameters } })
}

const UTF16_LIMIT = 0x1_00_00

/**
 * Serializes a string as Java's `ObjectOutputStream` does, which is the input of Debezium's v1 hashes. The format is a
 * header, the length, and CESU-8 with two bytes for NUL.
 */
function javaSerialized(text: string): Buffer {
  const units = Array.from({ length: text.length }, (_, at) => text.charCodeAt(at))
  const bytes = Buffer.from(units.flatMap(bytesOfUnit))
  const isShort = bytes.length < UTF16_LIMIT
  const head = Buffer.alloc(isShort ? 7 : 13)
  head.set([0xac, 0xed, 0, 5, isShort ? 0x74 : 0x7c])
  if (isShort) head.writeUInt16BE(bytes.length, 5)
  else head.writeBigUInt64BE(BigInt(bytes.length), 5)
  return Buffer.concat([head, bytes])
}

function bytesOfUnit(unit: number): number[] {
  if (unit > 0 && unit < 0x80) return [unit]
  if (unit < 0x800) return [0xc0 | (unit >> 6), 0x80 | (unit & 0x3f)]
  return [0xe0 | (unit >> 12), 0x80 | ((unit >> 6) & 0x3f), 0x80 | (unit & 0x3f)]
}
