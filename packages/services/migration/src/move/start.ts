import { isRetryTopic, MillraceError, ownerOf, ZERO_UUID } from '@millrace/base'
import { AuthorizationError, type Client, type NewTopic } from '@millrace/client'
import { firstProducerId, mirrorSourceText } from '@millrace/settings'
import { listAcls } from '../authorization.ts'
import { outcomes } from '../clusters.ts'
import { translate } from '../follow/topic-settings.ts'
import { chooseTopics } from './choose-topics.ts'
import { brokerSettings, isUnsupported, readClusterId, otherCluster, otherSource, SAME_CLUSTER } from './identity.ts'
import { type MovedTopic, movedTopics, SOURCE_CLUSTER, type TopicWithSettings, toValueMap } from './moved-topics.ts'
import { copyName } from './related-topics.ts'

export interface StartOptions {
  /** Topic names or patterns such as `orders*`, or an empty list for all topics. */
  readonly topics: readonly string[]
  /** A prefix for the names of the mirror topics. */
  readonly prefix?: string
  /** Copies topics from a cluster with ACLs even if this one has no authorizer, so that anyone can read them. */
  readonly withoutAcls?: boolean
}

/** The outcome for each topic, by its name in this cluster. */
export interface StartResult {
  readonly created: readonly string[]
  /** The topics that were already mirrored or promoted. */
  readonly known: readonly string[]
  readonly refused: readonly { readonly topic: string; readonly problem: string }[]
  /**
   * The source topics that were skipped because they start with `__` or `_confluent`, and no pattern has that prefix.
   * Undefined if there are none.
   */
  readonly leftOut?: readonly string[]
}

/** The size of the producer ID range reserved for each cluster, far more than it will ever allocate. */
const IDS_OF_A_CLUSTER = 2 ** 40
/**
 * The assumed start of the source's producer ID range, if the source does not report it. Each migration gives its
 * target the next higher range, so this value is safe unless the source is itself the result of more than 32
 * migrations.
 */
const DEFAULT_FIRST_ID = 32 * IDS_OF_A_CLUSTER
const TAKEN =
  'there is another topic with this name, or a copy of one that was deleted at the source: delete it, or give the copies a prefix'
const RETRIES_TAKEN =
  'a group of this cluster uses this retry topic: delete it, or let the retries at the source finish before the promotion'
const UNKNOWN = 'the source has no such topic, or it holds the state of its brokers'
/** The maximum number of topics per request. */
const CHUNK_SIZE = 200

/**
 * Creates a mirror for each topic, after which the brokers start copying records, ACLs and quotas. Existing mirrors are
 * kept, so the call is idempotent. Throws if the brokers are configured with a different source, or
 * if the copies would lose their access control.
 */
export async function startMove(
  source: Client,
  target: Client,
  { topics, prefix = '', withoutAcls = false }: StartOptions,
): Promise<StartResult> {
  const clusterId = await readClusterId(source)
  const wrong = otherSource(await brokerSettings(target), clusterId)
  if (wrong !== null) throw new MillraceError('CONFIG_INVALID', wrong, { fix: SAME_CLUSTER })
  const { topics: chosen, unknown, denied, leftOut } = await chooseTopics(source, topics)
  const names = new Set((await target.admin.listTopics()).map(({ name }) => name))
  const all = chosen.map((topic) => ({ topic, name: copyName(topic.name, prefix) }))
  const missing = all.filter(({ name }) => !names.has(name))
  if (missing.length > 0 && !withoutAcls) await checkAuthorizer(source, target)
  if (missing.length > 0) await raiseProducerIds(source, target)
  const failures = await createWithParents(target, { all, missing }, clusterId)
  const created = new Set(missing.map(({ name }) => name).filter((name) => !failures.has(name)))
  // List the mirrors after the create requests rather than before. A creation can fail because the mirror was just
  // created by a concurrent command, or by an earlier attempt whose response was lost.
  const copies = new Map((await movedTopics(target)).map((mirror) => [mirror.name, mirror]))
  const known: string[] = []
  const refused = unknown.map((topic) => ({ topic, problem: denied.get(topic) ?? UNKNOWN }))
  for (const { topic: one, name: topic } of all) {
    if (created.has(topic)) continue
    if (isCopyOf(copies.get(topic), one, clusterId)) known.push(topic)
    else refused.push({ topic, problem: failures.get(topic)?.message ?? (isRetryTopic(topic) ? RETRIES_TAKEN : TAKEN) })
  }
  return { created: [...created], known, refused, ...(leftOut.length === 0 ? {} : { leftOut }) }
}

async function checkAuthorizer(source: Client, target: Client): Promise<void> {
  if ((await hasAuthorizer(target)) || !(await hasAuthorizer(source))) return
  throw new MillraceError(
    'CONFIG_INVALID',
    'The source has an authorizer and this cluster has none, so every client could read the copies.',
    { fix: 'Set authorizer.class.name on all nodes. To copy the topics without access control, add --without-acls.' },
  )
}

/** A cluster that denies or does not support the request for its ACLs controls access too. */
function hasAuthorizer(cluster: Client): Promise<boolean> {
  return listAcls(cluster).then(
    (acls) => acls !== null,
    (error: unknown) => {
      if (error instanceof AuthorizationError || isUnsupported(error)) return true
      throw error
    },
  )
}

export function isCopyOf(copy: MovedTopic | undefined, topic: TopicWithSettings, clusterId: string): boolean {
  if (copy?.source !== topic.name || otherCluster(copy, clusterId) !== null) return false
  // Also accept a mirror that has no source topic ID. It may have been created before the source's
  // `inter.broker.protocol.version` was raised to 2.8, which gives topics their IDs.
  return copy.sourceId === topic.topicId || copy.sourceId === ZERO_UUID
}

/** A source topic and the name of its mirror. */
export interface NewCopy {
  readonly topic: TopicWithSettings
  readonly name: string
}

/**
 * Creates the missing mirrors. A schedule topic is mirrored only if the topic that it delivers to is mirrored too.
 * Otherwise its records could be delivered to an unrelated local topic with the same name.
 */
async function createWithParents(
  target: Client,
  { all, missing }: { readonly all: readonly NewCopy[]; readonly missing: readonly NewCopy[] },
  clusterId: string,
): Promise<ReadonlyMap<string, Error>> {
  const origins = new Map(all.map(({ name, topic }) => [name, topic]))
  const { parents = [], children = [] } = Object.groupBy(missing, ({ name }) =>
    origins.has(ownerOf(name) ?? '') ? 'children' : 'parents',
  )
  const failures = await createCopies(target, parents, clusterId)
  if (children.length === 0) return failures
  const copies = new Map((await movedTopics(target)).map((mirror) => [mirror.name, mirror]))
  const created = new Set(parents.map(({ name }) => name).filter((name) => !failures.has(name)))
  const { ready = [], blocked = [] } = Object.groupBy(children, ({ name }) => {
    const parent = ownerOf(name) as string
    const isCopy =
      created.has(parent) || isCopyOf(copies.get(parent), origins.get(parent) as TopicWithSettings, clusterId)
    return isCopy ? 'ready' : 'blocked'
  })
  return new Map([
    ...failures,
    ...blocked.map(({ name }) => [name, new Error(`it belongs to ${ownerOf(name)}, which is not copied`)] as const),
    ...(await createCopies(target, ready, clusterId)),
  ])
}

/** Creates mirror topics, and returns the errors by topic name. */
export async function createCopies(
  target: Client,
  topics: readonly NewCopy[],
  clusterId: string,
): Promise<ReadonlyMap<string, Error>> {
  const { admin } = target
  // Count fenced brokers too, so that a broker that is briefly down does not lower the replication factor permanently.
  const { brokers } = await admin.describeCluster({ includeFenced: true })
  const failures = new Map<string, Error>()
  for (let from = 0; from < topics.length; from += CHUNK_SIZE) {
    const some = topics.slice(from, from + CHUNK_SIZE).map((topic) => toMirrorTopic(topic, clusterId, brokers.length))
    const results = await outcomes(admin.createTopics(some).then(() => []))
    for (const [at, { name }] of some.entries()) {
      const result = results[at]
      if (result instanceof Error) failures.set(name, result)
    }
  }
  return failures
}

function toMirrorTopic({ topic, name }: NewCopy, clusterId: string, brokers: number): NewTopic {
  const replicas = maxReplicas([topic])
  return {
    name,
    partitions: topic.partitions.length,
    replicationFactor: Math.min(replicas, brokers),
    configs: {
      ...Object.fromEntries(translate(topic.settings).settings),
      'mirror.source': mirrorSourceText({ topicId: topic.topicId, topic: topic.name }),
      [SOURCE_CLUSTER]: clusterId,
    },
  }
}

export function maxReplicas(topics: readonly TopicWithSettings[]): number {
  return topics
    .flatMap(({ partitions }) => partitions)
    .reduce((max, partition) => Math.max(max, partition.replicas.length), 1)
}

/**
 * Makes the target cluster allocate producer IDs above the source's range. A producer that moves to the target without
 * restarting keeps its ID, which must not collide with a newly allocated ID.
 */
async function raiseProducerIds(source: Client, target: Client): Promise<void> {
  // Fall back to a default for the source, because managed services hide their broker settings.
  const [theirs, own] = await Promise.all([
    readFirstProducerId(source).catch(() => DEFAULT_FIRST_ID),
    readFirstProducerId(target),
  ])
  const first = theirs + IDS_OF_A_CLUSTER
  if (own < first)
    await target.admin.configs.alter([{ type: 'broker', changes: { 'producer.id.first': String(first) } }])
}

async function readFirstProducerId({ admin }: Client): Promise<number> {
  const [entries = []] = await admin.configs.describe([{ type: 'broker' }], { documentation: false })
  return firstProducerId(toValueMap(entries))
}
