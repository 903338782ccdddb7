// Generates test programs for a single consumer. Each program is deterministic: its records are written before the
// consumer starts, and the handler's actions depend on offsets, never on time. The programs avoid the intentional
// differences from KafkaJS that docs/reference/kafkajs.md lists.
import type { Choices } from './choices.ts'

export const RETRIES = 2
/**
 * Failures are injected only into the `FAILING_RECORDS` records that precede a partition's last record, where the log
 * has no offset gaps. If the first record after a gap failed, KafkaJS and this package would commit different but
 * equivalent offsets.
 */
const FAILING_RECORDS = 3

export interface Write {
  readonly kind: 'plain' | 'committed' | 'aborted'
  readonly count: number
}

/** What the handler does at a record. `return` leaves the rest of a batch unresolved. */
export type Action =
  | { readonly kind: 'heartbeat' | 'pause' | 'return' | 'stop' }
  | { readonly kind: 'seek' | 'commit'; readonly offset: number }
  | { readonly kind: 'throw'; readonly error: 'retriable' | 'non-retriable' | 'TypeError'; readonly times: number }

export interface PartitionPlan {
  readonly writes: readonly Write[]
  /** The round ends when every partition has delivered this offset. */
  readonly lastOffset: number
  readonly deleteBefore: number | null
  /** The offset to seek to right after calling `run`, if any. */
  readonly initialSeek: number | null
  readonly actions: Record<number, Action>
}

interface RoundOptions {
  readonly handler: 'eachMessage' | 'eachBatch'
  readonly writeKinds: readonly Write['kind'][]
  readonly autoCommit: boolean
  readonly autoCommitThreshold: number | null
  readonly eachBatchAutoResolve: boolean
  readonly partitionsConsumedConcurrently: number
  readonly byPattern: boolean
  readonly restartOnFailure: boolean
  /** What ends or restarts the consumer in the middle of a batch. */
  readonly interruption: Action | null
  readonly end: 'stop' | 'disconnect'
}

/** One round of a program, from a call of `run` until the consumer stops. */
export interface Round extends RoundOptions {
  readonly partitions: readonly PartitionPlan[]
}

export interface ConsumerProgram {
  readonly partitions: number
  /** Whether the program writes transactions. Their markers and aborted records leave gaps in the offsets. */
  readonly hasTransactions: boolean
  readonly readUncommitted: boolean
  readonly rounds: readonly Round[]
}

interface LogOffsets {
  start: number
  end: number
}

const INTERRUPTIONS: readonly Action[] = [
  { kind: 'stop' },
  { kind: 'throw', error: 'retriable', times: RETRIES + 1 },
  { kind: 'throw', error: 'retriable', times: RETRIES + 2 },
  { kind: 'throw', error: 'non-retriable', times: 1 },
  { kind: 'throw', error: 'TypeError', times: 1 },
]

export function generateConsumerProgram(choices: Choices): ConsumerProgram {
  const logs = Array.from({ length: choices.pick([1, 1, 3]) }, () => ({ start: 0, end: 0 }))
  const hasTransactions = choices.oneIn(2)
  const rounds = choices.list(2, 3, () => generateRound(choices, logs, { hasTransactions }))
  return { partitions: logs.length, hasTransactions, readUncommitted: choices.oneIn(4), rounds }
}

function generateRound(
  choices: Choices,
  logs: readonly LogOffsets[],
  { hasTransactions }: Pick<ConsumerProgram, 'hasTransactions'>,
): Round {
  const autoCommit = !choices.oneIn(3)
  const options: RoundOptions = {
    handler: choices.pick(['eachMessage', 'eachBatch']),
    writeKinds: hasTransactions ? ['plain', 'committed', 'aborted'] : ['plain'],
    autoCommit,
    // Use commit thresholds and interruptions only if there is a single partition. With several partitions, their
    // effect would depend on the order in which the partitions are handled.
    autoCommitThreshold: logs.length === 1 && autoCommit ? choices.pick([null, hasTransactions ? 1 : 3]) : null,
    interruption: logs.length === 1 && choices.oneIn(2) ? choices.pick(INTERRUPTIONS) : null,
    eachBatchAutoResolve: choices.oneIn(2),
    partitionsConsumedConcurrently: choices.between(1, 3),
    byPattern: choices.oneIn(3),
    restartOnFailure: !choices.oneIn(3),
    end: choices.pick(['stop', 'disconnect']),
  }
  const partitions = logs.map((log) => generatePartition(choices, options, log))
  // Give a round either one persistent failure or at most `RETRIES` one-time failures. KafkaJS does not reset its retry
  // count after a success, so more one-time failures would exhaust its retries.
  const failures = choices.list(0, RETRIES, (): Action => ({ kind: 'throw', error: 'retriable', times: 1 }))
  const returns = choices.list(0, 2, (): Action => ({ kind: 'return' }))
  for (const action of [...returns, ...(options.interruption === null ? failures : [options.interruption])]) {
    const { actions, lastOffset } = choices.pick(partitions)
    actions[lastOffset - choices.between(1, FAILING_RECORDS)] = action
  }
  return { ...options, partitions }
}

function generatePartition(choices: Choices, options: RoundOptions, log: LogOffsets): PartitionPlan {
  const firstOffset = log.end
  const writes = choices.list(0, 3, (): Write => ({
    kind: choices.pick(options.writeKinds),
    count: choices.between(1, 4),
  }))
  // Let the log end with a transaction marker only for `eachBatch`. An `eachMessage` consumer needs one more fetch to
  // move past the marker, and that fetch would race with stopping the consumer.
  const endsWithMarker = options.handler === 'eachBatch' && choices.pick(options.writeKinds) !== 'plain'
  writes.push({ kind: endsWithMarker ? 'committed' : 'plain', count: choices.between(2, 4) + FAILING_RECORDS })
  for (const { kind, count } of writes) log.end += count + (kind === 'plain' ? 0 : 1)
  const lastOffset = log.end - (endsWithMarker ? 2 : 1)

  // KafkaJS commits the placeholder -2 when it resets a position, so the libraries' committed offsets would differ.
  // Allow a reset only if a later commit will overwrite the placeholder.
  const mayReset = options.autoCommit && options.interruption === null
  const anyOffset = (): number => choices.between(log.start, lastOffset - FAILING_RECORDS - 1)
  const deleteBefore = mayReset && choices.oneIn(4) ? (log.start = anyOffset()) : null
  const seekTarget = (): number => (mayReset && choices.oneIn(3) ? choices.pick([-2, log.end + 100]) : anyOffset())
  const actions = choices.list(0, 4, (): [number, Action] => [
    choices.between(firstOffset, lastOffset - 1),
    choices.pick<Action>([
      { kind: 'heartbeat' },
      { kind: 'pause' },
      { kind: 'seek', offset: seekTarget() },
      options.autoCommitThreshold === null ? { kind: 'commit', offset: anyOffset() } : { kind: 'heartbeat' },
    ]),
  ])
  const initialSeek = choices.oneIn(5) ? seekTarget() : null
  return { writes, lastOffset, deleteBefore, initialSeek, actions: Object.fromEntries(actions) }
}
