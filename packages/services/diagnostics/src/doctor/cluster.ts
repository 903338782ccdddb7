import { getOrInsert, pluralize, toChunks } from '@millrace/base'
import type {
  Admin,
  BrokerDescription,
  ClusterHealth,
  ConfigEntry,
  Feature,
  LogDir,
  TopicMetadata,
} from '@millrace/client'
import { isCordoned } from '@millrace/operations'
import type { Finding } from '../finding.ts'
import { diagnoseClosedTopics, parseBackupStatus } from '../judge/backups.ts'
import { diagnoseBroker } from '../judge/brokers.ts'
import { diagnoseMissingTopics } from '../judge/missing-topics.ts'
import { mergeFindings, rankFindings } from '../judge/ranking.ts'
import { toBrokerSet, diagnoseTopic } from '../judge/topics.ts'
import { diagnoseUploads } from '../judge/uploads.ts'
import { directoryState, parseFullPaths, parseMinFreeBytes } from '../watch/broker-tracker.ts'
import { findSilentBrokers } from '../watch/liveness.ts'
import { findWaitingGroups, WaitingClients } from '../watch/missing-uses.ts'
import { partialResults } from '../watch/refresh-context.ts'
import { parseSettings } from '../watch/topic-details.ts'
import { type CheckResult, orOk, toResults } from './check-result.ts'
import { diagnoseUpgrade } from '../judge/upgrade.ts'
import { diagnoseHealth } from '../judge/health.ts'

const TOPICS_PER_REQUEST = 500
/** The kinds of findings that warn about a future failure while all replicas are still in sync. */
const RISKS: ReadonlySet<Finding['kind']> = new Set(['one-replica', 'shared-rack', 'no-spare-replica'])
/** The settings that are expected to differ between brokers. */
const OWN_SETTINGS = [
  // Node identity and the static voter list. That list is no longer used once a controller has been added or removed.
  /^(node\.id|broker\.(id|rack)|process\.roles|controller\.quorum\.(voters|bootstrap\.servers))$/,
  // Listener addresses, including the setting names from before Kafka 3.
  /(^|\.)listeners?$|^peer\.listener\.name$|^(advertised\.)?(host\.name|port)$/,
  // Local directories and files, and their formats.
  /\.(dirs?|location|path)$|\.(key|trust)store\.type$|^migration\.source\.config$/,
  // Status values, which the bucket and backup checks already report.
  /^(remote\.log\.owner|backup)\.status$/,
  // The exemption of a broker from automatic demotion.
  /^auto\.demotion\.enable$/,
  // Throttles that tools set on individual brokers during a reassignment.
  /\.throttled\.rate$|^replica\.alter\.log\.dirs\.io\.max\.bytes\.per\.second$/,
]

interface PartitionEvidence {
  readonly health?: ClusterHealth | null
  readonly logDirs?: readonly LogDir[]
  readonly hasController?: boolean
}

/** Reports brokers that are down, and the worst finding about each topic. */
export async function checkPartitions(
  admin: Admin,
  brokers: readonly BrokerDescription[],
  { health = null, logDirs = [], hasController = true }: PartitionEvidence = {},
): Promise<readonly CheckResult[]> {
  const [topics, silent] = await Promise.all([admin.listTopics(), findSilentBrokers(admin, brokers)])
  const minInSync = await readMinIsr(admin, topics)
  const cordoned = new Set(brokers.map(({ id }) => id).filter((id) => isCordoned(logDirs, id)))
  const brokerSet = { ...toBrokerSet(brokers, health, silent), cordoned, hasController }
  const ofBrokers = brokers.flatMap(({ id }) =>
    diagnoseBroker(
      { id, isRunning: brokerSet.running.has(id), isSilent: silent.has(id), directories: [], fullAtMs: null },
      null,
      0,
    ),
  )
  const ofTopics = topics.flatMap(({ name, partitions: all }, at) => {
    const partitions = all.map((partition) => ({
      ...partition,
      leader: partition.leader < 0 ? null : partition.leader,
    }))
    return diagnoseTopic({ name, partitions, minInSync: minInSync[at] ?? null }, brokerSet) ?? []
  })
  const found = [...ofBrokers, ...rankFindings(mergeFindings(ofTopics))]
  const results = (areRisks: boolean): readonly CheckResult[] =>
    toResults(
      'partitions',
      found.filter(({ kind }) => RISKS.has(kind) === areRisks),
    )
  const count = topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
  const except = brokerSet.demoted?.size ? ', except on the demoted broker' : ''
  return [
    ...orOk('partitions', results(false), `All replicas of ${pluralize(count, 'partition')} are in sync${except}.`),
    ...results(true),
  ]
}

/** Reports slow, demoted and unreachable nodes. Returns nothing for Apache Kafka, which does not judge them. */
export function checkBrokers(health: ClusterHealth | null): readonly CheckResult[] {
  if (health === null) return []
  return orOk('brokers', toResults('brokers', diagnoseHealth(health)), 'No broker is slow or demoted.')
}

/** `min.insync.replicas` of each topic; null where the settings cannot be read. */
async function readMinIsr(admin: Admin, topics: readonly TopicMetadata[]): Promise<readonly (number | null)[]> {
  const found: (number | null)[] = []
  for (const chunk of toChunks(topics, TOPICS_PER_REQUEST)) {
    const resources = chunk.map(({ name }) => ({ type: 'topic', name }) as const)
    const described = admin.configs.describe(resources, { documentation: false })
    const settings = await partialResults(described, () => undefined).catch(() => [])
    found.push(...chunk.map((_, at) => parseSettings(settings[at] ?? []).minInSync))
  }
  return found
}

/** The settings and metrics of the brokers, keyed by ID. Unreachable brokers are missing. */
export interface BrokerReports {
  readonly settings?: ReadonlyMap<number, readonly ConfigEntry[]>
  /** The responses from `/metrics`. */
  readonly metrics?: ReadonlyMap<number, string>
}

/**
 * Reports missing topics that groups or producers are trying to use. Also reports topics that reject writes because
 * their deletion, undelete or restore has not finished.
 */
export async function checkTopics(
  admin: Admin,
  { metrics, settings }: BrokerReports = {},
): Promise<readonly CheckResult[]> {
  const listed = new Set((await admin.listTopics()).map(({ name }) => name))
  const active = (await admin.groups.list()).filter(({ state }) => state !== 'Empty').map(({ groupId }) => groupId)
  const clients = new WaitingClients()
  for (const text of metrics?.values() ?? []) clients.add(text)
  const uses = [...(await findWaitingGroups(admin, active, { listed })), ...clients.uses()]
  const closed = diagnoseClosedTopics(parseBackupStatus(settings ?? new Map()))
  return orOk(
    'topics',
    toResults('topics', [...mergeFindings(diagnoseMissingTopics(uses)), ...closed]),
    'No client was found that uses a missing topic.',
  )
}

/**
 * Reports log directories that have failed, are stalled, reject writes or are almost full. Also reports tiered topics
 * that keep using local disk space because their uploads are behind.
 */
export function checkDisks(
  logDirs: readonly LogDir[],
  { settings, metrics }: BrokerReports = {},
): readonly CheckResult[] {
  const found = [...Map.groupBy(logDirs, ({ broker }) => broker)].flatMap(([id, own]) => {
    const limits = {
      minFreeBytes: parseMinFreeBytes(settings?.get(id) ?? []),
      fullPaths: parseFullPaths(metrics?.get(id) ?? ''),
    }
    return diagnoseBroker(
      { id, isRunning: true, directories: own.map(directoryState), fullAtMs: null, ...limits },
      null,
      0,
    )
  })
  const topics = Map.groupBy(
    logDirs.flatMap(({ replicas }) => replicas),
    ({ topic }) => topic,
  )
  const uploads = mergeFindings([...topics].flatMap(([name, replicas]) => diagnoseUploads(name, replicas) ?? []))
  return orOk('disks', toResults('disks', [...found, ...uploads]), 'All log directories have free space.')
}

/** Reports settings with different values on different brokers. */
export function checkSettings(configs: ReadonlyMap<number, readonly ConfigEntry[]>): readonly CheckResult[] {
  const values = new Map<string, Map<string, number[]>>()
  for (const [broker, entries] of configs)
    for (const { name, value } of entries) {
      if (value === null || OWN_SETTINGS.some((own) => own.test(name))) continue
      const byValue = getOrInsert(values, name, () => new Map<string, number[]>())
      byValue.set(value, [...(byValue.get(value) ?? []), broker])
    }
  const found = [...values]
    .filter(([, byValue]) => byValue.size > 1)
    .map(([name, byValue]): CheckResult => {
      const each = [...byValue].map(([value, ids]) => `${value || 'empty'} on ${ids.join(', ')}`).join('; ')
      return {
        check: 'settings',
        severity: 'warning',
        message: `${name} differs between brokers: ${each}.`,
        fix: 'Set the same value on all. millrace config explain shows on each where its value comes from.',
      }
    })
  return orOk('settings', found, 'All brokers have the same settings.')
}

/** Reports an upgrade that is not finalized, and feature levels that the responding broker does not support. */
export function checkVersions(features: readonly Feature[]): readonly CheckResult[] {
  const found = features.flatMap(({ name, level, supported }): readonly CheckResult[] => {
    if (level === 0 || (supported !== null && level >= supported.min && level <= supported.max)) return []
    const message = `The cluster uses ${name} ${level}, which the responding broker does not support.`
    return [{ check: 'versions', severity: 'problem', message, fix: 'Run the same version on all brokers.' }]
  })
  const levels = features.filter(({ level }) => level > 0).map(({ name, level }) => `${name} ${level}`)
  const unfinished = toResults(
    'versions',
    [diagnoseUpgrade(features)].filter((finding) => finding !== null),
  )
  return orOk(
    'versions',
    [...found, ...unfinished],
    `The brokers support the versions in use: ${levels.join(', ') || 'none'}.`,
  )
}
