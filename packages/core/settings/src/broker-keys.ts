import { HEALTH } from '@millrace/base'
import { BALANCER_KEYS } from './balancer-keys.ts'
import type { ConfigKey } from './config-key.ts'
import { COORDINATOR_KEYS } from './coordinator-keys.ts'
import { INERT_BROKER_KEYS } from './inert-keys.ts'
import { OPERATOR_KEYS } from './operator-keys.ts'
import { SECURITY_KEYS } from './security-keys.ts'
import { SHARE_KEYS } from './share-keys.ts'
import { QUOTA_KEYS } from './quota-keys.ts'
import { TIERING_KEYS } from './tiering-keys.ts'
import { TOPIC_KEYS } from './topic-keys.ts'
import { boolean, double, except, int, list, listOf, long, oneOf, text } from './value-rules.ts'
import type { Declared, ValueRule } from './value-rules.ts'

/** The class names that enable authorization in a Kafka configuration. */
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

/** A list of principals. As in Kafka, the separator is a semicolon, because certificate names contain commas. */
const principals: ValueRule = {
  type: 'string',
  problem: (value) =>
    value.split(';').every((principal) => principal.trim() === '' || /^\s*[^:\s]+:./.test(principal))
      ? null
      : 'must be a list of principals such as User:admin, separated by semicolons',
}

/** Settings of the broker itself. The defaults of topic settings are added below. */
const OWN: Readonly<Record<string, Declared>> = {
  'advertised.listeners': [
    list,
    null,
    'The addresses advertised to clients, as NAME://host:port for each listener. Defaults to the addresses in listeners.',
  ],
  'allow.everyone.if.no.acl.found': [
    boolean,
    'false',
    'Whether to allow all operations on a resource that has no matching ACL.',
  ],
  'authorizer.class.name': [
    authorizer,
    '',
    'Enables authorization with ACLs. Takes the class name of a Kafka authorizer; all supported classes behave identically. If empty, all operations are allowed. If unset, the broker serves no clients while ACLs are stored.',
  ],
  'auto.create.topics.enable': [
    boolean,
    'true',
    'Enables automatic topic creation when a client requests an unknown topic.',
  ],
  'auto.demotion.enable': [
    boolean,
    'true',
    'Enables the automatic demotion of a broker that is much slower than its peers. Set it to false for the cluster to turn demotion off, or for one broker to exempt that broker.',
    'dynamic',
  ],
  'auto.leader.rebalance.enable': [
    boolean,
    'true',
    'Enables automatic leader balancing: leadership returns to the preferred replica of a partition once it is in sync.',
  ],
  'broker.fast.fencing.enable': [
    boolean,
    null,
    'Enables the failover from a vanished machine after about 2 seconds, instead of at the end of its session. Defaults to true, unless broker.session.timeout.ms is set explicitly. Use the same value on all nodes.',
  ],
  'broker.heartbeat.interval.ms': [
    int({ min: 1 }),
    '2000',
    'The interval between broker heartbeats to the controller.',
  ],
  'broker.id': [int({ min: -1 }), '-1', 'The legacy name of node.id.'],
  'broker.rack': [
    text,
    null,
    'The rack of the node, for rack-aware replica placement: the replicas of a partition are spread across racks where possible. Use the same value for nodes on one machine.',
  ],
  'broker.session.timeout.ms': [
    int({ min: 1 }),
    '9000',
    'The broker session timeout. A broker that sends no heartbeat for this long loses leadership of its partitions. A broker whose process has exited loses it immediately. For a vanished machine, see broker.fast.fencing.enable.',
  ],
  'connections.max.idle.ms': [
    long(),
    '600000',
    'The idle timeout after which a client connection is closed. A negative value disables the timeout.',
  ],
  'controlled.shutdown.timeout.ms': [
    int({ min: 0 }),
    '30000',
    'The maximum time a broker waits for leadership to be transferred during a controlled shutdown. After that it shuts down anyway.',
  ],
  'controller.listener.names': [
    list,
    null,
    'The names of the controller listeners: the entries in listeners to which other nodes connect.',
  ],
  'controller.quorum.bootstrap.servers': [
    list,
    '',
    'The controller addresses, without node IDs, used to discover the quorum. Applies only if controller.quorum.voters is not set: the node joins the existing cluster at these addresses. If the list contains only its own address, the node bootstraps a new cluster.',
  ],
  'controller.quorum.election.timeout.ms': [
    int({ min: 1 }),
    '1000',
    'The election timeout: how long a controller waits without a message from the active controller before it starts an election.',
  ],
  'controller.quorum.voters': [
    list,
    '',
    'The initial voters of the controller quorum, as a comma-separated list of id@host:port. In an existing cluster it serves for the first contact, and the metadata log defines the voters and their addresses.',
  ],
  'cordoned.log.dirs': [
    list,
    '',
    'The log directories of a broker that get no new replicas: a list of paths from log.dirs, or * for all. A broker whose directories are all cordoned gets no new partitions.',
    'dynamic',
  ],
  'default.replication.factor': [
    int({ min: 1 }),
    '3',
    'The replication factor of topics that are created without one. If it is not set and the cluster has fewer than three machines, a topic gets one replica on each, and the others when the third machine joins.',
  ],
  'delete.topic.enable': [boolean, 'true', 'Enables topic deletion.'],
  'fetch.max.bytes': [int({ min: 1024 }), '57671680', 'The maximum size of a fetch response, in bytes.'],
  'flush.mode': [
    oneOf('fsync', 'pagecache'),
    'fsync',
    'The durability (fsync policy) of writes with acks=all. fsync: a record is acknowledged once every in-sync replica has flushed it to disk. pagecache: once every in-sync replica has it in memory.',
  ],
  'follower.replication.throttled.rate': [
    long({ min: 0 }),
    '9223372036854775807',
    'The inbound replication throttle of this broker, in bytes per second. Applies to the replicas in follower.replication.throttled.replicas while they catch up.',
    'dynamic',
  ],
  'http.listener': [
    text,
    null,
    'The address (host:port) of the HTTP endpoint that serves Prometheus metrics (/metrics) and /groups. Disabled by default. It uses the security protocol and authentication of the first entry in listeners that is not PLAINTEXT. If all are PLAINTEXT, anyone who can reach the endpoint can read it.',
  ],
  'inter.broker.listener.name': [text, null, 'The name of the client listener that tools use by preference.'],
  'journal.file.bytes': [
    int({ min: 4096 }),
    '33554432',
    'The size of a journal (write-ahead log) file. A full file is reused once its records have been flushed to log segments.',
  ],
  'leader.imbalance.check.interval.seconds': [
    long({ min: 1 }),
    '300',
    'The interval at which the controller checks for leader imbalance and triggers preferred leader elections. If it is not set, a broker that lacks 100 or more of its leaderships is also checked every 5 seconds.',
  ],
  'leader.replication.throttled.rate': [
    long({ min: 0 }),
    '9223372036854775807',
    'The outbound replication throttle of this broker, in bytes per second. Applies to the replicas in leader.replication.throttled.replicas while their followers catch up.',
    'dynamic',
  ],
  'listener.security.protocol.map': [
    text,
    'SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT',
    'Maps listener names to security protocols, as a comma-separated list of NAME:PROTOCOL.',
  ],
  listeners: [
    list,
    'PLAINTEXT://:9092',
    'The addresses on which the node listens, as a comma-separated list of NAME://host:port.',
  ],
  'log.cleaner.backoff.ms': [
    long({ min: 0 }),
    '15000',
    'The interval at which the log cleaner checks for logs to compact.',
    'dynamic',
  ],
  'log.cleaner.dedupe.buffer.size': [
    long({ min: 1048577 }),
    '134217728',
    'The maximum memory the log cleaner uses to deduplicate the keys of a log. Each log directory compacts one log at a time. The default can be lower under a memory limit.',
    'dynamic',
  ],
  'log.cleaner.enable': [
    boolean,
    'true',
    'Enables the log cleaner, which compacts topics with cleanup.policy=compact.',
  ],
  'log.cleaner.io.max.bytes.per.second': [
    double({ min: 0 }),
    '1.7976931348623157E308',
    'Throttles the log cleaner: the maximum bytes per second that compaction reads and writes in each log directory.',
    'dynamic',
  ],
  'log.dir': [list, '/tmp/millrace', 'The data directory for partition logs. Used only if log.dirs is not set.'],
  'log.dir.min.free.bytes': [
    long({ min: 1048576 }),
    '67108864',
    'The minimum free disk space of a log directory. Below it, the directory rejects writes and leadership moves to in-sync replicas on other disks. Two files reserve another three eighths of this amount.',
  ],
  'log.dirs': [list, null, 'A comma-separated list of data directories for partition logs.'],
  'log.retention.check.interval.ms': [
    long({ min: 1 }),
    '300000',
    'The interval at which the broker checks for log segments that retention allows it to delete.',
  ],
  'log.scrub.interval.ms': [
    long({ min: 0 }),
    '604800000',
    'The time within which every replica is read and checked for damage in the background. 0 turns this off.',
    'dynamic',
  ],
  'max.incremental.fetch.session.cache.slots': [
    int({ min: 0 }),
    '1000',
    'The maximum number of cached incremental fetch sessions. A client without a session must list all its partitions in every fetch request.',
  ],
  'finalize.new.cluster': [
    boolean,
    'true',
    'Whether a new cluster starts at the newest metadata level. If false, it starts at the level of the previous version, whose nodes can join it until you run "millrace cluster finalize". It has no effect on an existing cluster. Set it on all controllers.',
  ],
  'max.partitions': [
    int({ min: 1 }),
    '200000',
    'The maximum number of partitions in the cluster, not counting replicas. The active controller rejects new topics and partitions above it, so set it on all controllers. Every node keeps the metadata of all partitions in memory.',
  ],
  'metadata.log.dir': [
    text,
    null,
    'The directory of the cluster metadata log. Defaults to the first directory in log.dirs.',
  ],
  'metadata.log.max.record.bytes.between.snapshots': [
    long({ min: 1 }),
    '20971520',
    'The number of bytes appended to the metadata log that triggers a new snapshot. After a snapshot of more than 16 MiB, it is at least the size of that snapshot.',
  ],
  'node.id': [int({ min: 0 }), null, 'The ID of this node. Must be unique in the cluster.'],
  'num.partitions': [int({ min: 1 }), '1', 'The default partition count for topics that are created without one.'],
  'peer.listener.name': [
    text,
    null,
    'The name of the listener used for communication between nodes. Defaults to the first controller listener.',
  ],
  'migration.max.bytes.per.second': [
    long({ min: 1 }),
    '9223372036854775807',
    'The migration throttle: the maximum average bytes per second that this broker fetches from the source cluster. If no limit is set, mirroring slows down while the broker serves client traffic.',
    'dynamic',
  ],
  'migration.source.config': [
    text,
    null,
    'The path of a Kafka client properties file with the connection settings for the source cluster. Required on every broker during a migration.',
  ],
  'process.roles': [listOf('broker', 'controller'), null, 'The roles of this node: broker, controller, or both.'],
  'producer.id.first': [
    // Stay well below 2^52, where the producer IDs of mirrored transactions begin.
    long({ min: 0, max: 2 ** 51 }),
    '0',
    'The lowest producer ID that the cluster assigns. Only the cluster-wide dynamic value applies; a value in server.properties is ignored. "millrace migrate start" raises it above the IDs of the source cluster, so that a producer that switches clusters without a restart keeps a unique ID.',
    'dynamic',
  ],
  'producer.id.expiration.ms': [
    int({ min: 1 }),
    '86400000',
    'The period of inactivity after which a partition expires the state of an idempotent producer.',
    'dynamic',
  ],
  'queued.max.request.bytes': [
    long(),
    '-1',
    'The maximum memory for queued client requests, per listener. -1 means 256 MiB or twice socket.request.max.bytes, whichever is larger; this can be lower under a memory limit.',
  ],
  'replica.alter.log.dirs.io.max.bytes.per.second': [
    long({ min: 0 }),
    '9223372036854775807',
    'The maximum rate at which a broker copies replicas between its log directories. It must exceed the write rate of the partitions that are being moved.',
    'dynamic',
  ],
  'replica.lag.time.max.ms': [
    long({ min: 1 }),
    String(HEALTH.replicaLagMs),
    'The maximum replica lag: a follower that has not caught up with the leader for this long is removed from the in-sync replica set (ISR).',
  ],
  'replica.selector.class': [
    oneOf('org.apache.kafka.common.replica.LeaderSelector', 'org.apache.kafka.common.replica.RackAwareReplicaSelector'),
    null,
    'Selects the replica from which consumers fetch. RackAwareReplicaSelector enables follower fetching: a consumer that sets client.rack reads from an in-sync replica in the same rack.',
  ],
  'schema.registry.listener': [
    text,
    null,
    'The address (host:port) of the built-in schema registry, which implements the Confluent Schema Registry REST API. Disabled by default. Schemas are stored in the _schemas topic. It uses the security protocol and authentication of http.listener, and topic ACLs authorize access.',
  ],
  'socket.request.max.bytes': [int({ min: 1 }), '104857600', 'The maximum size of a client request, in bytes.'],
  'state.pacing.enable': [
    boolean,
    'true',
    'Lets an overloaded node slow the clients that create producers, groups, transactional IDs, topics or scheduled records in bulk, so that other clients keep their latency.',
  ],
  'super.users': [
    principals,
    '',
    'The super users, as a semicolon-separated list of principals such as User:admin;User:backup. They are authorized for all operations regardless of ACLs, including deny ACLs.',
  ],
}

/** The valid retention values. 0 is excluded, because it would delete all records at the next check. */
const KEPT = 'at least 1, or -1 for no limit'

/** Broker-level defaults that use a different unit from their topic setting, and so need their own validation rules. */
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

/**
 * Broker-level defaults that require a restart to change. The corresponding topic settings can still be changed at
 * runtime.
 */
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
  return Object.entries({
    ...OWN,
    ...BALANCER_KEYS,
    ...COORDINATOR_KEYS,
    ...OPERATOR_KEYS,
    ...QUOTA_KEYS,
    ...SECURITY_KEYS,
    ...SHARE_KEYS,
    ...TIERING_KEYS,
  }).map(([name, [rule, fallback, documentation, dynamic]]: [string, Declared]) => ({
    ...brokerKey(name, rule, fallback),
    documentation,
    dynamic: dynamic === 'dynamic',
  }))
}

function topicDefaults(): readonly ConfigKey[] {
  const keys: ConfigKey[] = []
  for (const topicKey of TOPIC_KEYS.values())
    for (const { name } of topicKey.brokerKeys) {
      const [rule, fallback] = UNITS[name] ?? [topicKey, topicKey.default]
      keys.push({
        ...brokerKey(name, rule, fallback),
        documentation: `The broker default for the topic setting ${topicKey.name}. ${topicKey.documentation}`,
        effect: topicKey.effect,
        dynamic: !FIXED.has(name),
      })
    }
  return keys
}

function inertKeys(): readonly ConfigKey[] {
  return INERT_BROKER_KEYS.map(([name, rule, fallback, dynamic, documentation]) => ({
    ...brokerKey(name, rule, fallback),
    documentation: documentation ?? 'Accepted for compatibility with Apache Kafka. Has no effect in Millrace.',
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
