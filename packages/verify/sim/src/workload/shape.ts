import type { Address, Codec, Draw } from '@millrace/base'
import type { Operation } from '@millrace/history-checker'
import type { MissingOffsetReport } from '../invariants/missing-offset-checks.ts'
import type { ProgramPlan } from './programs/plan.ts'

/** A topic that the workload creates at the start. */
export interface TopicSpec {
  readonly name: string
  readonly partitions: number
  readonly replicas: number
  readonly minInSync: number
  /** Whether `unclean.leader.election.enable` is set. The default is false. */
  readonly isUnclean?: boolean
}

/** The transactional clients of a run. */
export interface TransactionsSpec {
  /** One entry per transfer producer: true if the producer's epoch is bumped with each transaction (KIP-890). */
  readonly producers: readonly boolean[]
  /** Whether each transactional id has a second instance, so that both fence each other repeatedly. */
  readonly rivals: boolean
  /**
   * Whether the run has a consume-transform-produce client that copies the transfers to a second topic exactly once.
   */
  readonly copies: boolean
  readonly timeoutMs: number
}

/** The cluster internals that the compacted topic's client may inspect. */
export interface CompactedView {
  /** The offset up to which a broker has compacted the log. */
  cleanedEnd(broker: number): number
  /** Returns true if no records were lost through disk damage or a forced election. */
  isWhole(): boolean
}

export interface WorkloadOptions {
  /** The bootstrap servers. */
  readonly bootstrap: readonly Address[]
  /**
   * The number of producers and consumers. There is also an admin client. The hosts are `client-1` to `client-N`,
   * `admin` and `client-final`.
   */
  readonly clients: number
  readonly topics: readonly TopicSpec[]
  /** The transactional clients. The default is none. */
  readonly transactions?: TransactionsSpec
  /**
   * The number of topics that are repeatedly deleted and recreated. Their clients also use one extra topic, which is
   * never deleted. By default, there are no such topics.
   */
  readonly recurring?: number
  /** The wall-clock time at virtual time 0, for record timestamps. Defaults to the simulator's epoch. */
  readonly epochMs?: number
  /**
   * The time after which the workload stops stalling group members and deleting topics. By default, it does both until
   * the run ends.
   */
  readonly calmFromUs?: number
  /** Called for each operation when it ends. */
  readonly onOperationEnded?: (operation: Operation) => void
  /** Called when a broker reports that it lacks records. */
  readonly denied?: (denial: MissingOffsetReport) => void
  /** The cluster internals that the client of `COMPACTED_TOPIC` may inspect. Set only in runs with compaction. */
  readonly compacted?: CompactedView
  /** Programs that use the real client. The default is none. */
  readonly programs?: readonly ProgramPlan[]
  /** Receives trace lines from `programs`. */
  readonly trace?: (who: string, text: string) => void
  /** Fixed rates. Any rate that is omitted is drawn at random. */
  readonly rates?: Partial<WorkloadRates>
}

/** How the clients of a run behave. A mean time of 0 means never. */
export interface WorkloadRates {
  /** The time between two sends of a producer. */
  readonly thinkMeanUs: number
  readonly requestTimeoutUs: number
  /** The percentage of producers that use acks=all. Two thirds of the remaining producers use acks=1. */
  readonly acksAllPercent: number
  /** The percentage of producers that retry a request that got no response, so that a batch may be in the log twice. */
  readonly retryPercent: number
  /** The maximum number of records in a batch. */
  readonly batchRecords: number
  /** The percentage of values with padding, and the maximum padding. */
  readonly paddedPercent: number
  readonly paddedBytes: number
  readonly codecs: readonly Codec[]
  /** The mean interval between changes to a consumer's partitions or positions. */
  readonly moveMeanUs: number
  /** The mean time between client crashes. A crashed client restarts under a new name. */
  readonly crashMeanUs: number
  /** The time between two pauses of a client. */
  readonly pauseMeanUs: number
  /** The mean time between stalls of a group member. Most stalls outlast the member's session timeout. */
  readonly stallMeanUs: number
  /** The time between two admin requests. */
  readonly adminMeanUs: number
  /** Whether partitions are reassigned. */
  readonly reassigns: boolean
  /** The percentage of idempotent producers. */
  readonly idempotentPercent: number
  /** Whether idempotent producers poll metadata constantly, so that they write to a new topic immediately. */
  readonly watchesTopics: boolean
  /** The number of groups, and the maximum number of members. */
  readonly groups: number
  readonly membersOfGroup: number
  /** The percentage of groups that use the classic protocol, and the percentage of their members that are static. */
  readonly classicPercent: number
  readonly staticPercent: number
  /** The percentages of consumers that use fetch sessions and topic ids. */
  readonly sessionPercent: number
  readonly topicIdPercent: number
  /** The percentage of topics whose oldest records are deleted, by DeleteRecords or retention. */
  readonly deletingPercent: number
  /** The number of clients that write to and read from the repeatedly recreated topics. */
  readonly visitors: number
  /**
   * The mean time between a client's topic recreations (`changeMeanUs`), and between its requests to those topics
   * (`visitMeanUs`).
   */
  readonly changeMeanUs: number
  readonly visitMeanUs: number
}

const S = 1_000_000

export function drawRates(draw: Draw): WorkloadRates {
  return {
    thinkMeanUs: draw.pick([8_000, 20_000, 60_000]),
    requestTimeoutUs: draw.pick([1, 3, 10]) * S,
    acksAllPercent: draw.pick([50, 80, 100]),
    retryPercent: draw.pick([0, 0, 50]),
    batchRecords: draw.pick([1, 3, 10]),
    paddedPercent: draw.pick([0, 5, 20]),
    paddedBytes: draw.pick([50, 1_000, 10_000]),
    codecs: draw.chance(60) ? ['none'] : drawCodecs(draw),
    moveMeanUs: draw.pick([0, 3, 10]) * S,
    crashMeanUs: draw.pick([0, 10, 30]) * S,
    pauseMeanUs: draw.pick([0, 0, 15]) * S,
    adminMeanUs: draw.pick([0, 1, 3]) * S,
    deletingPercent: draw.pick([0, 30, 60]),
    idempotentPercent: draw.pick([0, 50, 50, 100]),
    groups: draw.pick([0, 0, 1, 2]),
    membersOfGroup: draw.pick([2, 3]),
    classicPercent: draw.pick([0, 50, 100]),
    staticPercent: draw.pick([0, 50]),
    reassigns: draw.chance(40),
    stallMeanUs: draw.pick([0, 5, 15]) * S,
    sessionPercent: draw.pick([0, 50, 100]),
    topicIdPercent: draw.pick([0, 50]),
    watchesTopics: false,
    visitors: 2,
    changeMeanUs: 1_200_000,
    visitMeanUs: 200_000,
  }
}

function drawCodecs(draw: Draw): readonly Codec[] {
  const codecs = draw.subset<Codec>(['gzip', 'snappy', 'lz4', 'zstd'], 50)
  return ['none', ...codecs]
}

/** A topic of the run. It may not exist yet. */
export interface PlannedTopic extends TopicSpec {
  /** Whether the topic's oldest records may be deleted. */
  readonly deleting: boolean
}
