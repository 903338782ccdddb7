import type { Properties } from './config-key.ts'
import { boolean, oneOf, parseBoolean } from './value-rules.ts'

/** How the subject of a key or value is named: `orders-value`, `shop.Order` or `orders-shop.Order`. */
export type SubjectStrategy = 'topic' | 'record' | 'topic-record'

/** How a topic validates its records. */
export interface SchemaValidation {
  /** The strategy for keys, or null if keys are not validated. */
  readonly key: SubjectStrategy | null
  readonly value: SubjectStrategy | null
  readonly level: 'id' | 'payload'
  readonly mode: 'refuse' | 'report'
}

const PACKAGE = 'io.confluent.kafka.serializers.subject'
const STRATEGIES: ReadonlyMap<string, SubjectStrategy> = new Map([
  [`${PACKAGE}.TopicNameStrategy`, 'topic'],
  [`${PACKAGE}.RecordNameStrategy`, 'record'],
  [`${PACKAGE}.TopicRecordNameStrategy`, 'topic-record'],
])

function keysOfPart(part: 'key' | 'value') {
  return {
    [`confluent.${part}.schema.validation`]: [
      boolean,
      'false',
      `Whether the leader checks that each ${part} has a schema that is registered under the subject of the topic. Null ${part}s always pass.`,
    ],
    [`confluent.${part}.subject.name.strategy`]: [
      oneOf(...STRATEGIES.keys()),
      `${PACKAGE}.TopicNameStrategy`,
      `How schema validation names the subject of a ${part}: TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy, with the package name as in the default.`,
    ],
  } as const
}

/** The rule, default and documentation of each topic setting of schema validation. */
export const VALIDATION_KEYS = {
  ...keysOfPart('key'),
  ...keysOfPart('value'),
  'schema.validation.level': [
    oneOf('id', 'payload'),
    'id',
    'What schema validation checks: "id" checks the schema ID, and "payload" also decodes the key or value with that schema.',
  ],
  'schema.validation.mode': [
    oneOf('refuse', 'report'),
    'refuse',
    'What happens to a record that fails schema validation: "refuse" returns INVALID_RECORD, and "report" stores it. In both modes, the leader records its writer.',
  ],
} as const

export const VALIDATION_SETTINGS: readonly string[] = Object.keys(VALIDATION_KEYS)

/** Returns how a topic with these overrides validates its records, or null if it does not. */
export function schemaValidation(overrides: Properties): SchemaValidation | null {
  const text = (name: string): string => overrides.get(name)?.trim() ?? ''
  const strategy = (part: string): SubjectStrategy | null =>
    parseBoolean(text(`confluent.${part}.schema.validation`))
      ? (STRATEGIES.get(text(`confluent.${part}.subject.name.strategy`)) ?? 'topic')
      : null
  const [key, value] = [strategy('key'), strategy('value')]
  if (key === null && value === null) return null
  const level = text('schema.validation.level') === 'payload' ? 'payload' : 'id'
  return { key, value, level, mode: text('schema.validation.mode') === 'report' ? 'report' : 'refuse' }
}
