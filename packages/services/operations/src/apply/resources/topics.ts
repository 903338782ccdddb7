import {
  listText,
  mayCollide,
  MillraceError,
  scheduleTopic,
  toChunks,
  topicCollisionKey,
  topicNameProblem,
  ZERO_UUID,
} from '@millrace/base'
import {
  aclsFor,
  type Admin,
  BatchError,
  isAuthorizationError,
  type NewTopic,
  type TopicMetadata,
} from '@millrace/client'
import { DELETE_PROTECTION, parseBoolean, DROPPED_TOPIC_KEYS, TOPIC_KEYS } from '@millrace/settings'
import { type ClusterView, LONG_TIMEOUT } from '../../cluster-view.ts'
import type { ClusterFile, TopicSpec } from '../file/cluster-file.ts'
import { hasPrefix, isSystemTopic } from '../file/names.ts'
import type { Operation, Planning, Resource } from '../resource.ts'
import { hasCode, type Target } from '../target.ts'
import { type ConfigsByName, diffSettings, exportSettings, overrides, readConfigs, toChanges } from './configs.ts'
import { requireSameTopics } from './preconditions.ts'
import { planReplicas, readReplicas, readReplicationFactors } from './replicas.ts'
import { deletionRisk, routingRisk, settingRisks } from './topic-risks.ts'

/**
 * Matches the topics that applications create for their own use. Only the application knows the right partition count
 * and settings for such a topic.
 */
const APPLICATION_TOPIC = /-(changelog|repartition)$|\.sent-back$/
/** Matches a streams application's topology topics, and the topics that Kafka Streams creates for foreign-key joins. */
const STREAMS_TOPIC =
  /-topology(-offsets|-late|-erasures|-reset)?$|-subscription-(registration|response)(-\d+)?-topic$/i
/** Matches settings that hold the state of a migration or reassignment, and so are meaningless in another cluster. */
const TRANSIENT_SETTING = /^mirror\.|\.throttled\.replicas$/
/** A broker runs this many deletions with a restore point at once. */
const CONCURRENT_DELETIONS = 4
const VALIDATE = { ...LONG_TIMEOUT, validateOnly: true }

interface State {
  readonly existing: ReadonlyMap<string, TopicMetadata>
  readonly configs: ConfigsByName
  readonly view: ClusterView | null
}

export const topics: Resource<State> = {
  kind: 'topics',

  async read({ admin }, { topics: { declared, deleted }, owns }) {
    await requireVisible(admin, owns)
    const existing = new Map((await admin.listTopics(LONG_TIMEOUT)).map((topic) => [topic.name, topic]))
    // The topic listing silently omits topics that the user may not describe. Request the unlisted topics by name, so
    // that a hidden topic causes an authorization error instead of appearing to be missing.
    const unlisted = [...declared.keys(), ...deleted.keys()].filter((name) => !existing.has(name))
    for (const topic of await describeExisting(admin, unlisted)) existing.set(topic.name, topic)
    const configured = [...declared].filter(
      ([name, { configs }]) => existing.has(name) && (configs?.size || hasPrefix(owns, name)),
    )
    const synonyms = configured.some(([, { configs }]) => [...(configs ?? [])].some(([, { value }]) => value === null))
    const configs = await readConfigs(
      admin,
      'topic',
      configured.map(([name]) => name),
      { synonyms },
    )
    return { existing, configs, view: await readReplicas(admin, existing, declared) }
  },

  plan({ existing, configs, view }, planning) {
    const { declared, deleted } = planning.file.topics
    const names = new Map(Array.from(existing.keys(), (name) => [topicCollisionKey(name), name]))
    for (const [name, spec] of declared) {
      const topic = existing.get(name)
      const similar = names.get(topicCollisionKey(name))
      if (topic !== undefined) {
        planSettings(topic, spec, configs, planning)
        planPartitions(topic, spec, planning)
        planning.foundFields(name, { existing: lastingOverrides(configs, name).keys(), listed: spec.configs })
      } else if (similar === undefined || !mayCollide(name)) planCreation(name, spec, planning)
      else
        planning.problems.add(
          spec.at,
          `Topic ${name} collides with ${similar}, because "." and "_" count as the same character.`,
        )
      names.set(topicCollisionKey(name), name)
      const replicas = spec.replicationFactor ?? topic?.partitions[0]?.replicas.length ?? Infinity
      if (Number(spec.configs?.get('min.insync.replicas')?.value) > replicas)
        planning.warn(`Topic ${name} has fewer replicas than min.insync.replicas, so writes with acks=all may fail.`)
    }
    if (view !== null) planReplicas(view, planning)
    for (const [name, { at }] of deleted) {
      const topic = existing.get(name)
      if (topic !== undefined)
        planning.add({
          ...identify(topic),
          at,
          action: 'delete',
          phase: 'delete topics',
          operation: DELETE,
          item: topic,
          risks: [deletionRisk(topic, existing.get(scheduleTopic(name)))],
        })
    }
    const isImplied = impliedTopics(planning.file)
    for (const name of existing.keys()) if (!declared.has(name) && !isImplied(name)) planning.found(name)
  },

  async export({ admin }, { prefixes, warn }) {
    await requireVisible(admin, prefixes)
    const all = (await admin.listTopics(LONG_TIMEOUT)).filter(
      ({ name, internal }) => !internal && !isSystemTopic(name) && hasPrefix(prefixes, name),
    )
    const { omitted = [], included = [] } = Object.groupBy(all, ({ name }) =>
      APPLICATION_TOPIC.test(name) ? 'omitted' : 'included',
    )
    if (omitted.length > 0)
      warn(`Topics that applications create for themselves are omitted: ${listText(omitted.map(({ name }) => name))}.`)
    const configs = await readConfigs(
      admin,
      'topic',
      included.map(({ name }) => name),
    )
    const factors = await readReplicationFactors(admin, included)
    return Object.fromEntries(
      included.map(({ name, partitions }) => {
        const own = lastingOverrides(configs, name)
        const [replicationFactor, other] = factors.get(name) ?? []
        if (other !== undefined) warn(`The replication factor of ${name} is omitted, because its partitions differ.`)
        return [
          name,
          {
            partitions: partitions.length,
            ...(other === undefined && { replicationFactor }),
            ...(own.size > 0 && { configs: exportSettings(TOPIC_KEYS, own) }),
          },
        ]
      }),
    )
  },
}

function lastingOverrides(configs: ConfigsByName, name: string): ReadonlyMap<string, string> {
  return new Map([...overrides(configs.get(name))].filter(([key]) => !TRANSIENT_SETTING.test(key)))
}

async function describeExisting(admin: Admin, names: readonly string[]): Promise<readonly TopicMetadata[]> {
  const found: TopicMetadata[] = []
  for (const chunk of toChunks(names, 500)) {
    const outcomes = await admin
      .describeTopics(chunk, LONG_TIMEOUT)
      .catch((error: unknown) => (error instanceof BatchError ? error.outcomes : [error]))
    for (const outcome of outcomes)
      if (!(outcome instanceof Error)) found.push(outcome as TopicMetadata)
      else if (!hasCode(outcome, 'UNKNOWN_TOPIC_OR_PARTITION')) throw outcome
  }
  return found
}

/**
 * Checks that the user may describe the topics under each prefix, by describing a made-up topic with that prefix. This
 * cannot detect deny ACLs on individual topics.
 */
async function requireVisible(admin: Admin, prefixes: readonly string[]): Promise<void> {
  for (const prefix of prefixes) {
    const name = `${prefix}0-any-topic`
    if (topicNameProblem(name) !== null) continue
    await describeExisting(admin, [name]).catch((error: unknown) => {
      if (!isAuthorizationError(error)) throw error
      throw new MillraceError(
        'REQUEST_REFUSED',
        `This user may not describe all topics "${prefix}*", so the list of them could be incomplete.`,
        {
          fix: 'Grant it describe on all of them, or use a prefix that it may describe.',
        },
      )
    })
  }
}

/**
 * Returns a predicate for the topics that a cluster file need not list: internal topics, and topics that the file's
 * applications create themselves.
 */
function impliedTopics({ applications }: ClusterFile): (name: string) => boolean {
  // Recognize a streams application's internal topics by their suffix. The application's ACLs are too broad to identify
  // them, because the ACLs cover every topic that starts with the application's name.
  const streams = applications.filter(({ kind }) => kind === 'streams').map(({ name }) => `${name}-`.replace('*-', ''))
  const creatable = applications
    .filter(({ kind }) => kind !== 'streams')
    .flatMap((application) => aclsFor(application))
    .filter(({ operation }) => operation === 'create')
  return (name) =>
    isSystemTopic(name) ||
    APPLICATION_TOPIC.test(name) ||
    (STREAMS_TOPIC.test(name) && hasPrefix(streams, name)) ||
    creatable.some(({ resourceName, patternType }) =>
      patternType === 'prefixed' ? name.startsWith(resourceName) : name === resourceName,
    )
}

function identify({ name, topicId }: TopicMetadata): { readonly name: string; readonly identity: string } {
  return { name, identity: topicId }
}

function planCreation(name: string, { at, configs, ...size }: TopicSpec, { add, problems }: Planning): void {
  const settings = diffSettings(TOPIC_KEYS, new Map(), configs, problems)
  add({
    name,
    at,
    action: 'create',
    phase: 'create topics',
    fields: [
      ...Object.entries(size).map(([key, value]) => ({ name: key, from: null, to: String(value) })),
      ...settings,
    ],
    operation: CREATE,
    item: { name, ...size, configs: toChanges(settings) as Record<string, string> },
    weight: 1 + (size.partitions ?? 10) + settings.length,
    settings: configs,
  })
}

function planSettings(
  topic: TopicMetadata,
  { at, configs }: TopicSpec,
  all: ConfigsByName,
  { add, problems, warn }: Planning,
): void {
  const entries = all.get(topic.name) ?? []
  // Millrace accepts the settings that Kafka 4 removed, but ignores them, so warn about them instead of planning a
  // change. A Kafka 3 cluster still reports these settings, and there they are changed as usual.
  const { fields = [], dropped = [] } = Object.groupBy(
    diffSettings(TOPIC_KEYS, overrides(entries), configs, problems),
    ({ name }) =>
      DROPPED_TOPIC_KEYS.has(name) && !entries.some((entry) => entry.name === name) ? 'dropped' : 'fields',
  )
  for (const { name } of dropped)
    warn(`The cluster ignores ${name}, which Kafka 4 has removed. Remove it from the file.`)
  if (fields.length === 0) return
  add({
    ...identify(topic),
    at,
    action: 'update',
    phase: 'configure topics',
    fields,
    risks: settingRisks(topic, entries, fields),
    operation: CONFIGURE,
    item: { topic, changes: toChanges(fields) },
    settings: configs,
  })
}

function planPartitions(topic: TopicMetadata, { at, partitions: total }: TopicSpec, { add, problems }: Planning): void {
  const { length } = topic.partitions
  if (total === undefined || total === length) return
  if (total < length)
    return problems.add(
      at,
      `Topic ${topic.name} has ${length} partitions, and partitions cannot be removed. Write partitions: ${length}, or use a new topic.`,
    )
  add({
    ...identify(topic),
    at,
    action: 'update',
    phase: 'add partitions',
    fields: [{ name: 'partitions', from: String(length), to: String(total) }],
    risks: [routingRisk(topic, total)],
    operation: ADD_PARTITIONS,
    item: { topic, total },
  })
}

const CREATE: Operation<NewTopic> = {
  // Stay below the limit of Kafka's controller, which is 10,000 metadata records per request.
  batchSize: 1_000,
  check: ({ admin }, items) => admin.createTopics(items, VALIDATE),
  run: ({ admin }, items) => admin.createTopics(items, LONG_TIMEOUT),
}

interface SettingChanges {
  readonly topic: TopicMetadata
  readonly changes: Readonly<Record<string, string | null>>
}

const toResource = ({ topic: { name }, changes }: SettingChanges) => ({ type: 'topic', name, changes }) as const

const CONFIGURE: Operation<SettingChanges> = {
  batchSize: 200,
  check: ({ admin }, items) => admin.configs.alter(items.map(toResource), VALIDATE),
  async run({ admin }, items) {
    await requireSameTopics(admin, items)
    await admin.configs.alter(items.map(toResource), LONG_TIMEOUT)
  },
}

const ADD_PARTITIONS: Operation<{ readonly topic: TopicMetadata; readonly total: number }> = {
  batchSize: 1,
  async check({ admin }, items) {
    for (const { topic, total } of items) await admin.createPartitions(topic.name, total, VALIDATE)
  },
  async run({ admin }, items) {
    await requireSameTopics(admin, items)
    for (const { topic, total } of items) await admin.createPartitions(topic.name, total, LONG_TIMEOUT)
  },
}

const DELETE: Operation<TopicMetadata> = {
  batchSize: 100,
  async check({ admin }, items) {
    const allowed = await Promise.all(items.map(({ name }) => admin.authorizedTopicOperations(name)))
    const denial = Object.assign(new Error('this user has no delete permission on the topic'), { accessDenied: true })
    // Ignore a failure to read the settings, since a user may be allowed to delete topics without that permission. This
    // only skips the early check for delete protection, which the controller enforces anyway.
    const configs = await readConfigs(
      admin,
      'topic',
      items.map(({ name }) => name),
    ).catch(() => null)
    const outcomes = items.map(({ name }, at) => {
      if (allowed[at]?.includes('delete') === false) return denial
      const isProtected = parseBoolean(overrides(configs?.get(name)).get(DELETE_PROTECTION) ?? '')
      return isProtected
        ? new Error(`it has ${DELETE_PROTECTION}=true; set that to false in an earlier run`)
        : undefined
    })
    if (outcomes.some((outcome) => outcome !== undefined)) throw new BatchError('topics', outcomes)
  },
  async run(target, items) {
    const outcomes: (Error | void)[] = []
    for (const chunk of toChunks(items, CONCURRENT_DELETIONS)) {
      target.options.signal?.throwIfAborted()
      outcomes.push(
        ...(await Promise.all(chunk.map((topic) => deleteTopic(target, topic).catch((error: Error) => error)))),
      )
      if (outcomes.some((outcome) => outcome !== undefined)) throw new BatchError('topics', outcomes)
    }
  },
}

/** Deletes a topic. One that backups cover is kept if its final restore point fails, unless that is skipped. */
async function deleteTopic({ admin, options }: Target, { name, topicId }: TopicMetadata): Promise<void> {
  const { skipBackup = false } = options
  if (!skipBackup) {
    const onProgress = (text: string): void => options.onProgress?.(`${name}: ${text}`)
    const { problem, isBackupRequired } = await admin.backUpAndDeleteTopic(name, { topicId, onProgress })
    if (problem === null) return
    if (isBackupRequired === true)
      throw new Error(`${problem}; to delete it without a final restore point, add --skip-backup`)
  }
  await admin.deleteTopic(topicId === ZERO_UUID ? name : { topicId }, { ...LONG_TIMEOUT, skipBackup })
}
