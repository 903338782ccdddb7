import { MillraceError, nearestName } from '@millrace/base'
import type { ConnectionOptions } from '@millrace/client'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { Properties } from '../connector.ts'
import { isSecurityKey, misplacedSecurity } from './client-security.ts'
import { validConfig } from './config-values.ts'
import { SECRETS } from './secrets.ts'

const text = (doc: string) => ({ type: 'STRING', doc }) as const
const replication = {
  type: 'SHORT',
  default: 3,
  min: -1,
  doc: 'The replication factor used when the worker creates the topic; -1 uses the broker default.',
} as const
const ignored = (doc: string) => ({ type: 'STRING', default: null, ignored: true, doc }) as const

/** The common Kafka client settings, which are accepted but ignored. */
function ignoredOfClient() {
  const own = ignored('The client tunes this itself.')
  return {
    'client.dns.lookup': own,
    'connections.max.idle.ms': own,
    'receive.buffer.bytes': own,
    'send.buffer.bytes': own,
    'reconnect.backoff.ms': own,
    'reconnect.backoff.max.ms': own,
    'request.timeout.ms': own,
    'retry.backoff.ms': own,
    'retry.backoff.max.ms': own,
    'socket.connection.setup.timeout.ms': own,
    'socket.connection.setup.timeout.max.ms': own,
  } as const
}

/** Settings for the request signatures with which Java workers authenticate each other. */
function ignoredOfSessions() {
  const own = ignored('Requests between workers are not signed.')
  return {
    'inter.worker.key.generation.algorithm': own,
    'inter.worker.key.size': own,
    'inter.worker.key.ttl.ms': own,
    'inter.worker.signature.algorithm': own,
    'inter.worker.verification.algorithms': own,
  } as const
}

/**
 * The worker settings. They match Kafka Connect's `connect-distributed.properties`, unless their description says
 * otherwise.
 */
export const WORKER_CONFIG = {
  'bootstrap.servers': { type: 'LIST', default: ['127.0.0.1:9092'], doc: 'Addresses of brokers.' },
  'group.id': text('Workers with the same group ID share connectors and tasks.'),
  'config.storage.topic': text('The topic that stores connector and task configurations.'),
  'config.storage.replication.factor': replication,
  'offset.storage.topic': text('The topic that stores source connector offsets.'),
  'offset.storage.replication.factor': replication,
  'offset.storage.partitions': {
    type: 'INT',
    default: 25,
    min: -1,
    doc: 'The number of partitions used when the worker creates the offsets topic.',
  },
  'status.storage.topic': text('The topic that stores connector and task statuses.'),
  'status.storage.replication.factor': replication,
  'status.storage.partitions': {
    type: 'INT',
    default: 5,
    min: -1,
    doc: 'The number of partitions used when the worker creates the status topic.',
  },
  'key.converter': {
    type: 'CLASS',
    default: 'org.apache.kafka.connect.json.JsonConverter',
    doc: 'The converter for keys, unless a connector overrides it.',
  },
  'value.converter': {
    type: 'CLASS',
    default: 'org.apache.kafka.connect.json.JsonConverter',
    doc: 'The converter for values.',
  },
  'header.converter': {
    type: 'CLASS',
    default: 'org.apache.kafka.connect.storage.SimpleHeaderConverter',
    doc: 'The converter for headers.',
  },
  listeners: {
    type: 'LIST',
    default: ['http://127.0.0.1:8083'],
    doc: 'Where the REST API listens. Without a host, as in http://:8083, on all interfaces.',
  },
  'rest.advertised.host.name': {
    type: 'STRING',
    default: null,
    doc: 'The hostname advertised to other workers.',
  },
  'rest.advertised.port': {
    type: 'INT',
    default: null,
    min: 1,
    max: 65_535,
    doc: 'The port advertised to other workers.',
  },
  'access.control.allow.origin': {
    type: 'STRING',
    default: '',
    doc: 'The value of the Access-Control-Allow-Origin header, for cross-origin requests.',
  },
  'access.control.allow.methods': {
    type: 'STRING',
    default: '',
    doc: 'The value of the Access-Control-Allow-Methods header.',
  },
  'rest.allowed.hosts': {
    type: 'LIST',
    default: [],
    doc: 'Additional hostnames that clients use for the REST API, such as that of a proxy. * allows all.',
  },
  'rest.users': {
    type: 'LIST',
    default: [],
    doc: 'Users of the cluster who may use the REST API. They must authenticate.',
  },
  'rest.anonymous': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Serve the REST API on a network address without rest.users. Anyone who reaches it has the rights of the worker.',
  },
  'rest.allow.http': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Accept the passwords of rest.users on a network address without TLS, as behind a proxy that terminates HTTPS.',
  },
  'admin.listeners': {
    type: 'LIST',
    default: null,
    doc: 'The listeners that serve the log level endpoints, if not all. An empty value disables these endpoints.',
  },
  'offset.flush.interval.ms': {
    type: 'LONG',
    default: 1_000,
    min: 1,
    doc: 'How often offsets are committed. Kafka Connect waits a minute.',
  },
  'offset.flush.timeout.ms': {
    type: 'LONG',
    default: 5_000,
    min: 1,
    doc: 'How long a stopping task may take to write and commit what it has read.',
  },
  'task.shutdown.graceful.timeout.ms': {
    type: 'LONG',
    default: 5_000,
    min: 0,
    doc: 'How long a task may take to shut down gracefully.',
  },
  'session.timeout.ms': {
    type: 'INT',
    default: 10_000,
    min: 1_000,
    doc: 'The time without heartbeats after which the tasks of a worker are reassigned.',
  },
  'rebalance.timeout.ms': {
    type: 'INT',
    default: 60_000,
    min: 1_000,
    doc: 'How long the group waits for a worker to stop its revoked tasks in a rebalance.',
  },
  'exactly.once.source.support': {
    type: 'STRING',
    default: 'enabled',
    oneOf: ['disabled', 'preparing', 'enabled'],
    doc: 'Write the records of source connectors, with their offsets, in transactions where the connector supports it.',
  },
  'topic.creation.enable': {
    type: 'BOOLEAN',
    default: true,
    doc: 'Create the topics of source connectors, using their topic.creation… settings.',
  },
  'topic.tracking.enable': {
    type: 'BOOLEAN',
    default: true,
    doc: 'Track which topics a connector uses, and report them in the REST API.',
  },
  'topic.tracking.allow.reset': { type: 'BOOLEAN', default: true, doc: 'Let users reset the list of these topics.' },
  'connector.client.config.override.policy': {
    type: 'STRING',
    default: 'All',
    oneOf: ['All', 'None', 'Principal'],
    doc: 'Whether connectors may have producer.override… and consumer.override… settings.',
  },
  'plugin.path': {
    type: 'LIST',
    default: [],
    doc: 'Packages or files with connectors, besides those that are found by their names.',
  },
  'plugin.discovery': {
    type: 'STRING',
    default: 'hybrid_warn',
    oneOf: ['only_path', 'only_scan', 'hybrid_warn', 'hybrid_fail', 'service_load'],
    doc: 'only_path loads connectors only from plugin.path. All other values also find packages by their names.',
  },
  'memory.bytes': {
    type: 'LONG',
    default: 256 << 20,
    min: 1 << 20,
    doc: 'The maximum total bytes of records that the tasks of this worker may buffer. Specific to Millrace.',
  },
  'config.providers': {
    type: 'LIST',
    default: [],
    doc: 'Names of providers for references such as ${file:/etc/secrets.properties:password}.',
  },
  'metadata.max.age.ms': {
    type: 'LONG',
    default: 10_000,
    min: 100,
    doc: 'How often sinks check for new topics and partitions. Kafka Connect waits 5 minutes.',
  },
  'client.id': { type: 'STRING', default: null, doc: 'The name of this worker in logs and metrics of brokers.' },
  'heartbeat.interval.ms': ignored('It is derived from session.timeout.ms.'),
  'scheduled.rebalance.max.delay.ms': ignored('The tasks of a lost worker are reassigned immediately.'),
  'connect.protocol': ignored('All workers must be Millrace workers.'),
  'internal.key.converter': ignored('It is always JSON.'),
  'internal.value.converter': ignored('It is always JSON.'),
  'metric.reporters': ignored('Prometheus reads /metrics.'),
  'metrics.num.samples': ignored('Prometheus reads /metrics.'),
  'metrics.sample.window.ms': ignored('Prometheus reads /metrics.'),
  'metrics.recording.level': ignored('Prometheus reads /metrics.'),
  'worker.sync.timeout.ms': ignored('A worker that lags behind gets no tasks that it does not know.'),
  'worker.unsync.backoff.ms': ignored('A worker that lags behind gets no tasks that it does not know.'),
  'rest.extension.classes': ignored('They are Java classes.'),
  'response.http.headers.config': ignored('A proxy in front of the worker can add headers.'),
  'rest.advertised.listener': ignored('Workers connect to each other over HTTP.'),
  ...ignoredOfClient(),
  ...ignoredOfSessions(),
} as const satisfies ConfigKeys

export interface WorkerConfig extends ConfigOf<typeof WORKER_CONFIG> {
  /** The raw properties, from which converters, clients and config providers read their settings. */
  readonly properties: Properties
  /** Connection options passed in code, or null to connect as the properties specify. */
  readonly connection: ConnectionOptions | null
}

/** The prefixes under which any setting name is accepted, such as those for converters and clients. */
const PREFIXES = [
  'key.converter.',
  'value.converter.',
  'header.converter.',
  'config.providers.',
  'producer.',
  'consumer.',
  'admin.',
  'config.storage.',
  'offset.storage.',
  'status.storage.',
  'response.http.headers.',
  'admin.listeners.',
  'schema.registry.',
  'basic.auth.',
  'bearer.auth.',
]
/**
 * Unsupported REST security settings: HTTPS listeners, and extensions that authenticate. They are rejected, so that a
 * worker is never less secure than configured.
 */
const REST_SECURITY = /^((admin\.)?listeners\.https\.|rest\.extension\.classes$)/

/** Settings that restrict what others may do with the worker. */
const RESTRICTIVE: readonly string[] = [
  'rest.users',
  'admin.listeners',
  'connector.client.config.override.policy',
  'plugin.discovery',
  'topic.creation.enable',
  'topic.tracking.allow.reset',
]

export interface ReadWorkerConfig {
  readonly config: WorkerConfig
  /** Known settings that have no effect here. */
  readonly withoutEffect: readonly string[]
  readonly unknown: readonly string[]
}

/**
 * Parses a worker's settings. If `connection` is given, it replaces `bootstrap.servers` and the security settings.
 * Throws `MillraceError` CONFIG_INVALID if any setting is invalid.
 */
export function readWorkerConfig(
  properties: Properties,
  connection: ConnectionOptions | null = null,
): ReadWorkerConfig {
  const secured = Object.keys(properties).filter((key) => REST_SECURITY.test(key) && properties[key] !== '')
  if (secured.length > 0)
    throw new MillraceError(
      'CONFIG_INVALID',
      `The REST API would have neither TLS nor authentication, but these settings ask for them: ${secured.join(', ')}.`,
      { fix: 'Remove them. For authentication set rest.users, and for TLS put a proxy in front of the worker.' },
    )
  checkKind(properties)
  checkSpelling(properties)
  let values: ConfigOf<typeof WORKER_CONFIG>
  try {
    values = validConfig(WORKER_CONFIG, properties)
  } catch (error) {
    const problem = SECRETS.redact((error as Error).message)
    throw new MillraceError('CONFIG_INVALID', problem, { fix: 'Correct the settings of the worker.' })
  }
  checkConnection(properties, connection, values['rest.users'])
  const keys = Object.keys(properties)
  const known: ConfigKeys = WORKER_CONFIG
  return {
    config: { ...values, properties, connection },
    withoutEffect: keys.filter((key) => known[key]?.ignored === true),
    unknown: keys.filter(
      (key) => known[key] === undefined && !PREFIXES.some((prefix) => key.startsWith(prefix)) && !isSecurityKey(key),
    ),
  }
}

function checkConnection(properties: Properties, connection: ConnectionOptions | null, users: readonly string[]): void {
  const twice = Object.keys(properties).find((key) => key === 'bootstrap.servers' || isSecurityKey(key))
  if (connection !== null && twice !== undefined)
    throw new MillraceError('CONFIG_INVALID', `The worker has both connection options and the setting ${twice}.`, {
      fix: 'Specify the connection in one of them.',
    })
  if (users.length > 0 && !connection?.sasl && !/^SASL_/i.test(properties['security.protocol'] ?? ''))
    throw new MillraceError(
      'CONFIG_INVALID',
      'rest.users needs a cluster with SASL authentication, and a worker that uses it.',
      { fix: 'Set security.protocol=SASL_SSL, sasl.mechanism and sasl.jaas.config.' },
    )
}

/** Rejects misspelled security settings. They would be ignored, leaving the worker less secure than intended. */
function checkSpelling(properties: Properties): void {
  const misplaced = misplacedSecurity(Object.keys(properties), '')
  if (misplaced !== null) throw new MillraceError('CONFIG_INVALID', misplaced.message)
  const known = Object.keys(WORKER_CONFIG)
  for (const key of Object.keys(properties)) {
    const nearest = known.includes(key) ? null : nearestName(key, known, 2)
    if (nearest !== null && RESTRICTIVE.includes(nearest))
      throw new MillraceError(
        'CONFIG_INVALID',
        `There is no setting ${key}. If ${nearest} was meant, the worker would allow more than its configuration intends.`,
        { fix: `Write ${nearest}, or remove it.` },
      )
  }
}

const DISTRIBUTED_KEYS = ['group.id', 'config.storage.topic', 'offset.storage.topic', 'status.storage.topic'] as const

/**
 * Throws if the properties file configures a connector or a standalone worker. Users easily confuse such files with the
 * settings of a distributed worker.
 */
function checkKind(properties: Properties): void {
  const missing = DISTRIBUTED_KEYS.filter((key) => (properties[key] ?? '') === '')
  if (missing.length === 0) return
  if (properties['connector.class'] !== undefined)
    throw new MillraceError('CONFIG_INVALID', 'These are the settings of a connector, not of a worker.', {
      fix: 'Start a worker with its own file, and give it this one with "millrace connector create".',
    })
  if (properties['offset.storage.file.filename'] !== undefined)
    throw new MillraceError(
      'CONFIG_INVALID',
      `These are the settings of a standalone worker, which keeps offsets in a file (offset.storage.file.filename). This worker keeps them in topics, and lacks ${missing.join(', ')}.`,
      { fix: 'Set these instead of the file, and create the connectors with "millrace connector create".' },
    )
}
