import { getOrInsert, LIMITS, partitionName, type Steps, type Uuid } from '@millrace/base'
import { type ClusterImage, type PartitionImage } from '../image/image.ts'
import { isOffline } from '../brokers/offline-directories.ts'
import { isActive } from './partition-decider.ts'

const ACCEPT_LOSS = 'to accept the loss of records run millrace topic elect TOPIC --unclean'

/** The log message names this many partitions and counts the others. */
const MAX_NAMES = 3
/**
 * Leaderless partitions are logged in groups, by the broker or directory that they wait for. A large cluster can have
 * thousands of such groups, so only this many get their own message, and the rest share one.
 */
const MAX_CAUSES = 50
const OTHER_CAUSES = 'other nodes, log directories or an operator'

/** A log message; `event` is its text. */
export interface LeaderlessLine {
  readonly level: 'error' | 'info'
  readonly event: string
  readonly partitions: number
}

/** The partitions without a leader. Clients can neither read nor write them. */
export function leaderlessPartitions(image: ClusterImage): readonly PartitionImage[] {
  return [...image.partitionsByCondition('leaderless')]
}

/**
 * Builds log messages about leaderless partitions. One message is logged for each broker or directory that partitions
 * are waiting for, and a second when the wait ends. A partition is reported only if it is leaderless at two consecutive
 * checks, so that normal elections are not logged.
 */
export class LeaderlessReport {
  private before = new Map<Uuid, Set<number>>()
  /** The partition count last reported for each cause. */
  private reported = new Map<string, number>();

  /** Returns the new log messages, yielding periodically so that it does not block the event loop. */
  *check(image: ClusterImage, leaderless: Iterable<PartitionImage>): Steps<readonly LeaderlessLine[]> {
    const groups = new Map<string, Waiting>()
    const now = new Map<Uuid, Set<number>>()
    let visited = 0
    for (const partition of leaderless) {
      getOrInsert(now, partition.topicId, () => new Set()).add(partition.partition)
      if (++visited % LIMITS.decisionPartitions === 0) yield
      if (this.before.get(partition.topicId)?.has(partition.partition) !== true) continue
      const cause = awaitedBy(partition, image)
      const awaited = groups.has(cause) || groups.size < MAX_CAUSES ? cause : OTHER_CAUSES
      const group = getOrInsert(groups, awaited, () => ({ count: 0, names: [] }))
      if (group.count++ < MAX_NAMES) group.names.push(partitionName(partition))
    }
    this.before = now
    const lines: LeaderlessLine[] = []
    for (const [awaited, partitions] of this.reported)
      if (!groups.has(awaited) && !groups.has(OTHER_CAUSES))
        lines.push({ level: 'info', event: `partitions no longer wait for ${awaited}`, partitions })
    for (const [awaited, group] of groups) {
      const grew = group.count > (this.reported.get(awaited) ?? 0)
      if (grew) lines.push({ level: 'error', event: formatEvent(group, awaited), partitions: group.count })
    }
    this.reported = new Map([...groups].map(([awaited, { count }]) => [awaited, count]))
    return lines
  }
}

/** A set of partitions that wait for the same thing, with the first few names. */
interface Waiting {
  count: number
  readonly names: string[]
}

function formatEvent({ count, names }: Waiting, awaited: string): string {
  if (count === 1) return `partition ${names[0]} has no leader: it is waiting for ${awaited}`
  const others = count - names.length
  const reported = others === 0 ? names.join(', ') : `${names.join(', ')} and ${others} more`
  return `${count} partitions have no leader: they are waiting for ${awaited} (${reported})`
}

/**
 * Describes what a leaderless partition is waiting for: the brokers that could lead without data loss, or else its last
 * leader.
 */
function awaitedBy(partition: PartitionImage, image: ClusterImage): string {
  const { elr, lastKnownElr } = partition
  const candidates = elr.length > 0 ? elr : lastKnownElr
  if (candidates.length === 0) return `an operator, because no replica is known to have all records; ${ACCEPT_LOSS}`
  const absent = elr.length === 0 && isOlderCopy(partition) ? absentReplicas(partition, image) : []
  if (absent.length > 0) {
    const all = absent.map((id) => describeLocation(partition, id, image)).join(' and ')
    return `${all}, because the last leader was restored from an older copy; without them, ${ACCEPT_LOSS}`
  }
  const locations = candidates.map((id) => describeLocation(partition, id, image)).join(' or ')
  const areGone = candidates.every((id) => !image.brokers.has(id))
  return areGone ? `${locations}, which was unregistered; if it does not come back, ${ACCEPT_LOSS}` : locations
}

function isOlderCopy({ staleLeaderEpoch, lastKnownElr, rebuilding }: PartitionImage): boolean {
  return staleLeaderEpoch > 0 && lastKnownElr.some((id) => rebuilding.includes(id))
}

/** Returns the replicas that may have records but are unavailable. */
function absentReplicas({ replicas, directories }: PartitionImage, image: ClusterImage): readonly number[] {
  return replicas.filter((id, at) => {
    const broker = image.brokers.get(id)
    const directory = directories[at] as Uuid
    if (broker === undefined) return false
    return broker.directories.includes(directory) ? !isActive(broker) : isOffline(broker, directory)
  })
}

/** Describes what a replica is waiting for: its broker, or its log directory if the broker is running. */
function describeLocation({ replicas, directories }: PartitionImage, id: number, image: ClusterImage): string {
  const broker = image.brokers.get(id)
  const directory = directories[replicas.indexOf(id)]
  if (broker === undefined || broker.fenced || directory === undefined || broker.directories.includes(directory))
    return `node ${id}`
  if (!isOffline(broker, directory))
    return `the log directory ${directory} of node ${id}, which was emptied or removed from log.dirs`
  const found = broker.offlineDirectories.find(({ directoryId }) => directoryId === directory)
  const path = (found ?? broker.offlineDirectories[0])?.path ?? ''
  return path === ''
    ? `a log directory of node ${id}, which is offline`
    : `log directory ${path} of node ${id}, which is offline`
}
