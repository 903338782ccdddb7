import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { Connector, Properties } from '../connector.ts'
import { withoutOption } from './client-options.ts'

const converter = (of: string) =>
  ({
    type: 'CLASS',
    default: null,
    importance: 'LOW',
    group: 'Common',
    doc: `Converter class used to convert between Kafka Connect format and the serialized form that is written to Kafka, for ${of}. By default, the ${of.replace(/s$/, '')} converter of the worker is used.`,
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
    doc: 'Globally unique name to use for this connector.',
  },
  'connector.class': {
    type: 'STRING',
    importance: 'HIGH',
    group: 'Common',
    displayName: 'Connector class',
    doc: 'Name or alias of the class for this connector.',
  },
  'connector.plugin.version': version,
  'tasks.max': {
    type: 'INT',
    default: 1,
    min: 1,
    importance: 'HIGH',
    group: 'Common',
    displayName: 'Tasks max',
    doc: 'Maximum number of tasks to use for this connector.',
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
    doc: 'Aliases for the transformations to be applied to records.',
  },
  predicates: {
    type: 'LIST',
    default: [],
    importance: 'LOW',
    group: 'Predicates',
    displayName: 'Predicates',
    doc: 'Aliases for the predicates used by transformations.',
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
  'errors.retry.timeout': {
    type: 'LONG',
    default: 0,
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Retry Timeout for Errors',
    doc: 'The maximum duration in milliseconds that a failed operation will be reattempted. The default is 0, which means no retries will be attempted. Use -1 for infinite retries.',
  },
  'errors.retry.delay.max.ms': {
    type: 'LONG',
    default: 60_000,
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Maximum Delay Between Retries for Errors',
    doc: 'The maximum duration in milliseconds between consecutive retry attempts.',
  },
  'errors.tolerance': {
    type: 'STRING',
    default: 'none',
    oneOf: ['none', 'all'],
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Error Tolerance',
    doc: "Behavior for tolerating errors during connector operation. 'none' is the default value and signals that any error will result in an immediate connector task failure; 'all' changes the behavior to skip over problematic records.",
  },
  'errors.log.enable': {
    type: 'BOOLEAN',
    default: false,
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Log Errors',
    doc: 'If true, write each error and the details of the failed operation and problematic record to the log of the worker.',
  },
  'errors.log.include.messages': {
    type: 'BOOLEAN',
    default: false,
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Log Error Details',
    doc: 'Whether to include in the log the Connect record that resulted in a failure.',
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
    doc: 'Groups of configurations for topics created by source connectors',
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
    doc: 'List of topics to consume, separated by commas',
  },
  'topics.regex': {
    type: 'STRING',
    default: '',
    importance: 'HIGH',
    group: 'Common',
    displayName: 'Topics regex',
    doc: 'Regular expression giving topics to consume. Only one of topics or topics.regex should be specified.',
  },
  'errors.deadletterqueue.topic.name': {
    type: 'STRING',
    default: '',
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Dead Letter Queue Topic Name',
    doc: 'The name of the topic to be used as the dead letter queue (DLQ) for messages that result in an error when processed by this sink connector, or its transformations or converters. The topic name is blank by default, which means that no messages are to be recorded in the DLQ.',
  },
  'errors.deadletterqueue.topic.replication.factor': {
    type: 'SHORT',
    default: 3,
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Dead Letter Queue Topic Replication Factor',
    doc: "Replication factor used to create the dead letter queue topic when it doesn't already exist.",
  },
  'errors.deadletterqueue.context.headers.enable': {
    type: 'BOOLEAN',
    default: false,
    importance: 'MEDIUM',
    group: 'Error Handling',
    displayName: 'Enable Error Context Headers',
    doc: 'If true, add headers containing error context to the messages written to the dead letter queue.',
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
