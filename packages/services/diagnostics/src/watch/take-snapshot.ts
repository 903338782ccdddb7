import { judgeBackups } from '../judge/backups.ts'
import type { Finding } from '../finding.ts'
import { type Growing, judgeBroker } from '../judge/brokers.ts'
import { judgeGroup } from '../judge/groups.ts'
import { gathered, ranked } from '../judge/ranking.ts'
import { type BrokerRoll, brokerRoll, judgeTopic } from '../judge/topics.ts'
import type { BrokerState, ClusterSnapshot, GroupState, TopicState } from '../snapshot.ts'
import { BrokerTrack } from './broker-track.ts'
import type { BrokersReader } from './brokers-reader.ts'
import type { FindingMemory } from './finding-memory.ts'
import type { GroupTrack } from './group-track.ts'
import type { Reading } from './reading.ts'
import type { TopicsReader } from './topics-reader.ts'
import type { TopicTrack } from './topic-track.ts'

/** All that a snapshot is made from. */
export interface Known {
  readonly cluster: BrokersReader
  readonly topics: TopicsReader
  readonly groups: ReadonlyMap<string, GroupTrack>
  /** What others have found, such as failed tasks of connectors. */
  readonly reported: readonly Finding[]
  readonly memory: FindingMemory
}

/** Prepares what pages show. */
export async function takeSnapshot(known: Known, { gaps, slices, world }: Reading): Promise<ClusterSnapshot> {
  const { cluster, memory, reported } = known
  const takenMs = world.wallMs()
  const roll = brokerRoll(cluster.brokers)
  const topics = await topicStates(known, roll, slices)
  const brokers = await brokerStates(cluster, topics.values(), slices)
  const ofBrokers = brokers.flatMap((broker) => {
    const growing = broker.fullAtMs === null ? null : growingOn(broker.id, known.topics.tracks.values())
    const { minFreeBytes, fullPaths } = cluster.tracks.get(broker.id) ?? new BrokerTrack()
    return judgeBroker({ ...broker, minFreeBytes, fullPaths }, growing, takenMs).map((finding) => {
      if (finding.kind === 'disk-fills' && growing !== null) blame(topics, growing.topic, finding)
      return finding
    })
  })
  const { states: groups, findings: ofGroups } = await groupStates(known, takenMs, slices)
  const risks = Array.from(topics.values(), ({ risk }) => risk).filter(
    (risk) => risk !== null && risk.kind !== 'disk-fills',
  )
  const ofBackups = [judgeBackups(cluster.backup)].filter((finding) => finding !== null)
  const found = memory.dated([...ofBrokers, ...ofBackups, ...ofGroups, ...(risks as readonly Finding[])], takenMs)
  for (const finding of found) {
    tell(finding, topics, groups)
    await slices.pause()
  }
  return {
    takenMs,
    clusterId: cluster.clusterId,
    controller: cluster.controller,
    brokers,
    topics,
    topicDefaults: known.topics.defaults,
    groups,
    findings: ranked(gathered([...found, ...reported])),
    ...(cluster.backup !== null && { backup: cluster.backup }),
    gaps: gaps.list(cluster.running),
  }
}

type Slices = Reading['slices']

async function topicStates(
  { topics, groups }: Known,
  roll: BrokerRoll,
  slices: Slices,
): Promise<Map<string, TopicState>> {
  const readers = new Map<string, string[]>()
  for (const [group, track] of groups)
    for (const topic of track.topics()) {
      const ofTopic = readers.get(topic) ?? []
      readers.set(topic, ofTopic)
      ofTopic.push(group)
    }
  const states = new Map<string, TopicState>()
  for (const [name, track] of topics.tracks) {
    const state = track.state(readers.get(name) ?? [])
    states.set(name, { ...state, risk: judgeTopic(track.judged(state), roll) })
    await slices.pause()
  }
  return states
}

async function brokerStates(
  { brokers, tracks }: BrokersReader,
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
    await slices.pause()
  }
  return brokers.map(({ id, host, port, rack, fenced }) => {
    const { directories, usedBytes, totalBytes, growthBytesPerHour, fullAtMs, writtenPerSecond, readPerSecond } =
      tracks.get(id) ?? new BrokerTrack()
    return {
      id,
      rack,
      host,
      port,
      isRunning: !fenced,
      ...(counts.get(id) as { leaders: number; replicas: number; replicasBehind: number }),
      directories,
      usedBytes,
      totalBytes,
      growthBytesPerHour,
      fullAtMs,
      writtenPerSecond,
      readPerSecond,
    }
  })
}

async function groupStates(
  { groups, reported }: Known,
  nowMs: number,
  slices: Slices,
): Promise<{ readonly states: Map<string, GroupState>; readonly findings: readonly Finding[] }> {
  // The group of a sink has this name in Kafka Connect.
  const failed = new Map(
    reported
      .filter(({ kind }) => kind === 'task-failed')
      .map(({ subject, brief }) => [`connect-${subject?.name}`, brief]),
  )
  const states = new Map<string, GroupState>()
  const findings: Finding[] = []
  for (const [name, track] of groups) {
    const { finding, because } = judgeGroup(track.judged(), nowMs)
    const task = failed.get(name)
    const risk = task === undefined ? finding : null
    states.set(name, { ...track.state(because === null ? null : (task ?? because)), risk })
    if (risk !== null) findings.push(risk)
    await slices.pause()
  }
  return { states, findings }
}

/** Gives a topic or group its finding with the time at which it began. */
function tell(finding: Finding, topics: Map<string, TopicState>, groups: Map<string, GroupState>): void {
  const { kind, subject } = finding
  const [topic, group] = [topics.get(subject?.name ?? ''), groups.get(subject?.name ?? '')]
  // A topic that fills a disk can have that as its risk instead.
  if (subject?.type === 'topic' && topic?.risk?.kind === kind) topics.set(topic.name, { ...topic, risk: finding })
  if (subject?.type === 'group' && group !== undefined) groups.set(group.name, { ...group, risk: finding })
}

/** The topic that grows most on the disks of a broker; null if none does, as far as known. */
function growingOn(broker: number, tracks: Iterable<TopicTrack>): Growing | null {
  let most: Growing | null = null
  for (const { growthPerHour, metadata } of tracks) {
    const replicas = metadata.partitions.flatMap((partition) => partition.replicas)
    const here = replicas.filter((id) => id === broker).length
    const bytesPerHour = ((growthPerHour ?? 0) * here) / Math.max(1, replicas.length)
    if (bytesPerHour > (most?.bytesPerHour ?? 0)) most = { topic: metadata.name, bytesPerHour }
  }
  return most
}

/** The risk of a topic that fills a disk, unless it has a greater one. */
function blame(topics: Map<string, TopicState>, name: string, finding: Finding): void {
  const topic = topics.get(name)
  if (topic === undefined) return
  const risk = { ...finding, brief: `fills broker ${finding.subject?.name}: ${finding.brief}` }
  const [worst = risk] = ranked(topic.risk === null ? [risk] : [risk, topic.risk])
  topics.set(name, { ...topic, risk: worst })
}
