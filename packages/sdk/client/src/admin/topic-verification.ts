import { ErrorCode, errorMessage, sum } from '@millrace/base'
import { DIGEST_RANGES, digestWidth, VerifyReplicasApi, type VerifyReplicasResponse } from '@millrace/protocol'
import { checkResponse } from '../cluster/check-response.ts'
import type { TopicMetadata } from '../cluster/metadata-cache.ts'
import { KafkaError } from '../errors.ts'
import type { AdminCall } from './calls.ts'

const POLL_MS = 200
const REQUEST_MS = 5_000
/** A replica that gives no result for this long is reported as unverified. */
const PATIENCE_MS = 10_000

/** The offsets from `from` to before `below`. */
export interface VerifiedRange {
  readonly from: number
  readonly below: number
}

/** The result of scrubbing one replica. */
export interface ReplicaVerification {
  readonly broker: number
  /** Why the replica was not verified, or null if it was. */
  readonly unavailable: string | null
  readonly checkedBytes: number
  readonly repairedSegments: number
  readonly rebuiltIndexes: number
  /** The first damaged range of each segment that could not be repaired, for at most 20 segments. */
  readonly damage: readonly { readonly offset: number; readonly below: number; readonly reason: string }[]
}

/** The result of verifying one partition. */
export interface PartitionVerification {
  readonly topic: string
  readonly partition: number
  /** The worst outcome among the replicas. Only `intact` and `repaired` mean that all is well now. */
  readonly status: 'intact' | 'repaired' | 'unverified' | 'different' | 'damaged'
  readonly replicas: readonly ReplicaVerification[]
  /** What was compared, or null if nothing could be. Replicas compact independently, so compacted offsets are not. */
  readonly compared: (VerifiedRange & { readonly brokers: readonly number[] }) | null
  /** The ranges in which intact replicas have different records. Each group lists the brokers that agree. */
  readonly differences: readonly (VerifiedRange & { readonly groups: readonly (readonly number[])[] })[]
}

/** How much of all replicas has been read. */
export interface VerificationProgress {
  readonly checkedBytes: number
  readonly totalBytes: number
}

type Report = VerifyReplicasResponse['partitions'][number]

interface Replica {
  readonly partition: number
  readonly broker: number
  isCompared: boolean
  range: VerifiedRange
  report: Report | null
  unavailable: string | null
}

/** One verification: agrees on the offsets to compare, polls all replicas until they are done, and compares them. */
export class TopicVerification {
  private readonly call: AdminCall
  private readonly topic: string
  private readonly partitions: readonly (readonly Replica[])[]

  constructor(call: AdminCall, topic: string, partitions: TopicMetadata['partitions']) {
    const initial = { range: { from: 0, below: 0 }, report: null, unavailable: null }
    this.call = call
    this.topic = topic
    this.partitions = partitions.map(({ partition, replicas, isr }) =>
      replicas.map((broker) => ({ partition, broker, isCompared: isr.includes(broker), ...initial })),
    )
  }

  async run(onProgress?: (progress: VerificationProgress) => void): Promise<readonly PartitionVerification[]> {
    await this.pollAll('')
    for (const replicas of this.partitions) chooseRange(replicas)
    await this.pollAll(this.call.cluster.world.uuid(), onProgress)
    return this.partitions.map((replicas) => ({ topic: this.topic, ...conclude(replicas) }))
  }

  private async pollAll(id: string, onProgress?: (progress: VerificationProgress) => void): Promise<void> {
    const { world } = this.call.cluster
    const all = this.partitions.flat()
    const failingSinceMs = new Map<Replica, number>()
    const isPending = (replica: Replica): boolean => {
      if (replica.unavailable === null) {
        failingSinceMs.delete(replica)
        return id !== '' && replica.report?.isDone !== true
      }
      if (!failingSinceMs.has(replica)) failingSinceMs.set(replica, world.now())
      return replica.unavailable !== UNSUPPORTED && world.now() - (failingSinceMs.get(replica) as number) < PATIENCE_MS
    }
    for (let pending = all.filter(({ unavailable }) => unavailable === null); pending.length > 0;) {
      const byBroker = Map.groupBy(pending, ({ broker }) => broker)
      await Promise.all(Array.from(byBroker, ([broker, replicas]) => this.poll(broker, id, replicas)))
      onProgress?.(progressOf(all))
      pending = pending.filter(isPending)
      if (pending.length > 0) await new Promise<void>((resolve) => world.after(POLL_MS, resolve))
    }
  }

  private async poll(broker: number, id: string, replicas: readonly Replica[]): Promise<void> {
    const { call, topic } = this
    const partitions = replicas.map(({ partition, range }) => ({ partition, ...range }))
    try {
      const response = await call.sendToBroker(broker, VerifyReplicasApi, { topic, id, partitions }, REQUEST_MS)
      checkResponse(response, `verification of topic ${topic}`)
      for (const [at, replica] of replicas.entries()) {
        replica.report = response.partitions[at] as Report
        replica.unavailable = replica.report.unavailable
      }
    } catch (error) {
      const code = error instanceof KafkaError ? error.code : null
      if (code === ErrorCode.TOPIC_AUTHORIZATION_FAILED || call.retryPolicy.signal.aborted) throw error
      for (const replica of replicas)
        replica.unavailable = code === ErrorCode.UNSUPPORTED_VERSION ? UNSUPPORTED : errorMessage(error)
    }
  }
}

const UNSUPPORTED = 'the broker does not support verification'

function progressOf(replicas: readonly Replica[]): VerificationProgress {
  const reports = replicas.flatMap(({ report }) => report ?? [])
  return {
    checkedBytes: sum(reports.map(({ checkedBytes }) => checkedBytes)),
    totalBytes: sum(
      reports.map(({ isDone, checkedBytes, totalBytes }) => Math.max(checkedBytes, isDone ? 0 : totalBytes)),
    ),
  }
}

/** Picks the committed offsets that all in-sync replicas have. Other replicas are compared if they have them too. */
function chooseRange(replicas: readonly Replica[]): void {
  const reports = replicas.flatMap(({ report, isCompared, unavailable }) =>
    isCompared && unavailable === null ? (report ?? []) : [],
  )
  if (reports.length === 0) return
  const from = Math.max(...reports.map(({ unchangedFrom }) => unchangedFrom))
  const below = Math.min(...reports.map(({ highWatermark }) => highWatermark))
  for (const replica of replicas) {
    replica.range = { from, below }
    replica.isCompared = (replica.report?.highWatermark ?? -1) >= below
  }
}

function conclude(all: readonly Replica[]): Omit<PartitionVerification, 'topic'> {
  const replicas = all.map(({ broker, unavailable, report }): ReplicaVerification => {
    const { checkedBytes = 0, repairedSegments = 0, rebuiltIndexes = 0, damage = [] } = report ?? {}
    return { broker, unavailable, checkedBytes, repairedSegments, rebuiltIndexes, damage }
  })
  const comparison = compare(all)
  const outcomes = [
    ['damaged', replicas.some(({ damage }) => damage.length > 0)],
    ['different', comparison.differences.length > 0],
    ['unverified', replicas.some(({ unavailable }) => unavailable !== null)],
    ['repaired', replicas.some(({ repairedSegments, rebuiltIndexes }) => repairedSegments + rebuiltIndexes > 0)],
  ] as const
  const status = outcomes.find(([, applies]) => applies)?.[0] ?? 'intact'
  return { partition: (all[0] as Replica).partition, status, replicas, ...comparison }
}

/** Compares the digests of the ranges that neither retention nor compaction has reached during the verification. */
function compare(all: readonly Replica[]): Pick<PartitionVerification, 'compared' | 'differences'> {
  const { range } = all[0] as Replica
  const reports = all.flatMap(({ broker, isCompared, report }) =>
    isCompared && report?.digests.length === DIGEST_RANGES ? { broker, ...report } : [],
  )
  const unchangedFrom = Math.max(...reports.map((report) => report.unchangedFrom))
  const width = digestWidth(range)
  const ranges = Array.from({ length: DIGEST_RANGES }, (_, at) => {
    const from = range.from + at * width
    const groups = Array.from(new Set(reports.map(({ digests }) => digests[at])), (digest) =>
      reports.filter(({ digests }) => digests[at] === digest).map(({ broker }) => broker),
    )
    return { from, below: Math.min(from + width, range.below), groups }
  }).filter(({ from, below }) => from >= unchangedFrom && from < below)
  const [first] = ranges
  if (first === undefined || reports.length < 2) return { compared: null, differences: [] }
  return {
    compared: { from: first.from, below: range.below, brokers: reports.map(({ broker }) => broker) },
    differences: ranges.filter(({ groups }) => groups.length > 1),
  }
}
