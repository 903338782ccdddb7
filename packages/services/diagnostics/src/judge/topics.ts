import { listText, namedCommand, pluralize, ReplicaPlanner } from '@millrace/base'
import type { BrokerDescription, ClusterHealth } from '@millrace/client'
import type { Finding } from '../finding.ts'
import type { PartitionState } from '../snapshot.ts'
import { diagnoseUploads } from './uploads.ts'

/** What the topic checks need to know about the cluster. */
export interface BrokerSet {
  readonly running: ReadonlySet<number>
  /** The brokers that the cluster lists as running, but that do not respond. They are not in `running`. */
  readonly silent?: ReadonlySet<number>
  /** Whether a controller can take silent brokers out of the ISRs. Default: true. */
  readonly hasController?: boolean
  /** The number of brokers, including those that are down. */
  readonly count: number
  /** The running brokers that are demoted. They have their own finding, which covers their out-of-sync replicas. */
  readonly demoted?: ReadonlySet<number>
  /** The brokers that take no new replicas. */
  readonly cordoned?: ReadonlySet<number>
  /** The planner that checks rack placement, or undefined if no broker has a rack. */
  readonly planner?: ReplicaPlanner
}

export function toBrokerSet(
  brokers: readonly BrokerDescription[],
  health: ClusterHealth | null = null,
  silent: ReadonlySet<number> = new Set(),
): BrokerSet {
  const running = brokers.filter(({ id, fenced }) => !fenced && !silent.has(id))
  const planner = brokers.some(({ rack }) => rack !== null) && { planner: new ReplicaPlanner(brokers, running) }
  const demoted = health?.brokers.filter(({ isRunning, demotion }) => isRunning && demotion?.stage === 'demoted')
  return {
    demoted: new Set(demoted?.map(({ id }) => id)),
    running: new Set(running.map(({ id }) => id)),
    silent,
    count: brokers.length,
    ...planner,
  }
}

type PartitionFacts = Pick<PartitionState, 'partition' | 'leader' | 'replicas' | 'isr' | 'remote'>

export interface TopicFacts {
  readonly name: string
  readonly partitions: readonly PartitionFacts[]
  /** `min.insync.replicas`; null if unknown. */
  readonly minInSync: number | null
}

/** The worst finding about a topic; null if it is healthy. */
export function diagnoseTopic(topic: TopicFacts, brokers: BrokerSet): Finding | null {
  return (
    checkOffline(topic, brokers) ??
    checkUnderMinIsr(topic, brokers) ??
    checkSilentFollowers(topic, brokers) ??
    checkUnderReplicated(topic, brokers) ??
    diagnoseUploads(topic.name, topic.partitions) ??
    checkSingleReplica(topic, brokers) ??
    checkRackSpread(topic, brokers) ??
    checkIsrHeadroom(topic)
  )
}

function checkOffline({ name, partitions }: TopicFacts, { running, silent }: BrokerSet): Finding | null {
  const leaderless = partitions.filter(({ leader }) => leader === null || silent?.has(leader) === true)
  const [first] = leaderless
  if (first === undefined) return null
  const down = stoppedBrokers(leaderless, running)
  const cause = down.length === 0 ? '' : ` ${brokersText(down)} ${down.length === 1 ? 'is' : 'are'} down.`
  return {
    kind: 'no-leader',
    severity: 'problem',
    message: `${formatPartitions(leaderless, name)} ${leaderless.length === 1 ? 'has' : 'have'} no ${leaderless.some(({ leader }) => leader !== null) ? 'working ' : ''}leader and cannot be written or read.${cause}`,
    brief: `${pluralize(leaderless.length, 'partition')} without a leader`,
    fix:
      down.length === 0
        ? `Start the brokers of their replicas: ${namedCommand('topic describe', name, '--unavailable-partitions')}`
        : `Start ${brokersText(down).toLowerCase()}.`,
    ...baseFinding(name, first),
  }
}

function checkUnderMinIsr({ name, partitions, minInSync }: TopicFacts, { running }: BrokerSet): Finding | null {
  // If a partition has fewer replicas than `min.insync.replicas`, it accepts writes as long as all of its replicas are
  // in sync.
  const neededOf = ({ replicas }: PartitionFacts): number => Math.min(minInSync ?? 0, replicas.length)
  const refusing = partitions.filter((partition) => partition.isr.length < neededOf(partition))
  const [first] = refusing
  if (first === undefined) return null
  const start = `${formatPartitions(refusing, name)} ${refusing.length === 1 ? 'rejects' : 'reject'} writes with acks=all`
  const down = stoppedBrokers(refusing, running)
  return {
    kind: 'writes-refused',
    severity: 'problem',
    message: `${start}: ${pluralize(first.isr.length, 'replica')} ${first.isr.length === 1 ? 'is' : 'are'} in sync, and ${neededOf(first)} must be (min.insync.replicas).`,
    brief: 'rejects writes',
    fix:
      down.length === 0 ? 'Wait until the other replicas have caught up.' : `Start ${brokersText(down).toLowerCase()}.`,
    ...baseFinding(name, first),
  }
}

/** A leader waits for every in-sync replica, and only a controller can remove one from the ISR. */
function checkSilentFollowers({ name, partitions }: TopicFacts, brokers: BrokerSet): Finding | null {
  if (brokers.hasController !== false) return null
  const waiting = partitions.filter(({ isr }) => isr.some((id) => brokers.silent?.has(id)))
  const [first] = waiting
  if (first === undefined) return null
  const down = brokersText(stoppedBrokers(waiting, brokers.running)).toLowerCase()
  return {
    kind: 'writes-refused',
    severity: 'problem',
    message: `Writes with acks=all to ${formatPartitions(waiting, name).replace(/^P/, 'p')} time out: they wait for ${down}, and no controller can change that.`,
    brief: 'writes time out',
    fix: `Start ${down}.`,
    ...baseFinding(name, first),
  }
}

function checkUnderReplicated({ name, partitions }: TopicFacts, { running, demoted }: BrokerSet): Finding | null {
  const behind = ({ isr, replicas }: PartitionFacts): number =>
    isr.length >= replicas.length ? 0 : replicas.filter((id) => !isr.includes(id) && demoted?.has(id) !== true).length
  const affected = partitions.filter((partition) => behind(partition) > 0)
  const [first] = affected
  if (first === undefined) return null
  const count = affected.reduce((sum, partition) => sum + behind(partition), 0)
  const down = stoppedBrokers(affected, running)
  return {
    kind: 'replicas-behind',
    severity: 'warning',
    message: `${pluralize(count, 'replica')} of topic ${name} ${count === 1 ? 'is' : 'are'} not in sync.`,
    brief: `${pluralize(count, 'replica')} out of sync`,
    fix:
      down.length === 0
        ? 'Wait until they have caught up before you stop another broker.'
        : `Start ${brokersText(down).toLowerCase()}.`,
    ...baseFinding(name, first),
  }
}

/** Reports partitions with a single replica, unless the cluster has only one broker. */
function checkSingleReplica(topic: TopicFacts, brokerSet: BrokerSet): Finding | null {
  const { name, partitions } = topic
  const single = partitions.filter(({ replicas }) => replicas.length === 1)
  const [first] = single
  if (first === undefined || brokerSet.count < 2) return null
  const brokers = [...new Set(single.flatMap(({ replicas }) => replicas))].toSorted((a, b) => a - b)
  const where = brokers.length === 1 ? `broker ${brokers[0]}` : 'a broker'
  return {
    kind: 'one-replica',
    severity: 'warning',
    message: `Topic ${name} has only one replica: while ${where} is down its records cannot be read, and a disk failure loses them.`,
    brief: `one replica: lost with ${where}`,
    fix: moreReplicasFix(topic, brokerSet),
    ...baseFinding(name, first),
  }
}

/** Advises a replication factor that the available brokers can hold, and that `min.insync.replicas` allows. */
function moreReplicasFix({ name, minInSync }: TopicFacts, { running, cordoned }: BrokerSet): string {
  const factor = Math.min(3, [...running].filter((id) => cordoned?.has(id) !== true).length)
  if (factor < 2) return 'Start or uncordon the other brokers, and then add replicas.'
  const setting = (minInSync ?? 1) > factor ? ` --config min.insync.replicas=${factor - 1}` : ''
  return `Add replicas: ${namedCommand('topic alter', name, `--replication-factor ${factor}${setting}`)}`
}

/**
 * Reports partitions that have several replicas in one rack, but only if a reassignment could spread them better. With
 * too few racks, sharing a rack is unavoidable.
 */
function checkRackSpread({ name, partitions }: TopicFacts, { planner }: BrokerSet): Finding | null {
  if (planner === undefined) return null
  const affected = partitions.filter(({ replicas }) => planner.spread(replicas) !== null)
  const [first] = affected
  if (first === undefined) return null
  const sharing = first.replicas.filter((id) => planner.rackPeers(first.replicas, id) > 0)
  const which =
    affected.length === 1
      ? 'has replicas that share a rack,'
      : `have replicas that share a rack, such as partition ${first.partition}`
  return {
    kind: 'shared-rack',
    severity: 'warning',
    message: `${formatPartitions(affected, name)} ${which} on brokers ${listText(sharing)}. They fail together with that rack.`,
    brief: 'replicas share a rack',
    fix: 'Uncordon the brokers of the other racks if needed, and spread the replicas: millrace cluster balance',
    ...baseFinding(name, first),
  }
}

function checkIsrHeadroom({ name, partitions, minInSync }: TopicFacts): Finding | null {
  const tight = partitions.find(({ replicas }) => replicas.length > 1 && replicas.length <= (minInSync ?? 0))
  if (tight === undefined) return null
  const count = tight.replicas.length
  const set = namedCommand('topic alter', name, `--config min.insync.replicas=${count - 1}`)
  return {
    kind: 'no-spare-replica',
    severity: 'warning',
    message: `Topic ${name} rejects writes with acks=all as soon as one of its brokers is down: it has ${count} replicas, and min.insync.replicas is ${minInSync}.`,
    brief: 'one broker down stops its writes',
    fix: `Add a replica, or lower min.insync.replicas: ${set}`,
    ...baseFinding(name, tight),
  }
}

function baseFinding(name: string, { partition }: PartitionFacts): Pick<Finding, 'subject' | 'sinceMs' | 'dueMs'> {
  return { subject: { type: 'topic', name, partition }, sinceMs: null, dueMs: null }
}

function formatPartitions(partitions: readonly PartitionFacts[], topic: string): string {
  const [first] = partitions
  return partitions.length === 1
    ? `Partition ${first?.partition} of topic ${topic}`
    : `${pluralize(partitions.length, 'partition')} of topic ${topic}`
}

/** The brokers that are down and host out-of-sync replicas. */
function stoppedBrokers(partitions: readonly PartitionFacts[], running: ReadonlySet<number>): readonly number[] {
  const missing = partitions.flatMap(({ replicas }) => replicas.filter((id) => !running.has(id)))
  return [...new Set(missing)].toSorted((a, b) => a - b)
}

function brokersText(ids: readonly number[]): string {
  return `Broker${ids.length === 1 ? '' : 's'} ${listText(ids)}`
}
