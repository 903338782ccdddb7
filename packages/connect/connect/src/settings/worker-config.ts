import { MillraceError, nearestName } from '@millrace/base'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { Properties } from '../connector.ts'
import { validConfig } from './config-values.ts'
import { SECRETS } from './secrets.ts'

const text = (doc: string) => ({ type: 'STRING', doc }) as const
const replication = {
  type: 'SHORT',
  default: 3,
  least: -1,
  doc: 'Copies of the topic, when the worker creates it; -1 is the default of the brokers.',
} as const
const ignored = (doc: string) => ({ type: 'STRING', default: null, ignored: true, doc }) as const

/** Settings of Kafka's clients, which all programs for Kafka have. */
function ignoredOfClient() {
  const own = ignored('The client finds good values itself.')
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

/** Settings for the signatures by which Java's workers know each other. */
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

/** The settings of a worker. They are those of Kafka Connect's `connect-distributed.properties`, unless the text says otherwise. */
export const WORKER_CONFIG = {
  'bootstrap.servers': { type: 'LIST', default: ['127.0.0.1:9092'], doc: 'Addresses of brokers.' },
  'group.id': text('Workers with the same id share connectors and tasks.'),
  'config.storage.topic': text('The topic of configurations.'),
  'config.storage.replication.factor': replication,
  'offset.storage.topic': text('The topic of the offsets of sources.'),
  'offset.storage.replication.factor': replication,
  'offset.storage.partitions': {
    type: 'INT',
    default: 25,
    least: -1,
    doc: 'Partitions of that topic, when the worker creates it.',
  },
  'status.storage.topic': text('The topic of statuses.'),
  'status.storage.replication.factor': replication,
  'status.storage.partitions': {
    type: 'INT',
    default: 5,
    least: -1,
    doc: 'Partitions of that topic, when the worker creates it.',
  },
  'key.converter': {
    type: 'CLASS',
    default: 'org.apache.kafka.connect.json.JsonConverter',
    doc: 'Converter of keys, unless a connector has its own.',
  },
  'value.converter': {
    type: 'CLASS',
    default: 'org.apache.kafka.connect.json.JsonConverter',
    doc: 'Converter of values.',
  },
  'header.converter': {
    type: 'CLASS',
    default: 'org.apache.kafka.connect.storage.SimpleHeaderConverter',
    doc: 'Converter of headers.',
  },
  listeners: {
    type: 'LIST',
    default: ['http://127.0.0.1:8083'],
    doc: 'Where the REST API listens. Without a host, as in http://:8083, on all addresses.',
  },
  'rest.advertised.host.name': {
    type: 'STRING',
    default: null,
    doc: 'The host at which other workers reach this one.',
  },
  'rest.advertised.port': {
    type: 'INT',
    default: null,
    least: 1,
    most: 65_535,
    doc: 'The port at which other workers reach this one.',
  },
  'access.control.allow.origin': {
    type: 'STRING',
    default: '',
    doc: 'The value of the header Access-Control-Allow-Origin for browsers.',
  },
  'access.control.allow.methods': {
    type: 'STRING',
    default: '',
    doc: 'The value of the header Access-Control-Allow-Methods.',
  },
  'rest.allowed.hosts': {
    type: 'LIST',
    default: [],
    doc: 'Further names by which programs call the REST API, such as that of a proxy. * allows all.',
  },
  'rest.users': {
    type: 'LIST',
    default: [],
    doc: 'Users of the cluster who may use the REST API. They must log in.',
  },
  'admin.listeners': {
    type: 'LIST',
    default: null,
    doc: 'Where log levels can be seen and changed, if not at all listeners. An empty value turns it off.',
  },
  'offset.flush.interval.ms': {
    type: 'LONG',
    default: 1_000,
    least: 1,
    doc: 'How often offsets are committed. Kafka Connect waits a minute.',
  },
  'offset.flush.timeout.ms': {
    type: 'LONG',
    default: 5_000,
    least: 1,
    doc: 'How long an ending task may write and commit what it has read.',
  },
  'task.shutdown.graceful.timeout.ms': {
    type: 'LONG',
    default: 5_000,
    least: 0,
    doc: 'How long a task may go on after it was told to end.',
  },
  'session.timeout.ms': {
    type: 'INT',
    default: 10_000,
    least: 1_000,
    doc: 'Others get the tasks of a worker that was not heard of for so long.',
  },
  'rebalance.timeout.ms': {
    type: 'INT',
    default: 60_000,
    least: 1_000,
    doc: 'How long the group waits until a worker has ended tasks that others get.',
  },
  'exactly.once.source.support': {
    type: 'STRING',
    default: 'disabled',
    oneOf: ['disabled', 'preparing', 'enabled'],
    doc: 'Write the records of source connectors, with their offsets, in transactions where the connector supports it.',
  },
  'topic.creation.enable': {
    type: 'BOOLEAN',
    default: true,
    doc: 'Create the topics of source connectors, by their topic.creation… settings.',
  },
  'topic.tracking.enable': {
    type: 'BOOLEAN',
    default: true,
    doc: 'Tell in the REST API which topics a connector uses.',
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
    doc: 'only_path loads connectors only from plugin.path. All others also find packages by their names.',
  },
  'memory.bytes': {
    type: 'LONG',
    default: 256 << 20,
    least: 1 << 20,
    doc: 'How many bytes of records the tasks of this worker may hold together. Only Millrace has it.',
  },
  'config.providers': {
    type: 'LIST',
    default: [],
    doc: 'Names of providers for references such as ${file:/etc/secrets.properties:password}.',
  },
  'metadata.max.age.ms': {
    type: 'LONG',
    default: 10_000,
    least: 100,
    doc: 'How often sinks look for new topics and partitions. Kafka Connect waits 5 minutes.',
  },
  'client.id': { type: 'STRING', default: null, doc: 'The name of this worker in logs and metrics of brokers.' },
  'heartbeat.interval.ms': ignored('It follows from session.timeout.ms.'),
  'scheduled.rebalance.max.delay.ms': ignored('Others get the tasks of a lost worker at once.'),
  'connect.protocol': ignored('All workers must be of Millrace.'),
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
  'rest.advertised.listener': ignored('Workers reach each other by http.'),
  ...ignoredOfClient(),
  ...ignoredOfSessions(),
} as const satisfies ConfigKeys

export interface WorkerConfig extends ConfigOf<typeof WORKER_CONFIG> {
  /** Everything that was given, for converters, clients and config providers. */
  readonly properties: Properties
}

/** Settings of converters, clients and others that take any name after the prefix. */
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
]
/** How the worker connects to the brokers, which is checked when it starts. */
const SECURITY = /^(security\.protocol$|ssl\.|sasl\.)/
/** The REST API cannot do these: extensions check logins. A worker must not be more open than its file says. */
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

/** Reads the settings of a worker. Throws `MillraceError` CONFIG_INVALID for invalid ones. */
export function readWorkerConfig(properties: Properties): ReadWorkerConfig {
  const secured = Object.keys(properties).filter((key) => REST_SECURITY.test(key) && properties[key] !== '')
  if (secured.length > 0)
    throw new MillraceError(
      'CONFIG_INVALID',
      `The REST API would have neither TLS nor logins, but these settings ask for them: ${secured.join(', ')}.`,
      { fix: 'Remove them. For logins set rest.users, and for TLS put a proxy in front of the worker.' },
    )
  checkKind(properties)
  checkSpelling(properties)
  let values: ConfigOf<typeof WORKER_CONFIG>
  try {
    values = validConfig(WORKER_CONFIG, properties)
  } catch (error) {
    const problem = SECRETS.hideIn((error as Error).message)
    throw new MillraceError('CONFIG_INVALID', problem, { fix: 'Correct the settings of the worker.' })
  }
  if (values['rest.users'].length > 0 && !/^SASL_/i.test(properties['security.protocol'] ?? ''))
    throw new MillraceError(
      'CONFIG_INVALID',
      'rest.users needs a cluster at which users log in, and the worker, too.',
      {
        fix: 'Set security.protocol=SASL_SSL, sasl.mechanism and sasl.jaas.config.',
      },
    )
  const keys = Object.keys(properties)
  const known: ConfigKeys = WORKER_CONFIG
  return {
    config: { ...values, properties },
    withoutEffect: keys.filter((key) => known[key]?.ignored === true),
    unknown: keys.filter(
      (key) => known[key] === undefined && !PREFIXES.some((prefix) => key.startsWith(prefix)) && !SECURITY.test(key),
    ),
  }
}

/** A misspelled setting has no effect. If it was meant to restrict the worker, this would be more open than its file says. */
function checkSpelling(properties: Properties): void {
  const known = Object.keys(WORKER_CONFIG)
  for (const key of Object.keys(properties)) {
    const nearest = known.includes(key) ? null : nearestName(key, known, 2)
    if (nearest !== null && RESTRICTIVE.includes(nearest))
      throw new MillraceError(
        'CONFIG_INVALID',
        `There is no setting ${key}. If ${nearest} was meant, the worker would allow more than its file says.`,
        { fix: `Write ${nearest}, or remove it.` },
      )
  }
}

const OF_GROUPS = ['group.id', 'config.storage.topic', 'offset.storage.topic', 'status.storage.topic'] as const

/** Kafka Connect has two other kinds of files, which look alike. */
function checkKind(properties: Properties): void {
  const missing = OF_GROUPS.filter((key) => (properties[key] ?? '') === '')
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
