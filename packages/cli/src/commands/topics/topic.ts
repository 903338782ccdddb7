import { describeTopicRisks, StreamsApplications, viewCluster } from '@millrace/operations'
import { durationText, ErrorCode, inheritingCompanions, namedCommand, pluralize, sizeText } from '@millrace/base'
import { type Client, isAuthorizationError, KafkaError, type RemoteLog, type TopicMetadata } from '@millrace/client'
import { parseBoolean } from '@millrace/settings'
import { newReplicas } from '../../balance/replication-factor.ts'
import { confirm, type ConfirmOptions, showsEffects } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { partlyDone, UsageError } from '../../failure.ts'
import { note, print, printError, printJson, displayName } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { withProgramName } from '../../program-name.ts'
import { changeLine, parseChanges, previewChanges, type SettingOptions } from '../../setting-changes.ts'
import { parseSettings } from '../../setting-units.ts'

interface CreateOptions extends ClusterOptions {
  readonly partitions?: number
  readonly replicationFactor?: number
  readonly config?: readonly string[]
  readonly ifNotExists?: boolean
}

export async function createTopic(name: string, options: CreateOptions): Promise<void> {
  const { partitions, replicationFactor } = options
  const configs = parseSettings(options.config)
  await withClient(options, async ({ admin }) => {
    const wanted = {
      name,
      ...(partitions === undefined ? {} : { partitions }),
      ...(replicationFactor === undefined ? {} : { replicationFactor }),
      configs,
    }
    let created = true
    await admin.createTopic(wanted).catch((error: unknown) => {
      if (
        options.ifNotExists !== true ||
        !(error instanceof KafkaError) ||
        error.code !== ErrorCode.TOPIC_ALREADY_EXISTS
      )
        throw error
      created = false
    })
    if (options.json === true) printJson({ topic: name, created })
    else print(created ? `Created topic ${name}.\n` : `Topic ${name} exists already.\n`)
  })
}

export async function listTopics(options: ClusterOptions & { readonly internal?: boolean }): Promise<void> {
  await withClient(options, async ({ admin }) => {
    const topics = (await admin.listTopics()).filter(({ internal }) => options.internal === true || !internal)
    if (options.json === true) for (const topic of topics) printJson(summary(topic))
    else if (topics.length === 0)
      printError(withProgramName('There are no topics. Create one with: millrace topic create NAME\n'))
    else
      printTable(
        ['TOPIC', 'PARTITIONS', 'REPLICAS', 'UNDER-REPLICATED', 'LEADERLESS'],
        topics
          .map(summary)
          .map((topic) => [topic.topic, topic.partitions, topic.replicas, topic.underReplicated, topic.leaderless]),
      )
  })
}

function summary(topic: TopicMetadata): {
  topic: string
  partitions: number
  replicas: number
  underReplicated: number
  leaderless: number
} {
  return {
    topic: topic.name,
    partitions: topic.partitions.length,
    replicas: topic.partitions[0]?.replicas.length ?? 0,
    underReplicated: topic.partitions.filter(({ isr, replicas }) => isr.length < replicas.length).length,
    leaderless: topic.partitions.filter(({ leader }) => leader < 0).length,
  }
}

export async function describeTopic(name: string | undefined, options: ClusterOptions): Promise<void> {
  if (name === undefined)
    throw new UsageError(
      'No topic was given.',
      'Give the name of a topic, or use --unavailable-partitions to list the partitions without a leader.',
    )
  await withClient(options, async (client) => {
    const topic = await client.admin.describeTopic(name)
    const configs = (await client.admin.topicConfigs(name)).filter(({ source }) => source === 'topic')
    const isTiered = configs.some((entry) => entry.name === 'remote.storage.enable' && parseBoolean(entry.value ?? ''))
    const tiers = isTiered ? await fetchTiers(client, topic) : []
    const partitions = await Promise.all(
      topic.partitions.map(async (partition, at) => ({
        ...(await withOffsets(client, name, partition)),
        ...tiers[at],
      })),
    )
    if (options.json === true)
      return printJson({
        topic: name,
        topicId: topic.topicId,
        internal: topic.internal,
        configs: Object.fromEntries(configs.map((entry) => [entry.name, entry.value])),
        partitions,
      })
    print(`Topic ${name}, id ${topic.topicId}\n`)
    for (const { name: key, value } of configs) print(`  ${key}=${displayName(value ?? '')}\n`)
    printTable(
      ['PARTITION', 'LEADER', 'EPOCH', 'REPLICAS', 'IN SYNC', 'EARLIEST', 'LATEST'],
      partitions.map(({ partition, leader, leaderEpoch, replicas, isr, earliest, latest }) => [
        partition,
        leader < 0 ? 'none' : leader,
        leaderEpoch,
        replicas.join(','),
        isr.join(','),
        earliest ?? '-',
        latest ?? '-',
      ]),
    )
    if (isTiered) printTiers(tiers)
  })
}

/** The tiered storage state of a partition, as its leader reports it. Unknown values are null. */
interface Tiers {
  readonly earliestLocal: number | null
  readonly localBytes: number | null
  readonly remote: RemoteLog | null
}

async function fetchTiers({ admin }: Client, { name, partitions }: TopicMetadata): Promise<readonly Tiers[]> {
  const topicPartitions = partitions.map(({ partition }) => ({ topic: name, partition }))
  const unknown =
    (what: string) =>
    (error: Error): never[] => {
      note(`The ${what} are unknown: ${error.message}`)
      return []
    }
  const [starts, directories] = await Promise.all([
    admin.partitionOffsets(topicPartitions, 'earliest-local').catch(unknown('local start offsets')),
    admin.logDirs.describe(undefined, { partitions: topicPartitions }).catch(unknown('sizes')),
  ])
  const led = directories.flatMap(({ broker, replicas }) =>
    replicas.filter(({ partition, moving }) => !moving && partitions[partition]?.leader === broker),
  )
  const replicas = new Map(led.map((replica) => [replica.partition, replica]))
  return partitions.map(({ partition }, at) => {
    const { bytes = null, remote = null } = replicas.get(partition) ?? {}
    return { earliestLocal: starts[at] ?? null, localBytes: bytes, remote }
  })
}

function printTiers(tiers: readonly Tiers[]): void {
  print('\nTiered storage\n')
  printTable(
    ['PARTITION', 'EARLIEST LOCAL', 'LOCAL', 'REMOTE', 'TO UPLOAD', 'WAITING'],
    tiers.map(({ earliestLocal, localBytes, remote }, partition) => [
      partition,
      earliestLocal ?? '-',
      ...[localBytes, remote?.bytes, remote?.pendingBytes].map((bytes) =>
        typeof bytes === 'number' ? sizeText(bytes) : '-',
      ),
      remote === null || remote.pendingBytes === 0 ? '-' : durationText(remote.pendingMs),
    ]),
  )
}

type Partition = TopicMetadata['partitions'][number]

/** Adds a partition's offsets, which are null if it has no leader or the leader does not respond. */
async function withOffsets(
  client: Client,
  topic: string,
  partition: Partition,
): Promise<Partition & { earliest: number | null; latest: number | null }> {
  const none = { earliest: null, latest: null }
  if (partition.leader < 0) return { ...partition, ...none }
  return { ...partition, ...(await client.admin.offsets(topic, partition.partition).catch(() => none)) }
}

interface AlterOptions extends ClusterOptions, SettingOptions, ConfirmOptions {
  readonly partitions?: number
  readonly replicationFactor?: number
}

export async function alterTopic(name: string, options: AlterOptions): Promise<void> {
  const changes = parseChanges(options)
  const { partitions, replicationFactor: factor } = options
  if (partitions === undefined && factor === undefined && Object.keys(changes).length === 0)
    throw new UsageError(
      'There is nothing to change.',
      'Use --partitions, --replication-factor, --config key=value or --delete-config key.',
    )
  const hasSettings = Object.keys(changes).length > 0
  await withClient(options, async (client) => {
    const { admin } = client
    // Altering a topic can take several requests, so validate every part of the change before applying any part.
    let preview = await previewChanges(admin, { type: 'topic', name }, changes)
    // Describe the topic only if necessary, so that changing just its settings does not require the Describe
    // permission.
    const before = (partitions ?? factor) === undefined ? [] : (await admin.describeTopic(name)).partitions
    if (factor !== undefined) await checkFactor(admin, name, { factor, minInSync: changes['min.insync.replicas'] })
    if (partitions !== undefined && hasSettings) await admin.alterTopicConfigs(name, changes, { validateOnly: true })
    // Skip this step if the partition count already matches, so that an interrupted command can be rerun.
    const grows = partitions !== undefined && before.length !== partitions
    const warnings = [
      ...(await outageEffects(admin, name, changes['min.insync.replicas'])),
      ...(grows ? await applicationEffects(client, name, { all: showsEffects(options) }) : []),
    ]
    if (!showsEffects(options)) for (const effect of warnings) note(`Warning: ${effect}`)
    const effects = async () => [...(await alterationEffects(admin, name, { changes, partitions })), ...warnings]
    if (!(await confirm(options, { question: `Change topic ${name}?`, effects }))) return
    // Add partitions before changing settings. Adding partitions can still fail because of a quota or a missing broker,
    // and in this order such a failure leaves the topic unchanged.
    if (grows) {
      await admin.createPartitions(name, partitions, { validateOnly: true })
      note('The partition count cannot be reduced later. Keys may now map to different partitions.')
      await admin.createPartitions(name, partitions)
    }
    if (hasSettings)
      await admin.alterTopicConfigs(name, changes).catch((error: unknown) => {
        throw grows
          ? partlyDone(`Topic ${name} has ${partitions} partitions now, but the same settings as before.`, error)
          : error
      })
    const moves = factor === undefined ? [] : await changeFactor(admin, name, factor)
    if (grows) preview += changeLine('partitions', before.length, partitions)
    const [moved] = moves
    if (moved !== undefined && factor !== undefined)
      preview += changeLine('replication factor', (before[moved.partition] ?? before[0])?.replicas.length ?? 0, factor)
    if (options.json === true)
      printJson({
        topic: name,
        configs: changes,
        partitions: partitions ?? null,
        ...(factor !== undefined && { replicationFactor: factor }),
      })
    else if (grows || hasSettings || moves.length > 0) print(`Changed topic ${name}.\n${preview}`)
    else print(`Topic ${name} has ${already(options)} already.\n`)
    if (moves.length > 0)
      note(`Its replicas are being reassigned. To check progress: ${namedCommand('topic reassign', name)}`)
  })
}

/** Validates a change to a topic, and describes what would be lost. */
async function alterationEffects(
  admin: Client['admin'],
  name: string,
  { changes, partitions }: Parameters<typeof describeTopicRisks>[2],
): Promise<readonly string[]> {
  if (Object.keys(changes).length > 0) await admin.alterTopicConfigs(name, changes, { validateOnly: true })
  const risks = await describeTopicRisks(admin, name, { changes, partitions }).catch((error: unknown) => {
    // A user may change a topic's settings without permission to describe it, so a denial is not fatal.
    if (!isAuthorizationError(error)) throw error
    return ['the effects are unknown, because this user may not describe it']
  })
  return risks.map((risk) => `Topic ${name}: ${risk}.`)
}

/** Names the streams applications that added partitions affect: all, or only those that may not continue. */
async function applicationEffects(client: Client, name: string, { all }: { readonly all: boolean }): Promise<string[]> {
  const effects = await new StreamsApplications(client).affectedByAddedPartitions(name)
  return effects.filter(({ continues }) => all || !continues).map(({ message }) => `Topic ${name}: ${message}.`)
}

/**
 * Changes the replication factor of a topic and its companion topics, such as its schedule topic. Returns only the
 * reassignments of the main topic.
 */
async function changeFactor(
  admin: Client['admin'],
  name: string,
  factor: number,
): Promise<ReturnType<typeof newReplicas>> {
  const view = await viewCluster(admin)
  const companions = inheritingCompanions(name).filter((companion) =>
    view.topics.some((topic) => topic.name === companion),
  )
  const plans = new Map([name, ...companions].map((topic) => [topic, newReplicas(view, topic, factor)]))
  for (const [topic, moves] of plans) if (moves.length > 0) await admin.reassign(topic, moves)
  return plans.get(name) ?? []
}

function already({ partitions, replicationFactor }: AlterOptions): string {
  const texts = [
    ...(partitions === undefined ? [] : [`${partitions} partitions`]),
    ...(replicationFactor === undefined ? [] : [pluralize(replicationFactor, 'replica')]),
  ]
  return texts.join(' and ')
}

/** Returns a topic's `min.insync.replicas` after a change. Removing the override leaves the default of `broker`. */
async function minInSyncAfter(
  admin: Client['admin'],
  topic: string,
  change: string | null | undefined,
  broker: number | undefined,
): Promise<number> {
  if (typeof change === 'string') return Number(change)
  const isRemoved = change === null && broker !== undefined
  const settings = isRemoved ? await admin.brokerConfigs(broker) : await admin.topicConfigs(topic)
  return Number(settings.find(({ name }) => name === 'min.insync.replicas')?.value ?? 1)
}

/** Describes the partitions that cannot reach a new `min.insync.replicas`, because their brokers are down. */
async function outageEffects(
  admin: Client['admin'],
  topic: string,
  change: string | null | undefined,
): Promise<readonly string[]> {
  if (change === undefined) return []
  try {
    const [{ brokers }, { partitions }] = await Promise.all([admin.describeCluster(), admin.describeTopic(topic)])
    const min = await minInSyncAfter(admin, topic, change, brokers[0]?.id)
    const running = new Set(brokers.map(({ id }) => id))
    const { length } = partitions.filter(
      ({ replicas }) => replicas.filter((id) => running.has(id)).length < Math.min(min, replicas.length),
    )
    if (length === 0) return []
    return [
      `With min.insync.replicas=${min}, ${pluralize(length, 'partition')} of topic ${topic} will reject writes with acks=all, because too few replicas are running. To see which brokers are down: millrace doctor`,
    ]
  } catch (error) {
    // A user may change a topic's settings without permission to describe it.
    if (isAuthorizationError(error)) return []
    throw error
  }
}

/** Throws if there are too few brokers, or if the factor is below `min.insync.replicas` and would block writes. */
async function checkFactor(
  admin: Client['admin'],
  topic: string,
  { factor, minInSync }: { readonly factor: number; readonly minInSync: string | null | undefined },
): Promise<void> {
  const view = await viewCluster(admin)
  newReplicas(view, topic, factor)
  const [running] = view.brokers.filter(({ isRunning }) => isRunning)
  const min = await minInSyncAfter(admin, topic, minInSync, running?.id)
  if (min > factor)
    throw new UsageError(
      `Topic ${topic} needs ${min} replicas in sync for a write with acks=all (min.insync.replicas), so it cannot have ${factor}.`,
      `Lower that setting in the same command: --config min.insync.replicas=${factor}`,
    )
}
