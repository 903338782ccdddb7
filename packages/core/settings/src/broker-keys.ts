import type { ConfigKey } from './config-key.ts'
import { COORDINATOR_KEYS } from './coordinator-keys.ts'
import { INERT_BROKER_KEYS } from './inert-keys.ts'
import { SECURITY_KEYS } from './security-keys.ts'
import { QUOTA_KEYS } from './quota-keys.ts'
import { TOPIC_KEYS } from './topic-keys.ts'
import { boolean, double, except, int, list, listOf, long, oneOf, text } from './value-rules.ts'
import type { Declared, ValueRule } from './value-rules.ts'

/** The class names with which Kafka's files switch on access control. */
export const AUTHORIZER_CLASSES: readonly string[] = [
  'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'kafka.security.authorizer.AclAuthorizer',
  'kafka.security.auth.SimpleAclAuthorizer',
]

const authorizer: ValueRule = {
  type: 'string',
  problem: (value) =>
    value.trim() === '' || AUTHORIZER_CLASSES.includes(value.trim())
      ? null
      : `must be one of ${AUTHORIZER_CLASSES.join(', ')}; other classes are written in Java, which Millrace cannot run`,
}

/** Kafka separates principals by semicolons, because the names in certificates have commas. */
const principals: ValueRule = {
  type: 'string',
  problem: (value) =>
    value.split(';').every((one) => one.trim() === '' || /^\s*[^:\s]+:./.test(one))
      ? null
      : 'must be a list of principals such as User:admin, separated by semicolons',
}

/** Settings of the broker itself. The defaults of topic settings are added below. */
const OWN: Readonly<Record<string, Declared>> = {
  'advertised.listeners': [
    list,
    null,
    'The addresses to which clients connect, NAME://host:port for each listener. Default: the addresses in listeners.',
  ],
  'allow.everyone.if.no.acl.found': [
    boolean,
    'false',
    'Whether everything is allowed on a resource to which no rule applies.',
  ],
  'authorizer.class.name': [
    authorizer,
    '',
    'Switches on access control, by the class name of an authorizer of Kafka. All of them decide by the same rules here. Empty: everybody may do everything.',
  ],
  'auto.create.topics.enable': [boolean, 'true', 'Whether a request for an unknown topic creates it.'],
  'auto.leader.rebalance.enable': [
    boolean,
    'true',
    'Whether the preferred replica of a partition becomes leader again when it is in sync.',
  ],
  'broker.heartbeat.interval.ms': [
    int({ min: 1 }),
    '2000',
    'The interval of heartbeats from a broker to the controller.',
  ],
  'broker.id': [int({ min: -1 }), '-1', 'The old name of node.id.'],
  'broker.rack': [
    text,
    null,
    'The rack of the node. The replicas of a partition are placed in different racks if possible. Use the same value for nodes on one machine.',
  ],
  'broker.session.timeout.ms': [
    int({ min: 1 }),
    '9000',
    'A broker without a heartbeat for this long loses its leaderships. A broker whose process has ended loses them at once.',
  ],
  'connections.max.idle.ms': [
    long(),
    '600000',
    'A client connection that is idle for this long is closed; a negative value means never.',
  ],
  'console.listener': [
    text,
    null,
    'The address host:port of a console for people with a browser. Off by default. It has the protocol of http.listener. People log in with their users of that listener, and may do what the rules say; if it has no logins, everybody who reaches the console can see the cluster, and nobody can change it.',
  ],
  'controlled.shutdown.timeout.ms': [
    int({ min: 0 }),
    '30000',
    'How long a stopping broker waits for the transfer of its leaderships before it stops anyway.',
  ],
  'controller.listener.names': [list, null, 'The names of the listeners in listeners to which other nodes connect.'],
  'controller.quorum.bootstrap.servers': [
    list,
    '',
    'Addresses of controllers, without their ids. Used only without controller.quorum.voters: the node joins the existing cluster that it finds there. With only its own address it creates a new cluster.',
  ],
  'controller.quorum.election.timeout.ms': [
    int({ min: 1 }),
    '1000',
    'A controller that has received nothing from the active controller for this long starts an election.',
  ],
  'controller.quorum.voters': [
    list,
    '',
    'The first controllers of the cluster: id@host:port, separated by commas. Once controllers were added or removed, the cluster itself knows them.',
  ],
  'default.replication.factor': [int({ min: 1 }), '1', 'The number of replicas of a new topic, if none is given.'],
  'delete.topic.enable': [boolean, 'true', 'Whether topics can be deleted.'],
  'fetch.max.bytes': [int({ min: 1024 }), '57671680', 'The maximum size of the answer to a fetch request.'],
  'flush.mode': [
    oneOf('fsync', 'pagecache'),
    'fsync',
    'When a record with acks=all is acknowledged. fsync: when it is on the disk of every in-sync replica. pagecache: when it is in their memory.',
  ],
  'follower.replication.throttled.rate': [
    long({ min: 0 }),
    '9223372036854775807',
    'The maximum bytes per second that this broker receives for replicas in follower.replication.throttled.replicas while they catch up.',
    'dynamic',
  ],
  'http.listener': [
    text,
    null,
    'The address host:port for /metrics and /groups over HTTP. Off by default. It has the protocol and the logins of the first listener in listeners that is not PLAINTEXT. If all are, everybody who reaches it can read it.',
  ],
  'inter.broker.listener.name': [text, null, 'The client listener that tools use first.'],
  'journal.file.bytes': [
    int({ min: 4096 }),
    '33554432',
    'The size of a journal file. A full file is reused when its records are in segments on disk.',
  ],
  'leader.imbalance.check.interval.seconds': [
    long({ min: 1 }),
    '300',
    'How often the controller checks whether preferred replicas can become leaders again.',
  ],
  'leader.replication.throttled.rate': [
    long({ min: 0 }),
    '9223372036854775807',
    'The maximum bytes per second that this broker sends to followers for replicas in leader.replication.throttled.replicas while they catch up.',
    'dynamic',
  ],
  'listener.security.protocol.map': [
    text,
    'SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT',
    'The security protocol of each listener name.',
  ],
  listeners: [list, 'PLAINTEXT://:9092', 'The listeners of the node: NAME://host:port, separated by commas.'],
  'log.cleaner.backoff.ms': [
    long({ min: 0 }),
    '15000',
    'How often the broker checks which logs need compaction.',
    'dynamic',
  ],
  'log.cleaner.dedupe.buffer.size': [
    long({ min: 1048577 }),
    '134217728',
    'The maximum memory for the keys of a log during compaction. Each log directory compacts one log at a time. Under a memory limit the default can be less.',
    'dynamic',
  ],
  'log.cleaner.enable': [boolean, 'true', 'Whether topics with cleanup.policy=compact are compacted.'],
  'log.cleaner.io.max.bytes.per.second': [
    double({ min: 0 }),
    '1.7976931348623157E308',
    'The maximum bytes per second that compaction reads and writes in each log directory.',
    'dynamic',
  ],
  'log.dir': [list, '/tmp/millrace', 'The folder of the partition logs, if log.dirs is not set.'],
  'log.dir.min.free.bytes': [
    long({ min: 1048576 }),
    '67108864',
    'A log directory accepts no records while its disk has less free space than this. In-sync replicas on other disks then become leaders. A quarter of this space is reserved by the file reserved-space.',
  ],
  'log.dirs': [list, null, 'The folders of the partition logs, separated by commas.'],
  'log.retention.check.interval.ms': [
    long({ min: 1 }),
    '300000',
    'How often the broker checks for segments to delete.',
  ],
  'max.incremental.fetch.session.cache.slots': [
    int({ min: 0 }),
    '1000',
    'The maximum number of fetch sessions. A client without a session must list all partitions in each fetch request.',
  ],
  'metadata.log.dir': [text, null, 'The folder of the metadata log. Default: the first folder in log.dirs.'],
  'metadata.log.max.record.bytes.between.snapshots': [
    long({ min: 1 }),
    '20971520',
    'The number of bytes in the metadata log after which a new snapshot is created.',
  ],
  'node.id': [int({ min: 0 }), null, 'The number of this node, unique in the cluster.'],
  'num.partitions': [int({ min: 1 }), '1', 'The number of partitions of a new topic, if none is given.'],
  'peer.listener.name': [
    text,
    null,
    'The name of the listener in listeners to which other nodes connect. Default: the first controller listener.',
  ],
  'migration.max.bytes.per.second': [
    long({ min: 1 }),
    '9223372036854775807',
    'The maximum bytes per second that this broker reads, on average, from the cluster from which topics are copied. Without a limit, copies slow down while clients use the broker.',
    'dynamic',
  ],
  'migration.source.config': [
    text,
    null,
    'A properties file of Kafka clients that says how to reach the cluster from which topics are copied. All brokers need it during a migration.',
  ],
  'process.roles': [listOf('broker', 'controller'), null, 'The roles of this node: broker, controller, or both.'],
  'producer.id.first': [
    // Copied transactions have the ids from 2^52 on.
    long({ min: 0, max: 2 ** 51 }),
    '0',
    'The lowest id that producers get. Only the value that is set for the whole cluster counts, not one in server.properties. "millrace migrate start" raises it above the ids of the other one, so that a producer that moves without a restart keeps an id of its own.',
    'dynamic',
  ],
  'producer.id.expiration.ms': [
    int({ min: 1 }),
    '86400000',
    'How long a partition keeps the state of an idempotent producer that writes nothing.',
    'dynamic',
  ],
  'queued.max.request.bytes': [
    long(),
    '-1',
    'The maximum memory for the requests of all clients of a listener. -1 means 256 MiB, or twice socket.request.max.bytes if that is more. Under a memory limit it can mean less.',
  ],
  'replica.lag.time.max.ms': [
    long({ min: 1 }),
    '30000',
    'A follower that has not caught up for this long is removed from the in-sync replicas.',
  ],
  'replica.selector.class': [
    oneOf('org.apache.kafka.common.replica.LeaderSelector', 'org.apache.kafka.common.replica.RackAwareReplicaSelector'),
    null,
    'From which replicas consumers read. With RackAwareReplicaSelector a consumer with client.rack reads from an in-sync replica in the same rack.',
  ],
  'schema.registry.listener': [
    text,
    null,
    "The address host:port of a schema registry with the REST API of Confluent's. Off by default. Its schemas are in the topic _schemas. It has the protocol and the logins of http.listener, and the rules for topics decide who may use it.",
  ],
  'socket.request.max.bytes': [int({ min: 1 }), '104857600', 'The maximum size of a client request.'],
  'super.users': [
    principals,
    '',
    'The principals that may do everything, such as User:admin;User:backup. They need no rules, and none can deny them anything.',
  ],
}

/** A retention of 0 would delete all records at the next check. */
const KEPT = 'at least 1, or -1 for no limit'

/** Broker defaults of topic settings that have another unit than the topic setting, and so other rules. */
const UNITS: Readonly<Record<string, readonly [rule: ValueRule, fallback: string | null]>> = {
  'log.flush.interval.ms': [long(), null],
  'log.flush.scheduler.interval.ms': [long(), '9223372036854775807'],
  'log.retention.hours': [except(int(), 0, KEPT), '168'],
  'log.retention.minutes': [except(int(), 0, KEPT), null],
  'log.retention.ms': [except(long(), 0, KEPT), null],
  'log.roll.hours': [int({ min: 1 }), '168'],
  'log.roll.jitter.hours': [int({ min: 0 }), '0'],
  'log.roll.jitter.ms': [long({ min: 0 }), null],
  'log.roll.ms': [long({ min: 1 }), null],
}

/** Broker defaults that cannot change while the broker runs, although the topic settings can. */
const FIXED = new Set([
  'log.flush.scheduler.interval.ms',
  'log.retention.hours',
  'log.retention.minutes',
  'log.roll.hours',
  'log.roll.jitter.hours',
])

/** All known keys of server.properties, by name. */
export const BROKER_KEYS: ReadonlyMap<string, ConfigKey> = new Map(
  [...ownKeys(), ...topicDefaults(), ...inertKeys()]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map((key) => [key.name, key]),
)

function ownKeys(): readonly ConfigKey[] {
  return Object.entries({ ...OWN, ...COORDINATOR_KEYS, ...QUOTA_KEYS, ...SECURITY_KEYS }).map(
    ([name, [rule, fallback, documentation, dynamic]]: [string, Declared]) => ({
      ...brokerKey(name, rule, fallback),
      documentation,
      dynamic: dynamic === 'dynamic',
    }),
  )
}

function topicDefaults(): readonly ConfigKey[] {
  const keys: ConfigKey[] = []
  for (const topicKey of TOPIC_KEYS.values())
    for (const { name } of topicKey.brokerKeys) {
      const [rule, fallback] = UNITS[name] ?? [topicKey, topicKey.default]
      keys.push({
        ...brokerKey(name, rule, fallback),
        documentation: `The default of the topic setting ${topicKey.name}. ${topicKey.documentation}`,
        effect: topicKey.effect,
        dynamic: !FIXED.has(name),
      })
    }
  return keys
}

function inertKeys(): readonly ConfigKey[] {
  return INERT_BROKER_KEYS.map(([name, rule, fallback, dynamic, documentation]) => ({
    ...brokerKey(name, rule, fallback),
    documentation: documentation ?? 'A setting of Apache Kafka that has no effect in Millrace.',
    effect: 'none',
    dynamic: dynamic === 'dynamic',
  }))
}

function brokerKey(name: string, rule: ValueRule, fallback: string | null): ConfigKey {
  return {
    name,
    type: rule.type,
    default: fallback,
    documentation: '',
    scope: 'broker',
    effect: 'yes',
    dynamic: false,
    brokerKeys: [],
    problem: rule.problem,
  }
}
