// Tracks what the applications wrote in a restore scenario, and checks the invariants of the restored cluster.
import { assertInvariant } from '../../invariants/assert-invariant.ts'

export const COMPACTED_STEPS = 'compacted-steps'
/**
 * The topics to which a single writer sends records ("steps") one at a time. Any consistent snapshot must therefore
 * contain a prefix of the steps.
 */
export const STEP_TOPICS = ['plain', 'tiered', COMPACTED_STEPS] as const
/** Each transfer is a transaction across these topics. */
export const TRANSFER_TOPICS = ['debits', 'tiered-credits'] as const
/**
 * All topics of the scenario. A consumer group copies `plain` to `copies` in transactions. A share group copies `plain`
 * to `handled` with at-least-once delivery.
 */
export const TOPICS = [...STEP_TOPICS, ...TRANSFER_TOPICS, 'copies', 'handled'] as const
export const PARTITIONS = [0, 1] as const
export const COPIER_GROUP = 'copier'
export const WORKER_GROUP = 'workers'

export interface Row {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly key: string | null
  readonly value: string | null
}

export interface Transfer {
  readonly name: string
  readonly records: number
  outcome: 'committed' | 'aborted' | 'unknown'
}

/** The writes acknowledged up to some moment. Any later restore point must contain them. */
export interface Acknowledged {
  readonly steps: number
  readonly transfers: readonly Transfer[]
}

/**
 * The contents of a cluster, read while no application is running. The offset arrays have one entry per partition of
 * the topic `plain`.
 */
export interface Content {
  /** Committed records. */
  readonly rows: readonly Row[]
  /** The sum of the end offsets of `STEP_TOPICS`. */
  readonly steps: number
  readonly copierOffsets: readonly number[]
  readonly workerOffsets: readonly number[]
}

export class Ledger {
  private readonly steps: Row[] = []
  private readonly transfers: Transfer[] = []
  private acknowledgedSteps = 0
  private names = 0

  get acknowledged(): Acknowledged {
    return { steps: this.acknowledgedSteps, transfers: this.transfers.filter(({ outcome }) => outcome === 'committed') }
  }

  /**
   * Returns a record value that is unique in the run. Offsets cannot identify records, because the scenario counts them
   * without the gaps of restores.
   */
  newName(): string {
    return `v${++this.names}`
  }

  beginStep(step: Omit<Row, 'offset'>): void {
    this.steps.push({ ...step, offset: inPartition(this.steps, step.topic, step.partition).length })
  }

  endStep(): void {
    this.acknowledgedSteps = this.steps.length
  }

  beginTransfer(records: number): Transfer {
    const transfer: Transfer = { name: this.newName(), records, outcome: 'aborted' }
    this.transfers.push(transfer)
    return transfer
  }

  /** Checks that `content` is a consistent snapshot that includes `required`, then forgets all later writes. */
  rewindTo(content: Content, required: Acknowledged): void {
    assertInvariant(
      content.steps >= required.steps,
      'restore-is-complete',
      () => `${required.steps} steps were acknowledged before the point, but it has ${content.steps}`,
    )
    this.steps.splice(content.steps)
    this.endStep()
    for (const partition of PARTITIONS) {
      for (const topic of STEP_TOPICS) this.checkSteps(content, topic, partition)
      checkCopies(content, partition)
    }
    for (const transfer of this.transfers) {
      const { name, records, outcome } = transfer
      const found = content.rows.filter(({ value }) => value === name).length
      assertInvariant(
        found === 0 ? !required.transfers.includes(transfer) : found === records && outcome !== 'aborted',
        'restored-transactions-are-whole',
        () => `${found} of the ${records} records of transaction ${name} are committed; its outcome was: ${outcome}`,
      )
      transfer.outcome = found === 0 ? 'aborted' : 'committed'
    }
  }

  private checkSteps({ rows }: Content, topic: string, partition: number): void {
    const view = (all: readonly Row[]): string[] => {
      const log = inPartition(all, topic, partition)
      const kept = topic === COMPACTED_STEPS ? latestValues(log) : log
      return kept.map(({ offset, value }) => `${value?.trim()} at offset ${offset}`)
    }
    const invariant = topic === COMPACTED_STEPS ? 'restored-values-are-of-the-cut' : 'restore-is-one-cut'
    assertEqual(view(rows), view(this.steps), invariant, `${topic}-${partition} after ${this.steps.length} steps`)
  }
}

function checkCopies({ rows, copierOffsets, workerOffsets }: Content, partition: number): void {
  const invariant = 'restored-offsets-match-output'
  const values = (topic: string): string[] => inPartition(rows, topic, partition).map(({ value }) => `${value?.trim()}`)
  const [input, handled] = [values('plain'), new Set(values('handled'))]
  const [copied = 0, finished = 0] = [copierOffsets[partition], workerOffsets[partition]]
  assertInvariant(
    Math.max(copied, finished) <= input.length,
    invariant,
    () => `plain-${partition} ends at ${input.length}, but the groups are at ${copied} and ${finished}`,
  )
  assertEqual(
    values('copies'),
    input.slice(0, copied),
    invariant,
    `copies-${partition} with committed offset ${copied}`,
  )
  const skipped = input.slice(0, finished).find((value) => !handled.has(value))
  assertInvariant(
    skipped === undefined,
    invariant,
    () => `the share group has finished ${skipped}, which has no output`,
  )
  const invented = [...handled].find((value) => !input.includes(value))
  assertInvariant(invented === undefined, invariant, () => `the output ${invented} has no input`)
}

function latestValues(log: readonly Row[]): readonly Row[] {
  return log.filter((row) => row.value !== null && row === log.findLast(({ key }) => key === row.key))
}

function inPartition(rows: readonly Row[], topic: string, partition: number): readonly Row[] {
  return rows.filter((row) => row.topic === topic && row.partition === partition)
}

function assertEqual(found: readonly string[], expected: readonly string[], invariant: string, what: string): void {
  for (let at = 0; at < Math.max(found.length, expected.length); at++)
    assertInvariant(
      found[at] === expected[at],
      invariant,
      () => `${what} has ${found[at] ?? 'nothing'} instead of ${expected[at] ?? 'nothing'}`,
    )
}
