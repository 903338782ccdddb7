import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { Connector, Properties } from '../connector.ts'
import { withoutOption } from './client-options.ts'

const converter = (of: string) =>
  ({
    type: 'CLASS',
    default: null,
    importance: 'LOW',
    group: 'Common',
    doc: `How record ${of} are encoded in topics. Default: the ${of.replace(/s$/, '')} converter of the worker.`,
  }) as const

const version = {
  type: 'STRING',
  default: null,
  ignored: true,
  importance: 'LOW',
  group: 'Common',
  doc: 'It has no effect: workers have one version of each class.',
} as const

/** The keys that every connector has. */
export const COMMON_KEYS = {
  name: {
    type: 'STRING',
    importance: 'HIGH',
    group: 'Common',
    displayName: 'Connector name',
    doc: 'Identifies the connector among all those of its workers.',
  },
  'connector.class': {
    type: 'STRING',
    importance: 'HIGH',
    group: 'Common',
    displayName: 'Connector class',
    doc: 'Which connector to run. GET /connector-plugins lists them.',
  },
  'connector.plugin.version': version,
  'tasks.max': {
    type: 'INT',
    default: 1,
    min: 1,
    importance: 'HIGH',
    group: 'Common',
    displayName: 'Tasks max',
    doc: 'How many tasks may share the work.',
  },
  'tasks.max.enforce': {
    type: 'BOOLEAN',
    default: true,
    importance: 'LOW',
    group: 'Common',
    displayName: 'Enforce tasks max',
    doc: 'Whether a connector that has more tasks than tasks.max fails.',
  },
  'key.converter': { ...converter('keys'), displayName: 'Key converter class' },
  'value.converter': { ...converter('values'), displayName: 'Value converter class' },
  'header.converter': { ...converter('headers'), displayName: 'Header converter class' },
  transforms: {
    type: 'LIST',
    default: [],
    importance: 'LOW',
    group: 'Transforms',
    displayName: 'Transforms',
    doc: 'Your names for the transforms, in the order in which they run. Configure each under transforms.NAME.',
  },
  predicates: {
    type: 'LIST',
    default: [],
    importance: 'LOW',
    group: 'Predicates',
    displayName: 'Predicates',
    doc: 'Your names for the conditions that transforms can have. Configure each under predicates.NAME.',
  },
  'config.action.reload': {
    type: 'STRING',
    default: 'restart',
    oneOf: ['none', 'restart'],
    importance: 'LOW',
    group: 'Common',
    displayName: 'Reload Action',
    doc: 'It has no effect: the values of config providers are read when a task starts.',
  },
  'inexact.columns': {
    type: 'LIST',
    default: [],
    importance: 'LOW',
    group: 'Common',
    displayName: 'Inexact columns',
    doc: 'The columns whose values may become the nearest one that a record or table can hold, or * for all. Otherwise such a record is rejected.',
  },
  'errors.retry.timeout': {
    type: 'LONG',
    default: 0,
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Retry timeout',
    doc: 'How many milliseconds to keep retrying after a retriable error. 0 disables retries, and -1 removes the limit.',
  },
  'errors.retry.delay.max.ms': {
    type: 'LONG',
    default: 60_000,
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Longest retry backoff',
    doc: 'The longest backoff before a retry, in milliseconds.',
  },
  'errors.tolerance': {
    type: 'STRING',
    default: 'none',
    oneOf: ['none', 'all'],
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Error Tolerance',
    doc: 'Whether a record that cannot be processed fails the task (none) or is skipped (all).',
  },
  'errors.log.enable': {
    type: 'BOOLEAN',
    default: false,
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Log Errors',
    doc: 'Report every failed record in the log of the worker.',
  },
  'errors.log.include.messages': {
    type: 'BOOLEAN',
    default: false,
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Log Error Details',
    doc: 'Add the failed record to its log entry.',
  },
} as const satisfies ConfigKeys

export const SOURCE_KEYS = {
  ...COMMON_KEYS,
  'topic.creation.groups': {
    type: 'LIST',
    default: [],
    importance: 'LOW',
    group: 'Topic Creation',
    displayName: 'Topic Creation Groups',
    doc: 'Your names for sets of new topics that share settings. Configure each under topic.creation.NAME.',
  },
  'exactly.once.support': {
    type: 'STRING',
    default: 'requested',
    oneOf: ['required', 'requested'],
    importance: 'MEDIUM',
    group: 'Exactly Once Support',
    displayName: 'Exactly once support',
    doc: 'If "required", a connector that does not support exactly-once semantics is rejected.',
  },
  'transaction.boundary': {
    type: 'STRING',
    default: 'poll',
    oneOf: ['poll', 'interval', 'connector'],
    importance: 'MEDIUM',
    group: 'Exactly Once Support',
    displayName: 'Transaction Boundary',
    doc: 'Where transactions end with exactly-once semantics: after each batch that the task returns, at an interval, or at boundaries that the connector defines.',
  },
  'transaction.boundary.interval.ms': {
    type: 'LONG',
    default: null,
    min: 0,
    importance: 'LOW',
    group: 'Exactly Once Support',
    displayName: 'Transaction boundary interval',
    doc: 'The interval for transaction.boundary=interval. Default: offset.flush.interval.ms of the worker.',
  },
  'offsets.storage.topic': {
    type: 'STRING',
    default: null,
    ignored: true,
    importance: 'LOW',
    group: 'offsets.topic',
    displayName: 'Offsets topic',
    doc: 'It has no effect: all connectors share the offsets topic of the workers.',
  },
} as const satisfies ConfigKeys

export const SINK_KEYS = {
  ...COMMON_KEYS,
  topics: {
    type: 'LIST',
    default: [],
    importance: 'HIGH',
    group: 'Common',
    displayName: 'Topics',
    doc: 'The topics that the sink reads.',
  },
  'topics.regex': {
    type: 'STRING',
    default: '',
    importance: 'HIGH',
    group: 'Common',
    displayName: 'Topics regex',
    doc: 'The sink reads all topics whose names match. It cannot be combined with topics.',
  },
  'errors.deadletterqueue.topic.name': {
    type: 'STRING',
    default: '',
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Dead Letter Queue Topic Name',
    doc: 'The topic that receives the records that the sink cannot process. If empty, they are copied nowhere.',
  },
  'errors.deadletterqueue.topic.replication.factor': {
    type: 'SHORT',
    default: 3,
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Dead Letter Queue Topic Replication Factor',
    doc: 'How many replicas the dead letter topic gets if the worker creates it.',
  },
  'errors.deadletterqueue.context.headers.enable': {
    type: 'BOOLEAN',
    default: false,
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Enable Error Context Headers',
    doc: 'Give each dead letter headers that say where it came from and why it failed.',
  },
} as const satisfies ConfigKeys

export type SourceSettings = ConfigOf<typeof SOURCE_KEYS>
export type SinkSettings = ConfigOf<typeof SINK_KEYS>

/**
 * The prefixes of keys that configure transformations, converters, clients and topic creation. Any name may follow
 * them.
 */
const PREFIXES =
  /^(transforms|predicates|topic\.creation|(key|value|header)\.converter|(producer|consumer|admin)\.override)\./

/** The keys of a configuration that have no effect: those that the connector ignores, and unknown ones. */
export function keysWithoutEffect(connector: Connector, properties: Properties): readonly string[] {
  const keys: ConfigKeys = { ...(connector.kind === 'source' ? SOURCE_KEYS : SINK_KEYS), ...connector.config }
  const isKnown = (key: string): boolean => PREFIXES.test(key) || connector.hasKey?.(key) === true
  const unused = Object.keys(properties).filter((key) =>
    keys[key] === undefined ? !isKnown(key) : keys[key].ignored === true,
  )
  return [...unused, ...withoutOption(properties)]
}
