import { appendTo } from '@millrace/base'
import { diagnoseBackups, diagnoseClosedTopics } from '../judge/backups.ts'
import type { Finding } from '../finding.ts'
import { type TopicGrowth, diagnoseBroker } from '../judge/brokers.ts'
import { diagnoseBudgets } from '../judge/budgets.ts'
import { diagnoseGroup } from '../judge/groups.ts'
import { diagnoseInvalidWrites, diagnoseUnchecked, diagnoseValidator, invalidWrites } from '../judge/invalid-records.ts'
import { diagnoseMissingTopics, missingTopicRisk, type MissingUse } from '../judge/missing-topics.ts'
import { diagnoseVoters, NO_CONTROLLER } from '../judge/quorum.ts'
import { mergeFindings, rankFindings } from '../judge/ranking.ts'
import { diagnoseRetries } from '../judge/retries.ts'
import { type BrokerSet, toBrokerSet, diagnoseTopic } from '../judge/topics.ts'
import type { BrokerState, ClusterSnapshot, GroupState, TopicState } from '../snapshot.ts'
import { BrokerTracker } from './broker-tracker.ts'
import type { BrokersReader } from './brokers-reader.ts'
import type { FindingTracker } from './finding-tracker.ts'
import type { GroupTracker } from './group-tracker.ts'
import { confirmedPartitions } from './liveness.ts'
import type { RefreshContext } from './refresh-context.ts'
import type { TopicsReader } from './topics-reader.ts'
import type { TopicTracker } from './topic-tracker.ts'
import { diagnoseRequests } from '../judge/requests.ts'
import { diagnoseUpgrade } from '../judge/upgrade.ts'
import { diagnoseIntegrity } from '../judge/integrity.ts'
import { diagnoseHealth } from '../judge/health.ts'

/** Invalid and unchecked records are a finding for this long. The page of their topic shows invalid ones for longer. */
const INVALID_RECORDS_MS = 3_600_000

export interface SnapshotSources {
  readonly cluster: BrokersReader
  readonly topics: TopicsReader
  readonly groups: ReadonlyMap<string, GroupTracker>
  /** Findings from external sources, such as failed connector tasks. */
  readonly reported: readonly Finding[]
  readonly missing?: readonly MissingUse[]
  readonly memory: FindingTracker
}

/** Builds a snapshot from the readers' current state. */
export async function takeSnapshot(
  known: SnapshotSources,
  { gaps, slices, world }: RefreshContext,
): Promise<ClusterSnapshot> {
  const { cluster, memory, reported, missing = [] } = known
  const takenMs = world.wallMs()
  const cordoned = new Set(cluster.running.filter((id) => cluster.trackers.get(id)?.isCordoned))
  const brokerSet = {
    ...toBrokerSet(cluster.brokers, cluster.health, cluster.silent),
    cordoned,
    hasController: cluster.quorum !== 'none',
  }
  const topics = await topicStates(known, brokerSet, slices)
  const brokers = await brokerStates(cluster, topics.values(), slices)
  const ofBrokers = brokers.flatMap((broker) => {
    const growing = broker.fullAtMs === null ? null : fastestGrowingTopic(broker.id, known.topics.trackers.values())
    const { minFreeBytes, fullPaths } = cluster.trackers.get(broker.id) ?? new BrokerTracker()
    return diagnoseBroker({ ...broker, minFreeBytes, fullPaths }, growing, takenMs).map((finding) => {
      const topic = finding.kind === 'disk-fills' ? finding.subject?.topic : undefined
      if (topic !== undefined) attachDiskRisk(topics, topic, finding)
      return finding
    })
  })
  const activities = [...cluster.trackers.values()].flatMap(({ activity }) => activity ?? [])
  ofBrokers.push(
    ...cluster.running.flatMap((id) => cluster.trackers.get(id)?.integrity ?? []).flatMap(diagnoseIntegrity),
    ...diagnoseHealth(cluster.health),
    ...diagnoseRequests(activities, cluster.health),
    ...diagnoseBudgets(activities),
    ...attachInvalidWrites(topics, cluster, takenMs),
  )
  const { states: groups, findings: ofGroups } = await groupStates(known, takenMs, slices)
  const risks = Array.from(topics.values(), ({ risk }) => risk).filter(
    (risk) => risk !== null && risk.kind !== 'disk-fills',
  )
  const ofCluster = [
    ...diagnoseControllers(cluster),
    ...diagnoseClosedTopics(cluster.backup),
    diagnoseBackups(cluster.backup),
    diagnoseUpgrade(cluster.features),
  ].filter((finding) => finding !== null)
  const found = memory.withStartTimes(
    [...ofBrokers, ...ofCluster, ...diagnoseMissingTopics(missing), ...ofGroups, ...(risks as readonly Finding[])],
    takenMs,
  )
  for (const finding of found) {
    attachFinding(finding, topics, groups)
    await slices.maybeYield()
  }
  return {
    takenMs,
    clusterId: cluster.clusterId,
    clusterName: cluster.clusterName,
    controller: cluster.controller,
    brokers,
    topics,
    topicDefaults: known.topics.defaults,
    groups,
    findings: rankFindings(mergeFindings([...found, ...reported])),
    ...(cluster.backup !== null && { backup: cluster.backup }),
    gaps: gaps.list(cluster.running),
    unknown: findUnknown(known),
  }
}

function diagnoseControllers({ quorum }: BrokersReader): readonly Finding[] {
  if (quorum === 'unknown') return []
  return quorum === 'none' ? [NO_CONTROLLER] : diagnoseVoters(quorum, quorum.observers)
}

function findUnknown({ cluster, topics }: SnapshotSources): string | null {
  if (cluster.quorum === 'unknown') return 'The state of the controllers is unknown.'
  return topics.unconfirmed > 0 ? 'The state of some partitions is unknown.' : null
}

type Slices = RefreshContext['slices']

async function topicStates(
  { topics, groups }: SnapshotSources,
  brokerSet: BrokerSet,
  slices: Slices,
): Promise<Map<string, TopicState>> {
  const readers = new Map<string, string[]>()
  for (const [group, tracker] of groups)
    for (const topic of tracker.topics()) {
      appendTo(readers, topic, group)
    }
  const states = new Map<string, TopicState>()
  for (const [name, tracker] of topics.trackers) {
    const state = tracker.state(readers.get(name) ?? [])
    const partitions = confirmedPartitions(state.partitions, brokerSet.silent ?? new Set())
    states.set(name, { ...state, partitions, risk: diagnoseTopic(tracker.toFacts(state), brokerSet) })
    await slices.maybeYield()
  }
  return states
}

async function brokerStates(
  { brokers, trackers, health, silent }: BrokersReader,
  topics: Iterable<TopicState>,
  slices: Slices,
): Promise<readonly BrokerState[]> {
  const counts = new Map(brokers.map(({ id }) => [id, { leaders: 0, replicas: 0, replicasBehind: 0 }]))
  for (const { partitions } of topics) {
    for (const { leader, replicas, isr } of partitions)
      for (const id of replicas) {
        const count = counts.get(id)
        if (count === undefined) continue
        count.replicas++
        if (id === leader) count.leaders++
        if (!isr.includes(id)) count.replicasBehind++
      }
    await slices.maybeYield()
  }
  return brokers.map(({ id, host, port, rack, fenced }) => {
    const { directories, usedBytes, totalBytes, growthBytesPerHour, fullAtMs, writtenPerSecond, readPerSecond } =
      trackers.get(id) ?? new BrokerTracker()
    const isRunning = !fenced && !silent.has(id)
    return {
      id,
      rack,
      host,
      port,
      isRunning,
      isSilent: silent.has(id),
      isCordoned: trackers.get(id)?.isCordoned ?? false,
      demotion: health?.brokers.find((broker) => broker.id === id)?.demotion ?? undefined,
      ...(counts.get(id) as { leaders: number; replicas: number; replicasBehind: number }),
      directories,
      usedBytes,
      totalBytes,
      growthBytesPerHour,
      fullAtMs,
      writtenPerSecond: isRunning ? writtenPerSecond : null,
      readPerSecond: isRunning ? readPerSecond : null,
    }
  })
}

async function groupStates(
  { groups, reported, missing = [] }: SnapshotSources,
  nowMs: number,
  slices: Slices,
): Promise<{ readonly states: Map<string, GroupState>; readonly findings: readonly Finding[] }> {
  // Index the connector failures by consumer group. Kafka Connect names a sink's group `connect-NAME`.
  const failed = new Map(
    reported
      .filter(({ kind }) => kind === 'task-failed')
      .map(({ subject, brief }) => [`connect-${subject?.name}`, brief]),
  )
  const states = new Map<string, GroupState>()
  const findings: Finding[] = []
  for (const [name, tracker] of groups) {
    const { finding, because } = diagnoseGroup(tracker.toFacts(), nowMs)
    const task = failed.get(name)
    const [worst = null] = rankFindings([finding ?? [], diagnoseRetries(tracker.retries, nowMs) ?? []].flat())
    const risk = task === undefined ? worst : null
    const waiting = missingTopicRisk(name, missing)
    const reason = because === null ? (waiting?.brief ?? null) : (task ?? because)
    states.set(name, { ...tracker.state(reason), risk: risk ?? waiting })
    if (risk !== null) findings.push(risk)
    await slices.maybeYield()
  }
  return { states, findings }
}

/** Stores the writers of invalid records with their topics, and returns a finding for each topic's latest writer. */
function attachInvalidWrites(
  topics: Map<string, TopicState>,
  { trackers }: BrokersReader,
  nowMs: number,
): readonly Finding[] {
  const reports = [...trackers.values()].flatMap(({ invalidRecords }) => invalidRecords ?? [])
  const findings = [...reports.flatMap(diagnoseValidator), ...diagnoseUnchecked(reports, nowMs, INVALID_RECORDS_MS)]
  for (const [name, writes] of Map.groupBy(invalidWrites(reports), ({ last }) => last.topic)) {
    const [topic, latest] = [topics.get(name), writes[0]]
    if (topic === undefined || latest === undefined) continue
    topics.set(name, { ...topic, invalidWrites: writes })
    if (nowMs - latest.last.lastAtMs < INVALID_RECORDS_MS) findings.push(diagnoseInvalidWrites(latest, nowMs))
  }
  return findings
}

/** Stores a finding, now with its start time filled in, as the `risk` of its topic or group. */
function attachFinding(finding: Finding, topics: Map<string, TopicState>, groups: Map<string, GroupState>): void {
  const { kind, subject } = finding
  const [topic, group] = [topics.get(subject?.name ?? ''), groups.get(subject?.name ?? '')]
  // Replace the topic's risk only if it is the same kind of finding. The risk could be an unrelated finding about a
  // disk that the topic is filling.
  if (subject?.type === 'topic' && topic?.risk?.kind === kind) topics.set(topic.name, { ...topic, risk: finding })
  if (subject?.type === 'group' && group !== undefined) groups.set(group.name, { ...group, risk: finding })
}

/** Returns the topic that is growing fastest on a broker's disks, or null if no topic is known to be growing. */
function fastestGrowingTopic(broker: number, trackers: Iterable<TopicTracker>): TopicGrowth | null {
  let fastest: TopicGrowth | null = null
  for (const { growthPerHour, metadata } of trackers) {
    const replicas = metadata.partitions.flatMap((partition) => partition.replicas)
    const here = replicas.filter((id) => id === broker).length
    const bytesPerHour = ((growthPerHour ?? 0) * here) / Math.max(1, replicas.length)
    if (bytesPerHour > (fastest?.bytesPerHour ?? 0)) fastest = { topic: metadata.name, bytesPerHour }
  }
  return fastest
}

/**
 * Sets a disk finding as the `risk` of the topic that is filling the disk, unless that topic already has a worse risk.
 */
function attachDiskRisk(topics: Map<string, TopicState>, name: string, finding: Finding): void {
  const topic = topics.get(name)
  if (topic === undefined) return
  const risk = { ...finding, brief: `fills broker ${finding.subject?.name}: ${finding.brief}` }
  const [worst = risk] = rankFindings(topic.risk === null ? [risk] : [risk, topic.risk])
  topics.set(name, { ...topic, risk: worst })
}
